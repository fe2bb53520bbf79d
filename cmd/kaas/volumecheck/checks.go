package volumecheck

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"kaas/internal/vfs"
)

const (
	// volumeCheckFreeBytes must be free for kaas doctor volume to pass. A broker needs room for its commit journal and its
	// checkpoints before it stores a record.
	volumeCheckFreeBytes = 64 << 20
	// volumeCheckSlowSync is the time of a small durable write above which kaas doctor volume warns. Every produce with acks=all
	// waits for one.
	volumeCheckSlowSync = 50 * time.Millisecond
)

// repeats is how often a check does what may pass by chance, or what it times.
const repeats = 9

func (v *volume) name(elements ...string) string {
	return filepath.Join(*v.scratch.Load(), filepath.Join(elements...))
}

// put creates a file durably.
func (v *volume) put(name string, content []byte) error {
	f, err := v.fs.OpenFile(name, vfs.Create|vfs.Exclusive)
	if err != nil {
		return err
	}
	return vfs.WriteAndClose(f, content)
}

// holds fails unless the file has this content.
func (v *volume) holds(name, content string) error {
	got, err := vfs.ReadFile(v.fs, name, vfs.DirectAlignment)
	if err == nil && string(got) != content {
		err = fmt.Errorf("%s holds %q instead of %q", name, got, content)
	}
	return err
}

// inOrder runs steps up to the first that fails.
func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (v *volume) freeSpace() (string, error) {
	total, usable, err := v.fs.Usage(v.path)
	switch {
	case err != nil:
		return "", err
	case total == 0:
		return "", warning{errors.New("the file system reports no size, so kaas cannot tell when it is nearly full")}
	case usable < volumeCheckFreeBytes:
		return "", fmt.Errorf("the volume is full: %d of %d MiB are free, and a broker needs at least %d; free some space or enlarge it",
			usable>>20, total>>20, volumeCheckFreeBytes>>20)
	}
	return fmt.Sprintf("%d of %d MiB", usable>>20, total>>20), nil
}

func (v *volume) makeScratch() (string, error) {
	dir := filepath.Join(v.path, ".kaas-doctor-"+rand.Text())
	if err := v.fs.Mkdir(dir); err != nil {
		return "", err
	}
	v.scratch.Store(&dir)
	return "a directory and a file of 1 MiB", v.put(v.name("large"), bytes.Repeat([]byte(rand.Text()), 1<<20/len(rand.Text())))
}

func (v *volume) fsync() (detail string, err error) {
	f, err := v.fs.OpenFile(v.name("synced"), vfs.Create)
	if err != nil {
		return "", err
	}
	defer func() { err = closed(f, err) }()
	var took []time.Duration
	for range repeats {
		began := time.Now()
		if _, err := f.WriteAt(make([]byte, vfs.DirectAlignment), 0); err != nil {
			return "", err
		}
		if err := f.Datasync(); err != nil {
			return "", err
		}
		took = append(took, time.Since(began))
	}
	if err := v.fs.SyncDir(v.name()); err != nil {
		return "", err
	}
	slices.Sort(took)
	median := took[repeats/2]
	detail = fmt.Sprintf("a durable write of 4 KiB takes %v", median.Round(time.Microsecond))
	if median > volumeCheckSlowSync {
		return "", warning{errors.New(detail + ", and every produce with acks=all waits for one")}
	}
	return detail, nil
}

// closed closes f. An error of the close replaces a warning, so that the check fails.
func closed(f io.Closer, err error) error {
	closeErr := f.Close()
	if _, warns := errors.AsType[warning](err); closeErr != nil && (err == nil || warns) {
		return closeErr
	}
	return err
}

// refusedAsExisting turns the result of creating a name that exists into that of a check.
func refusedAsExisting(what string, err error) error {
	switch {
	case err == nil:
		return fmt.Errorf("%s succeeded although the name exists, so two brokers could both win one election", what)
	case errors.Is(err, fs.ErrExist):
		return nil
	}
	return fmt.Errorf("%s of an existing name did not fail with EEXIST: %w", what, err)
}

