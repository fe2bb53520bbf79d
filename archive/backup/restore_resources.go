package backup

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"kaas/archive/bucket"
	"kaas/kube/filestore"
	"kaas/logstore/layout"
	"kaas/meta"
)

// OriginAnnotation has the namespace/name of a resource that a cluster took from another namespace.
const OriginAnnotation = "kaas.io/restored-from"

func (s *stored) manifests() Manifests {
	m := Manifests{OfCluster: s.NodeID < 0, ByPath: map[string][]byte{}}
	for _, f := range s.homeFiles() {
		names, extension := strings.Split(f.Path, "/"), strings.ToLower(filepath.Ext(f.Path))
		hidden := slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, ".") })
		if (names[0] == layout.ResourcesName || names[0] == layout.LocalResourcesName) && !hidden && (extension == ".yaml" || extension == ".yml") {
			m.ByPath[f.Path] = f.Content
		}
		if names[0] == layout.TrashName && extension == ".json" {
			m.Trash = append(m.Trash, f.Content)
		}
	}
	return m
}

// homeFiles returns the files of the home log directory.
func (s *stored) homeFiles() []bucket.File {
	files := slices.Clone(s.Files)
	for i, f := range files {
		if s.NodeID < 0 && filepath.Dir(f.Path) == layout.ResourcesName {
			files[i].Content = withPlainName(f.Content)
		}
		if f.Mode&0o070 != 0 && filestore.IsPrivate(f.Path, f.Content) {
			files[i].Mode &^= 0o077
		}
	}
	return files
}

// withPlainName renames a resource that is called namespace/name, which neither a standalone broker nor
// kubectl accepts. Its spec has its Kafka name. Any other content is returned as it is.
func withPlainName(manifest []byte) []byte {
	var blocks map[string]json.RawMessage
	var m meta.ObjectMeta
	text, err := yaml.YAMLToJSON(manifest)
	if err != nil || json.Unmarshal(text, &blocks) != nil || json.Unmarshal(blocks["metadata"], &m) != nil || !strings.Contains(m.Name, "/") {
		return manifest
	}
	if m.Annotations == nil {
		m.Annotations = map[string]string{}
	}
	m.Annotations[OriginAnnotation] = m.Name
	stem := strings.ReplaceAll(m.Name[:min(len(m.Name), 200)], "/", ".")
	m.Name = fmt.Sprintf("%s-%.4x", strings.TrimRight(stem, ".-"), sha256.Sum256([]byte(m.Name)))
	blocks["metadata"], _ = json.Marshal(m) // only strings
	if renamed, err := yaml.Marshal(blocks); err == nil {
		return renamed
	}
	return manifest
}
