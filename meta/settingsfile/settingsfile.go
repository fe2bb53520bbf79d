// Package settingsfile is the file with the retention, logins, authorizer, bucket and other settings
// that were last in force. A start compares its own with them, so that an absent key weakens none.
// docs/dev/formats/settings.md has the format.
package settingsfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"

	"kaas/internal/crc32c"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// The keys that a restore changes.
const (
	BucketKey        = "object.storage.url"
	RestoreWindowKey = "object.storage.restore.window.ms"
)

// ListenersKey has an empty value unless a listener requires a login.
const ListenersKey = "listeners"

// Record has the values of broker keys by name.
type Record map[string]string

// ErrDamaged is the error of a file that cannot be decoded.
var ErrDamaged = errors.New("is damaged, or from a later release; make sure that the configuration " +
	"has the retention, logins, authorizer and bucket that you want, and then remove the file")

func header(body []byte) string { return fmt.Sprintf("kaas-settings 1 %08x", crc32c.Sum(body)) }

// Encode returns the content of the file.
func (r Record) Encode() []byte {
	body, _ := json.MarshalIndent(r, "", "  ") // only strings
	body = append(body, '\n')
	return fmt.Appendf(nil, "%s\n%s", header(body), body)
}

func decode(content []byte) (r Record, ok bool) {
	first, body, _ := bytes.Cut(content, []byte("\n"))
	ok = string(first) == header(body) && json.Unmarshal(body, &r) == nil && r != nil
	return r, ok
}

// IsIntact reports whether a start could read a file with this content.
func IsIntact(content []byte) bool {
	_, ok := decode(content)
	return ok
}

// ReadFile returns the bytes of a directory's record, or nil if it has none.
func ReadFile(v vfs.Volume, dir string) ([]byte, error) {
	content, err := v.ReadFile(filepath.Join(dir, layout.SettingsName), limits.ConfigFileBytes)
	if vfs.IsAbsent(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return append([]byte{}, content...), nil // an empty file is damaged, and not missing
}

// Read returns nil if the directory has no record.
func Read(v vfs.Volume, dir string) (Record, error) {
	content, err := ReadFile(v, dir)
	if content == nil {
		return nil, err
	}
	r, ok := decode(content)
	if !ok {
		return nil, fmt.Errorf("%s %w", filepath.Join(dir, layout.SettingsName), ErrDamaged)
	}
	return r, nil
}

// WithBucket returns a record's content with its bucket replaced, or removed if url is empty. A record
// without a bucket gets none. Damaged content stays as it is, for the start to report.
func WithBucket(content []byte, url string) []byte {
	r, ok := decode(content)
	if !ok {
		return content
	}
	if r[BucketKey] != "" {
		r[BucketKey] = url
	}
	if url == "" {
		delete(r, RestoreWindowKey)
	}
	return r.Encode()
}
