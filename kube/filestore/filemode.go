//go:build linux

package filestore

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"kaas/internal/vfs"
	"kaas/meta"
)

// privateMode is the mode of every file with credentials that the store writes.
const privateMode fs.FileMode = 0o600

// holdsCredentials reports whether a file with these documents contains a password or
// keys derived from one.
func holdsCredentials(documents []parsedDocument) bool {
	return slices.ContainsFunc(documents, func(d parsedDocument) bool {
		switch o := d.object.(type) {
		case *meta.Secret:
			return true
		case *meta.KafkaUser:
			return o.Spec.Authentication["scram"] != nil || o.Status.PasswordCheck != nil || hasLiteralPassword(o)
		case *meta.KafkaBrokerConfig:
			return hasCredentialKey(o.Spec.Config) || hasCredentialKey(o.Status.Config)
		case *meta.KafkaConfig:
			return hasCredentialKey(o.Spec.Config)
		case *meta.KafkaTopic:
			return hasCredentialKey(o.Spec.Config)
		}
		return false
	})
}

// hasLiteralPassword: such a spec is refused, but its status is written to the file.
func hasLiteralPassword(user *meta.KafkaUser) bool {
	password := user.Spec.Authentication["password"]
	_, isReference := password.(map[string]any)
	return password != nil && !isReference
}

// hasConfigPassword reports whether somebody wrote a password into a KafkaBrokerConfig, in place of
// a reference to the Secret. Such a spec is refused.
func hasConfigPassword(object meta.Object) bool {
	c, ok := object.(*meta.KafkaBrokerConfig)
	return ok && len(c.LiteralPasswords()) > 0
}

// hasCredentialKey goes by the name, so that it also covers keys that kaas refuses.
func hasCredentialKey[V any](config map[string]V) bool {
	for key := range config {
		if meta.IsCredentialKey(key) {
			return true
		}
	}
	return false
}

// createReplacement creates temp, the empty file that will be renamed to path. A private
// file gets privateMode; any other gets the mode of the file that it replaces.
//
// The file is created with privateMode and opened up afterwards. The other way round,
// another user could open it before the chmod and read what is written later.
func createReplacement(fsys vfs.FS, path, temp string, private bool) (vfs.File, error) {
	if !vfs.IsOS(fsys) {
		return fsys.OpenFile(temp, vfs.Create|vfs.Truncate)
	}
	mode := privateMode
	if !private {
		info, err := os.Stat(path)
		if errors.Is(err, fs.ErrNotExist) {
			return fsys.OpenFile(temp, vfs.Create|vfs.Truncate)
		}
		if err != nil {
			return nil, err
		}
		mode = info.Mode().Perm()
	}
	const flags = os.O_WRONLY | os.O_CREATE | os.O_EXCL
	created, err := os.OpenFile(temp, flags, privateMode)
	if errors.Is(err, fs.ErrExist) { // left by a crash, with whatever mode and readers
		if err = os.Remove(temp); err == nil {
			created, err = os.OpenFile(temp, flags, privateMode)
		}
	}
	if err != nil {
		return nil, err
	}
	file, err := fsys.OpenFile(temp, 0)
	if err != nil {
		return nil, errors.Join(err, created.Close())
	}
	if mode != privateMode {
		err = created.Chmod(mode)
	}
	if err = errors.Join(err, created.Close()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// makePrivate gives an existing file privateMode. A missing file is no error.
func makePrivate(fsys vfs.FS, path string) error {
	if !vfs.IsOS(fsys) {
		return nil
	}
	info, err := os.Stat(path)
	if err == nil && info.Mode().Perm() != privateMode {
		err = os.Chmod(path, privateMode)
	}
	return ignoreMissing(err)
}
