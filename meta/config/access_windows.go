package config

import "errors"

// mayWriteIn is not reached, because the image runs on Linux.
func mayWriteIn(string) error { return errors.ErrUnsupported }
