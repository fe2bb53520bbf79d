// Package apilabel names the API of a request in CPU samples.
package apilabel

import (
	"context"
	"runtime/pprof"
)

// Label is the goroutine label of one API. It is made once, so that using it does not allocate.
type Label struct{ set context.Context }

// New returns the label api=NAME.
func New(api string) Label {
	return Label{pprof.WithLabels(context.Background(), pprof.Labels("api", api))}
}

// Begin replaces the labels of this goroutine.
func (l Label) Begin() { pprof.SetGoroutineLabels(l.set) }

// End removes the labels of this goroutine.
func End() { pprof.SetGoroutineLabels(context.Background()) }
