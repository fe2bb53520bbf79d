package remotelog

import "errors"

// ErrUnreadable is in every error of a Reader other than a Pending. The Reader has logged the cause, so
// its callers need not do so for each request.
var ErrUnreadable = errors.New("cannot read remote records")
