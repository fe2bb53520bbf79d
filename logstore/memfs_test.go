package logstore

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"kaas/internal/vfs"
)

// maxLeftDescriptors has room for the few clones and dev mode stores that outlive their tests.
const maxLeftDescriptors = 1000

// TestMain fails long before a leak reaches the process's limit, where any test may fail.
func TestMain(m *testing.M) {
	m.Run()
	runs := flag.Lookup("test.count").Value.(flag.Getter).Get().(uint)
	left, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	if len(left) > maxLeftDescriptors*int(max(runs, 1)) {
		fmt.Printf("the tests left %d descriptors open; use memoryVolume or closeAtEnd\n", len(left))
		os.Exit(1)
	}
}

func memoryVolume(t testing.TB) *vfs.Mem { return closeAtEnd(t, vfs.NewMem()) }

func recordingVolume(t testing.TB) *vfs.Mem { return closeAtEnd(t, vfs.NewRecording()) }

// closeAtEnd frees the descriptor that each file of m holds. Call it before start, so that the
// store stops first.
func closeAtEnd(t testing.TB, m *vfs.Mem) *vfs.Mem {
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	return m
}
