package tlsconfig

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"kaas/internal/limits"
)

// file is the result of reading a store. The failure is text, so that results can be compared.
type file struct {
	data    []byte
	failure string
}

type files struct{ keyStore, trustStore file }

func readFiles(o options) files {
	f := files{keyStore: readStore(o.keyStore, "tls.key", "tls.crt")}
	if o.verifiesClients() {
		f.trustStore = readStore(o.trustStore, "ca.crt")
	}
	return f
}

// readStore reads a store's file. A PEM store may also be a directory with the given files, which
// is how Kubernetes mounts a TLS Secret.
func readStore(s store, inDirectory ...string) file {
	if !s.location.isSet() {
		return file{}
	}
	if strings.Contains(s.location.value, "-----BEGIN") { // the value may be a private key
		return file{failure: s.location.key + " must be the path of a file, not its content"}
	}
	paths := []string{s.location.value}
	if info, err := os.Stat(s.location.value); err == nil && info.IsDir() && s.kind.is("PEM") {
		paths = nil
		for _, name := range inDirectory {
			paths = append(paths, filepath.Join(s.location.value, name))
		}
	}
	var f file
	for _, path := range paths {
		data, err := readFile(path)
		if err != nil {
			if pathError, ok := errors.AsType[*fs.PathError](err); ok {
				err = pathError.Err
			}
			return file{failure: fmt.Sprintf("%s: cannot read %s: %v; check the path and its permissions", s.location.key, path, err)}
		}
		f.data = append(f.data, data...)
	}
	return f
}

func readFile(path string) ([]byte, error) {
	// Opening a named pipe would block.
	if info, err := os.Stat(path); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, errors.New("not a regular file")
	}
	f, err := os.Open(filepath.Clean(path))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	data, err := io.ReadAll(io.LimitReader(f, limits.TLSFileBytes+1))
	if len(data) > limits.TLSFileBytes {
		return nil, fmt.Errorf("larger than %d bytes", limits.TLSFileBytes)
	}
	return data, err
}
