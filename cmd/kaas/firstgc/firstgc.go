// Package firstgc puts off the first garbage collection of a command, so that a short one needs none.
//
// The initialization of kaas's libraries allocates more than the 4 MB at which Go collects first. The
// package imports little, so that it is initialized before them.
package firstgc

import (
	"os"
	"runtime"
	"runtime/debug"
)

// percent moves the first collection to a heap of 16 MB.
const percent = 400

func init() {
	// A server would keep the memory, and gain nothing.
	isServer := len(os.Args) > 1 && (os.Args[1] == "broker" || os.Args[1] == "operator")
	if !isServer && os.Getenv("GOGC") == "" {
		postpone()
	}
}

// postpone restores the setting after the next collection.
func postpone() {
	usual := debug.SetGCPercent(percent)
	garbage := new(*byte) // with a pointer, so that it shares its allocation with nothing
	runtime.AddCleanup(garbage, func(usual int) { debug.SetGCPercent(usual) }, usual)
}
