package main

import (
	"archive/zip"
	"bytes"
	"debug/buildinfo"
	"errors"
	"fmt"
	"os"
)

// readClient reads a binary for macOS or Windows.
func readClient(path string) (b build, err error) {
	if b.binary, err = os.ReadFile(path); err != nil {
		return b, err
	}
	info, err := buildinfo.Read(bytes.NewReader(b.binary))
	if err != nil {
		return b, err
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	b.path, b.system, b.arch = path, settings["GOOS"], settings["GOARCH"]
	if b.system != "darwin" && b.system != "windows" {
		return b, fmt.Errorf("it is for %q; a client is for darwin or windows", b.system)
	}
	return b, nil
}

func packClientArchive(b build) ([]byte, error) {
	readme, err := os.ReadFile(readmePath)
	if err != nil {
		return nil, err
	}
	dir := b.baseName() + "/"
	return compressedTar([]entry{{name: dir, mode: 0o755}, {name: dir + "kaas", mode: 0o755, data: b.binary}, {name: dir + readmePath, mode: 0o644, data: readme}}, b.time)
}

func packClientZip(b build) ([]byte, error) {
	readme, err := os.ReadFile(readmePath)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	for _, e := range []entry{{name: "kaas.exe", data: b.binary}, {name: readmePath, data: readme}} {
		w, err := archive.CreateHeader(&zip.FileHeader{Name: b.baseName() + "/" + e.name, Method: zip.Deflate, Modified: b.time})
		if err == nil {
			_, err = w.Write(e.data)
		}
		if err != nil {
			return nil, errors.Join(err, archive.Close())
		}
	}
	err = archive.Close()
	return out.Bytes(), err
}
