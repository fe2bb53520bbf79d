package vfs

// OpKind is a kind of operation that Faulty can see.
type OpKind uint8

// Kinds of operations.
const (
	OpOpen OpKind = iota
	OpCreate
	OpWrite
	OpTruncate
	OpAllocate
	OpDatasync
	OpSyncDir
	OpRename
	OpRemove
	OpMkdir
	OpLink
	OpWriteOut
)

// Op is one operation that is about to be made.
type Op struct {
	Kind   OpKind
	Name   string // the file or directory; of a rename, the old name
	Offset int64  // of a write or an allocation, or the size of a truncation
	Len    int    // of a write or an allocation
}

// Faulty is a file system that asks a hook before each operation that changes something. The hook may return an error
// (injection), wait (delay) or look at the file system below (a crash point). It runs on the caller's goroutine, with no
// lock held, and may be called from several at once.
type Faulty struct {
	FS
	Before func(Op) error
}

func (f *Faulty) OpenFile(name string, flag Flag) (File, error) {
	kind := OpOpen
	if flag&(Create|Truncate) != 0 {
		kind = OpCreate
	}
	if err := f.before(Op{Kind: kind, Name: name}); err != nil {
		return nil, pathError("open", name, err)
	}
	file, err := f.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	return &faultyFile{file, f, name}, nil
}

func (f *Faulty) before(op Op) error {
	if f.Before == nil {
		return nil
	}
	return f.Before(op)
}

func (f *Faulty) Rename(from, to string) error {
	if err := f.before(Op{Kind: OpRename, Name: from}); err != nil {
		return pathError("rename", from, err)
	}
	return f.FS.Rename(from, to)
}

func (f *Faulty) Remove(name string) error {
	if err := f.before(Op{Kind: OpRemove, Name: name}); err != nil {
		return pathError("remove", name, err)
	}
	return f.FS.Remove(name)
}

func (f *Faulty) RemoveAll(name string) error {
	if err := f.before(Op{Kind: OpRemove, Name: name}); err != nil {
		return pathError("remove", name, err)
	}
	return f.FS.RemoveAll(name)
}

func (f *Faulty) Mkdir(name string) error {
	if err := f.before(Op{Kind: OpMkdir, Name: name}); err != nil {
		return pathError("mkdir", name, err)
	}
	return f.FS.Mkdir(name)
}

func (f *Faulty) SyncDir(dir string) error {
	if err := f.before(Op{Kind: OpSyncDir, Name: dir}); err != nil {
		return pathError("sync", dir, err)
	}
	return f.FS.SyncDir(dir)
}

type faultyFile struct {
	File
	f    *Faulty
	name string
}

func (f *faultyFile) WriteAt(p []byte, off int64) (int, error) {
	err := f.f.before(Op{Kind: OpWrite, Name: f.name, Offset: off, Len: len(p)})
	if err == nil {
		return f.File.WriteAt(p, off)
	}
	n := 0
	if short, ok := err.(*ShortWrite); ok {
		n, _ = f.File.WriteAt(p[:min(short.Len, len(p))], off) // the injected error is the one to report
	}
	return n, pathError("pwrite", f.name, err)
}

func (f *faultyFile) Truncate(size int64) error {
	if err := f.f.before(Op{Kind: OpTruncate, Name: f.name, Offset: size}); err != nil {
		return pathError("truncate", f.name, err)
	}
	return f.File.Truncate(size)
}

func (f *faultyFile) Allocate(from, to int64) error {
	if err := f.f.before(Op{Kind: OpAllocate, Name: f.name, Offset: from, Len: int(to - from)}); err != nil {
		return pathError("fallocate", f.name, err)
	}
	return f.File.Allocate(from, to)
}

func (f *faultyFile) Datasync() error {
	if err := f.f.before(Op{Kind: OpDatasync, Name: f.name}); err != nil {
		return pathError("fdatasync", f.name, err)
	}
	return f.File.Datasync()
}

// WriteSync has a crash point between its two halves.
func (f *faultyFile) WriteSync(p []byte, off int64) error {
	if _, err := f.WriteAt(p, off); err != nil {
		return err
	}
	return f.Datasync()
}
