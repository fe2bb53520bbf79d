package cache

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"kaas/internal/vfs"
	"kaas/meta"
)

// ReadObjects returns the resources in the cache file of a broker that may be running, whatever its
// namespace. It leaves out those that are gone, and writes nothing.
func ReadObjects(fsys vfs.FS, dir string) (objects []meta.Object, err error) {
	f := &cacheFile{dir: dir, entries: map[key]entry{}}
	content, err := vfs.ReadFile(fsys, f.path(), resourceCacheBytes)
	if err != nil {
		return nil, err
	}
	for line := range bytes.Lines(content) {
		payload, _ := checkLine(line)
		_ = json.Unmarshal(payload, &f.header) // parse reports a bad header
		break
	}
	if err := f.parse(content); err != nil {
		return nil, fmt.Errorf("%s: %w", f.path(), err)
	}
	for k, e := range f.entries {
		if !k.Gone {
			objects = append(objects, e.object)
		}
	}
	slices.SortFunc(objects, func(a, b meta.Object) int {
		return cmp.Or(cmp.Compare(a.ResourceKind(), b.ResourceKind()), cmp.Compare(a.Meta().Name, b.Meta().Name))
	})
	return objects, nil
}
