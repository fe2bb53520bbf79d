package tiering

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"kaas/internal/vfs"
)

// directory is where the cache has its files. Tests replace it.
type directory interface {
	create() (*os.File, error)
	usableBytes() (int64, error)
}

type localDirectory string

// create returns a file without a name, so that no crash leaves one behind.
func (d localDirectory) create() (*os.File, error) {
	f, err := os.OpenFile(string(d), os.O_RDWR|unix.O_TMPFILE, 0o600)
	if !errors.Is(err, unix.EOPNOTSUPP) && !errors.Is(err, unix.EISDIR) {
		return f, err
	}
	if f, err = os.CreateTemp(string(d), ".kaas-cache-"); err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (d localDirectory) usableBytes() (int64, error) {
	_, usable, err := vfs.OS.Usage(string(d))
	return usable, err
}

var errDirectory = errors.New("cannot write to the cache directory")

func directoryError(dir string, err error) error {
	remedy := "set object.storage.cache.dir to a local directory that the broker may write to"
	if vfs.IsFull(err) {
		remedy = "free space there, or set object.storage.cache.dir to another directory"
	}
	return fmt.Errorf("%w %s: %w; %s", errDirectory, dir, err, remedy)
}

// PrepareDirectory creates a cache's directory, and returns an error if the cache could not use it. A
// full one passes, because that must not keep a broker from starting.
func PrepareDirectory(dir string) error {
	err := os.MkdirAll(dir, 0o700)
	if err == nil && vfs.OS.OnNetwork(dir) {
		err = errors.New("it is on a network volume, where sendfile would block the event loops")
	}
	if err == nil {
		var f *os.File
		if f, err = localDirectory(dir).create(); err == nil {
			err = f.Close()
		}
	}
	if err != nil && !vfs.IsFull(err) {
		return directoryError(dir, err)
	}
	return nil
}
