package rig

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ReleaseWithHoles lets the files go, and evicts random ranges until this share of the pages is not in memory.
// It returns the share that is missing then.
func (k *Kept) ReleaseWithHoles(share float64) (missing float64, err error) {
	defer func() { err = errors.Join(err, k.Release()) }()
	page, pages := os.Getpagesize(), 0
	for _, mem := range k.maps {
		if err := unix.Munlock(mem); err != nil {
			return 0, err
		}
		pages += len(mem) / page
	}
	evicted := 0
	for tries := 0; float64(evicted) < share*float64(pages); tries++ {
		holeBytes := page << (tries / 200) // the kernel evicts only whole folios, whose size is not known
		if holeBytes > 2<<20 {
			return 0, errors.New("no page can be evicted; another process may have mapped them")
		}
		mem := k.maps[rand.IntN(len(k.maps))]
		if len(mem) < holeBytes {
			continue
		}
		at := rand.IntN(len(mem)/holeBytes) * holeBytes
		before, err := absentPages(mem)
		if err == nil {
			err = unix.Madvise(mem[at:at+holeBytes], unix.MADV_PAGEOUT)
		}
		after, countErr := absentPages(mem)
		if err := errors.Join(err, countErr); err != nil {
			return 0, fmt.Errorf("evict a page: %w", err)
		}
		evicted += after - before
	}
	return float64(evicted) / float64(max(pages, 1)), nil
}

func absentPages(mem []byte) (absent int, _ error) {
	states := make([]byte, (len(mem)+os.Getpagesize()-1)/os.Getpagesize())
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mem[0])), uintptr(len(mem)), uintptr(unsafe.Pointer(&states[0]))); errno != 0 {
		return 0, errno
	}
	for _, state := range states {
		absent += int(^state & 1)
	}
	return absent, nil
}
