package docs

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Header is the first line of every generated page.
const Header = "<!-- Written by make generate; do not edit. -->\n\n"

//go:embed text/*.md
var introductions embed.FS

// newPage starts a page with its introduction from the text directory.
func newPage(name string) *bytes.Buffer {
	text, err := introductions.ReadFile("text/" + name)
	if err != nil {
		panic(err)
	}
	return bytes.NewBuffer(append([]byte(Header), text...))
}

// CheckOrWrite returns an error if the file's content is not want. With KAAS_GENERATE set, as
// by make generate, it writes the file instead.
func CheckOrWrite(path string, want []byte) error {
	if os.Getenv("KAAS_GENERATE") != "" {
		return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, want, 0o644))
	}
	have, err := os.ReadFile(path)
	if err == nil && !bytes.Equal(have, want) {
		err = fmt.Errorf("%s is out of date: run make generate and commit the result", path)
	}
	return err
}
