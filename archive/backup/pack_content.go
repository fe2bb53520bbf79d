package backup

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"kaas/archive/bucket"
	"kaas/internal/budget"
	"kaas/internal/bufpool"
	"kaas/internal/crc32c"
	"kaas/internal/vfs"
)

// pack is the content of one object. It has copies of batches as far as memory allows, and reads
// the others from their segments again during the upload. So a low memory limit does not make
// packs smaller, which would multiply the requests and the objects to list.
type pack struct {
	id bucket.ObjectID // zero until it is uploaded

	// mu is needed because an HTTP client may still read after its request has failed.
	mu sync.Mutex
	// +checklocks:mu
	sizeBytes int64
	// +checklocks:mu
	parts []packPart
	// +checklocks:mu
	files []*packedFile
	// +checklocks:mu
	held budget.Holding
	// window has the verified bytes of the part inWindow.
	// +checklocks:mu
	window []byte
	// +checklocks:mu
	inWindow *packPart
	// +checklocks:mu
	readErr error
}

// packPart has either a copy, or a place in a file with the checksum of what was validated there.
type packPart struct {
	at, sizeBytes int64
	copied        *bufpool.Buf

	file   *packedFile
	fileAt int64
	crc    uint32
}

// packedFile is a segment that stays open until its last pack is uploaded.
type packedFile struct {
	vfs.File
	path        string
	descriptors *descriptors
	references  atomic.Int32
}

func (f *packedFile) release() {
	if f.references.Add(-1) == 0 {
		_ = f.Close() // only read from
		f.descriptors.open.Add(-1)
	}
}

func (p *pack) size() (sizeBytes int64, files int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sizeBytes, len(p.files)
}

// add appends batches that were read at a position of a file, and returns their position in the pack.
func (p *pack) add(batches []byte, f *packedFile, fileAt int64) (at int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	at = p.sizeBytes
	if p.held.TryAdd(int64(bufpool.Capacity(len(batches)))) {
		copied := bufpool.Get(len(batches))
		copy(copied.B, batches)
		p.parts = append(p.parts, packPart{at: at, sizeBytes: int64(len(batches)), copied: copied})
		p.sizeBytes += int64(len(batches))
		return at
	}
	if !slices.Contains(p.files, f) {
		f.references.Add(1)
		p.files = append(p.files, f)
	}
	for from := 0; from < len(batches); from += streamBytes {
		some := batches[from:min(from+streamBytes, len(batches))]
		p.parts = append(p.parts, packPart{
			at: p.sizeBytes, sizeBytes: int64(len(some)),
			file: f, fileAt: fileAt + p.sizeBytes - at, crc: crc32c.Sum(some),
		})
		p.sizeBytes += int64(len(some))
	}
	return at
}

// ReadAt implements io.ReaderAt.
func (p *pack) ReadAt(into []byte, at int64) (n int, _ error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	parts := p.parts
	i := sort.Search(len(parts), func(i int) bool { return parts[i].at+parts[i].sizeBytes > at })
	for ; n < len(into) && i < len(parts); i++ {
		content, err := p.contentOf(&parts[i])
		if err != nil {
			p.readErr = err
			return n, err
		}
		n += copy(into[n:], content[at+int64(n)-parts[i].at:])
	}
	if n < len(into) {
		return n, io.EOF
	}
	return n, nil
}

// +checklocks:p.mu
func (p *pack) contentOf(part *packPart) ([]byte, error) {
	if part.copied != nil {
		return part.copied.B, nil
	}
	if p.inWindow == part {
		return p.window, nil
	}
	p.inWindow = nil
	p.window = slices.Grow(p.window[:0], streamBytes)[:part.sizeBytes]
	n, err := part.file.ReadAt(p.window, part.fileAt)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, whileReading(err)
	}
	if n < len(p.window) || crc32c.Sum(p.window) != part.crc {
		return nil, transient{fmt.Errorf("the broker truncated %s while it was uploaded", part.file.path)}
	}
	p.inWindow = part
	return p.window, nil
}

// release empties the pack. It returns the error of a read, which a store may have reworded.
func (p *pack) release() (readErr error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, part := range p.parts {
		if part.copied != nil {
			part.copied.Release()
		}
	}
	for _, f := range p.files {
		f.release()
	}
	p.parts, p.files, p.window, p.inWindow = nil, nil, nil, nil
	p.held.Release()
	return p.readErr
}
