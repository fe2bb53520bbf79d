package obs

import (
	"context"
	"runtime/pprof"
)

// MERGED apilabel names the API of a request in CPU samples.

// APILabel is the goroutine label of one API. It is made once, so that using it does not allocate.
type APILabel struct{ set context.Context }

// NewAPILabel returns the label api=NAME.
func NewAPILabel(api string) APILabel {
	return APILabel{pprof.WithLabels(context.Background(), pprof.Labels("api", api))}
}

// Begin replaces the labels of this goroutine.
func (l APILabel) Begin() { pprof.SetGoroutineLabels(l.set) }

// EndAPILabel removes the labels of this goroutine.
func EndAPILabel() { pprof.SetGoroutineLabels(context.Background()) }
