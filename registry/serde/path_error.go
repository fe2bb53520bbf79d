package serde

import (
	"errors"
	"strings"
)

// pathError says where in the input a value is wrong.
type pathError struct {
	path  string
	cause error
}

func (e *pathError) Error() string {
	const shownBytes = 120 // the cause must stay visible
	path := e.path
	if len(path) > shownBytes {
		path = "..." + strings.ToValidUTF8(path[len(path)-shownBytes:], "")
	}
	return path + ": " + e.cause.Error()
}

// within puts a field's name or an index before the path of err.
func within(name string, err error) error {
	if inner, ok := errors.AsType[*pathError](err); ok {
		return &pathError{name + "." + inner.path, inner.cause}
	}
	return &pathError{name, err}
}