func (v *volume) exclusiveCreate() (string, error) {
	name := v.name("exclusive")
	return "a second creation of a file or a directory is refused", inOrder(
		func() error { return v.put(name, []byte("first")) },
		func() error { return refusedAsExisting("open with O_EXCL", v.put(name, []byte("second"))) },
		func() error { return refusedAsExisting("mkdir", v.fs.Mkdir(v.name())) },
		func() error { return v.holds(name, "first") },
	)
}

func (v *volume) rename() (string, error) {
	return "replaces a file, and moves a directory to another parent", inOrder(
		func() error { return errors.Join(v.fs.MkdirAll(v.name("from", "partition")), v.fs.Mkdir(v.name("to"))) },
		func() error { return v.put(v.name("from", "partition", "file"), []byte("old")) },
		func() error { return v.put(v.name("replacement"), []byte("new")) },
		func() error { return v.fs.Rename(v.name("replacement"), v.name("from", "partition", "file")) },
		func() error { return v.fs.Rename(v.name("from", "partition"), v.name("to", "partition")) },
		func() error { return v.holds(v.name("to", "partition", "file"), "new") },
		func() error {
			left, err := v.fs.List(v.name("from"))
			if err == nil && len(left) > 0 {
				err = errors.New("a renamed directory is still listed under its old name")
			}
			return err
		},
	)
}

func (v *volume) hardLinks() (string, error) {
	original, link, other := v.name("original"), v.name("links", "link"), v.name("other")
	err := inOrder(
		func() error { return v.fs.Mkdir(v.name("links")) },
		func() error { return errors.Join(v.put(original, []byte("linked")), v.put(other, []byte("other"))) },
		func() error { return v.fs.Link(original, link) },
		func() error { return refusedAsExisting("link", v.fs.Link(other, link)) },
		func() error { return v.fs.Remove(original) },
		func() error { return v.holds(link, "linked") },
	)
	if err != nil {
		return "", fmt.Errorf("%w; a failover links the files of the failed broker", err)
	}
	return "a link outlives the first name and never replaces another", nil
}

// directReads imitates a seal of the fence: one descriptor overwrites a block that another has read before.
//
// Both belong to one client, which may serve them from one cache. Two things narrow that gap. The writer uses a second name, for
// which most FUSE file systems keep a separate cache. On NFS the client's counters must show that each read went to the server.
func (v *volume) directReads() (detail string, err error) {
	name, written := v.name("fence"), vfs.AlignedBytes(vfs.DirectAlignment)
	if err := v.put(name, written); err != nil {
		return "", err
	}
	writerName := v.name("fence-link")
	if v.fs.Link(name, writerName) != nil { // the check of hard links reports it
		writerName = name
	}
	reader, err := vfs.Volume{FS: v.fs}.OpenBlock(name)
	if err != nil {
		return "", fmt.Errorf("%w; the fence is read with O_DIRECT", err)
	}
	defer func() { err = closed(reader, err) }()
	writer, err := v.fs.OpenFile(writerName, vfs.Direct)
	if err != nil {
		return "", err
	}
	defer func() { err = closed(writer, err) }()
	before, counted := v.mount.operations("READ")
	for i := range repeats {
		written[0] = byte(i + 1)
		if err := writer.WriteSync(written, 0); err != nil {
			return "", err
		}
		read, err := reader.Read(!v.tested)
		if err != nil {
			return "", err
		}
		if !bytes.Equal(read, written) {
			return "", errors.New("a read with O_DIRECT returned old data, so a replaced broker would go on acknowledging; turn the mount's data cache off")
		}
	}
	if after, _ := v.mount.operations("READ"); counted && after-before < repeats {
		return "", fmt.Errorf("only %d of %d reads with O_DIRECT went to the server, so a replaced broker could go on acknowledging", after-before, repeats)
	}
	if counted {
		return "each goes to the server and sees the newest write", nil
	}
	return "each sees the newest write of this client", nil
}
