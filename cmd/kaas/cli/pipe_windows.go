package cli

import "golang.org/x/sys/windows"

// pipeClosed cannot tell on Windows, so the next write ends the command.
func pipeClosed(any) bool { return false }

// errClosedPipe is the error of a write to a pipe without a reader.
const errClosedPipe = windows.ERROR_NO_DATA
