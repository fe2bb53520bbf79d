package obs

import (
	"context"
	"runtime/pprof"
)

// APILabel names the API of a request in CPU samples. It is made once, so that using it does not
// allocate.
type APILabel struct{ set context.Context }

// NewAPILabel returns the label api=NAME.
func NewAPILabel(api string) APILabel {
	return APILabel{pprof.WithLabels(context.Background(), pprof.Labels("api", api))}
}

// Begin replaces the labels of this goroutine.
func (l APILabel) Begin() { pprof.SetGoroutineLabels(l.set) }

// EndAPILabel removes the labels of this goroutine.
func EndAPILabel() { pprof.SetGoroutineLabels(context.Background()) }
