package server

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"

	"kaas/auth"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/meta"
)

// missingSaver writes manifests of the users and configurations that Kubernetes has lost. The broker's
// cache may be their only copy. It never applies them, because they would grant rights again.
type missingSaver struct {
	dir, keysFile string
	// keysAtStart is the content of keysFile before this process has read any Secret.
	keysAtStart []byte
	logger      *slog.Logger
}

func newMissingSaver(home, cacheDir string, logger *slog.Logger) *missingSaver {
	m := &missingSaver{dir: filepath.Join(home, layout.TrashName), keysFile: filepath.Join(cacheDir, scramKeysName), logger: logger}
	m.keysAtStart = m.readKeys()
	return m
}

func (m *missingSaver) readKeys() []byte {
	keys, err := os.ReadFile(m.keysFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.logger.Warn("cannot read the saved SCRAM keys; manifests of lost users may lack them", "error", err)
	}
	return keys
}

func (m *missingSaver) save(kind meta.Kind, missing []meta.Object) {
	objects := make([]meta.Object, len(missing))
	for i, object := range missing {
		objects[i] = object.Clone()
	}
	for _, keys := range [][]byte{m.readKeys(), m.keysAtStart} {
		if kind != meta.KindUser || len(keys) == 0 {
			continue
		}
		if err := auth.EmbedKeys(keys, objects); err != nil {
			m.logger.Warn("cannot use the saved SCRAM keys; manifests of lost users may lack them", "error", err)
		}
	}
	content, err := manifestList(objects)
	// Brokers that saw the same write the same file.
	file := filepath.Join(m.dir, fmt.Sprintf("lost-%s-%.6x.json", kind, sha256.Sum256(content)))
	if err == nil {
		err = m.write(file, content)
	}
	if err != nil {
		m.logger.Error("resources are missing or replaced, and their manifests cannot be saved", "kind", string(kind), "count", len(objects), "error", err)
		return
	}
	m.logger.Warn("resources are missing or replaced; their last manifests are saved", "kind", string(kind), "count", len(objects), "file", file)
}

// manifestList returns what kubectl apply takes. It changes the objects.
func manifestList(objects []meta.Object) ([]byte, error) {
	items := make([]map[string]json.RawMessage, len(objects))
	for i, object := range objects {
		m := object.Meta()
		*m = meta.ObjectMeta{Name: path.Base(m.Name), Namespace: m.Namespace, Labels: m.Labels, Annotations: m.Annotations}
		text, err := json.Marshal(object)
		if err == nil {
			err = json.Unmarshal(text, &items[i])
		}
		if err != nil {
			return nil, err
		}
		delete(items[i], "status")
	}
	return json.MarshalIndent(map[string]any{"apiVersion": "v1", "kind": "List", "items": items}, "", "  ")
}

// write makes a file that only the broker's user can read, since it may have SCRAM keys.
func (m *missingSaver) write(file string, content []byte) error {
	if err := vfs.MakeDir(vfs.OS, m.dir); err != nil {
		return err
	}
	temporary, err := os.CreateTemp(m.dir, "lost-*.tmp")
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(vfs.OS, temporary, file, content, vfs.ReplaceOptions{SyncDir: m.dir})
}
