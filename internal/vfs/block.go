package vfs

import (
	"io/fs"
	"path/filepath"
)

// UncachedIsTested reports whether dir is on a type of file system on which kaas's tests show that an open
// descriptor sees each write of another mount at once. O_DIRECT bypasses only the kernel's cache,
// and the client of any other type may have one of its own.
func UncachedIsTested(dir string) bool {
	if VolumeAt(OS, dir).Local || NetworkType(dir) == "NFS" {
		return true
	}
	kind := FindMount(MountInfo(dir)).Kind
	return kind == "fuse.sshfs" || kind == "fuse.ceph-fuse"
}

// BlockReader reads a file of one block that other machines overwrite. The fence and its proof
// both use it, so that the proof tests the fence's system calls. It is not safe for concurrent use.
type BlockReader struct {
	volume Volume
	name   string
	flag   Flag
	file   File // nil: closed
	block  []byte
}

// OpenBlock opens an existing file.
//
// On CephFS it opens the file for writing too. A mount that recovers from an eviction has dropped
// its buffered writes, but it fails only the descriptors that can write. The others read on.
func (v Volume) OpenBlock(name string) (*BlockReader, error) {
	v.Revalidate(name)
	r := &BlockReader{volume: v, name: name, flag: ReadOnly, block: AlignedBytes(BlockBytes)}
	if OnCephFS(filepath.Dir(name)) {
		r.flag = 0
	}
	var err error
	if r.file, err = v.Open(name, r.flag); err != nil {
		return nil, err
	}
	return r, nil
}

// Read returns the block, which is valid until the next call. With reopen it comes from a new
// descriptor, because some clients check their cache only in open. Without, it does not allocate.
func (r *BlockReader) Read(reopen bool) ([]byte, error) {
	// The old descriptor is read in either case. Only it shows that the mount was reset or
	// replaced, which has broken the other open files of the process too.
	block, err := r.readOpenFile()
	if err != nil || !reopen {
		return block, err
	}
	// The close comes first, as a client may keep its cache while the file is open anywhere.
	if err := r.Close(); err != nil {
		return nil, err
	}
	file, err := r.volume.Open(r.name, r.flag)
	if err != nil {
		return nil, err
	}
	r.file = file
	return r.readOpenFile()
}

func (r *BlockReader) readOpenFile() ([]byte, error) {
	if r.file == nil {
		return nil, fs.ErrClosed
	}
	r.block[0] = 0 // the content of the last read must not pass
	n, err := ReadBlocks(r.file, r.block, 0)
	if err != nil {
		return nil, err
	}
	if r.volume.Local {
		// An open file outlives its name. NFS reports ESTALE instead.
		linked, err := r.file.Linked()
		if err != nil {
			return nil, err
		}
		if !linked {
			return nil, fs.ErrNotExist
		}
	}
	return r.block[:n], nil
}

// Close may be called again.
func (r *BlockReader) Close() error {
	file := r.file
	if file == nil {
		return nil
	}
	r.file = nil
	return file.Close()
}

// OverwriteBlock durably writes an aligned block in place, so that open descriptors see it.
func (v Volume) OverwriteBlock(name string, block []byte) error {
	v.Revalidate(name)
	file, err := v.Open(name, 0)
	if err != nil {
		return err
	}
	return WriteAndClose(file, block)
}

// TextBlock returns an aligned block that has the text and then newlines.
func TextBlock(text string) []byte {
	block := AlignedBytes(BlockBytes)
	for i := copy(block, text); i < len(block); i++ {
		block[i] = '\n'
	}
	return block
}
