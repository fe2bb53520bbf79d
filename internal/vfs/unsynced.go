package vfs

// Unsynced is OS without its syncs: each of them succeeds at once and makes nothing durable. It is
// for files that nobody reads after a power failure, as those of an ephemeral broker.
var Unsynced FS = unsyncedFS{}

// IsOS reports whether the names of fsys are the operating system's, so that package os finds them.
func IsOS(fsys FS) bool { return fsys == OS || fsys == Unsynced }

type unsyncedFS struct{ osFS }

func (u unsyncedFS) OpenFile(name string, flag Flag) (File, error) {
	// A direct write waits for the disk as a sync does.
	file, err := u.osFS.OpenFile(name, flag&^Direct)
	if err != nil {
		return nil, err
	}
	return unsyncedFile{file}, nil
}

// SyncDir still fails for a directory that is gone.
func (u unsyncedFS) SyncDir(dir string) error {
	_, err := u.Stat(dir)
	return err
}

type unsyncedFile struct{ File }

func (unsyncedFile) Datasync() error           { return nil }
func (unsyncedFile) WriteOut(_, _ int64) error { return nil }
func (unsyncedFile) SyncTo(int64) error        { return nil }

func (f unsyncedFile) WriteSync(p []byte, off int64) error {
	_, err := f.WriteAt(p, off)
	return err
}
