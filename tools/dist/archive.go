package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"path"
	"strings"
	"time"
)

// entry is a file of a tar archive, or a directory if its name ends with a slash.
type entry struct {
	name  string
	mode  int64
	owner int // the user; the group is 0
	data  []byte
	link  string // the target of a symbolic link
}

func tarOf(entries []entry, modified time.Time) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, e := range entries {
		header := tar.Header{Typeflag: tar.TypeReg, Name: e.name, Mode: e.mode, Uid: e.owner, Size: int64(len(e.data)), ModTime: modified}
		if strings.HasSuffix(e.name, "/") {
			header.Typeflag = tar.TypeDir
		}
		if e.link != "" {
			header.Typeflag, header.Linkname = tar.TypeSymlink, e.link
		}
		if err := w.WriteHeader(&header); err != nil {
			return nil, err
		}
		if _, err := w.Write(e.data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}

// packArchive returns a .tar.gz with one directory.
func packArchive(b build) ([]byte, error) {
	dir := b.baseName() + "/"
	entries := []entry{{name: dir, mode: 0o755}, {name: dir + "kaas", mode: 0o755, data: b.binary}, {name: dir + "kaas-bench", mode: 0o755, data: b.bench}}
	for _, source := range []string{readmePath, configPath, unitPath} {
		data, err := os.ReadFile(source)
		if err != nil {
			return nil, err
		}
		entries = append(entries, entry{name: dir + path.Base(source), mode: 0o644, data: data})
	}
	return compressedTar(entries, b.time)
}

func compressedTar(entries []entry, modified time.Time) ([]byte, error) {
	archive, err := tarOf(entries, modified)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err = w.Write(archive)
	err = errors.Join(err, w.Close())
	return out.Bytes(), err
}
