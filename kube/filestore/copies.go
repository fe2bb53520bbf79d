//go:build linux

package filestore

import (
	"crypto/sha256"
	"path/filepath"
	"regexp"
	"slices"
	"sync"

	"kaas/kube/filestore/yamltext"
	"kaas/meta"
	"kaas/obs"
)

// siftedDocumentBytes is the largest document that a Sieve parses. A broker that backs itself up
// may have no memory for a larger one, which is searched instead.
const siftedDocumentBytes = 128 << 10

// Sieve finds the files of EachFile that belong to another program. It remembers its last call, so
// that only changed files are parsed. The zero value is ready.
type Sieve struct {
	last map[[sha256.Size]byte]sifted
}

// sifted is what a file's content says.
type sifted struct {
	ours   bool
	placed []string // of a journal: the files in which it has resources
}

// Foreign returns the paths of the files that a store of dir can do without. An unreadable file is
// needed if it is meant as a manifest, or if the journal has a resource in it.
func (s *Sieve) Foreign(dir string, contents map[string][]byte) map[string]bool {
	next, foreign := make(map[[sha256.Size]byte]sifted, len(contents)), map[string]bool{}
	var placed []string
	for path, content := range contents {
		sum := sha256.Sum256(append([]byte(filepath.Ext(path)), content...))
		file, known := s.last[sum]
		switch {
		case known:
		case hasManifestExtension(path):
			file.ours = isMeantAsManifest(string(content))
		default:
			file = sifted{ours: true, placed: placedFiles(dir, content)}
		}
		next[sum], placed = file, append(placed, file.placed...)
		if !file.ours {
			foreign[path] = true
		}
	}
	for _, path := range placed {
		delete(foreign, path)
	}
	s.last = next
	return foreign
}

func placedFiles(dir string, content []byte) (paths []string) {
	j := &journal{dir: dir, entries: map[resourceKey]*journalEntry{}}
	j.load(content, obs.Discard()) // the store reports damaged lines
	for _, entry := range j.entries {
		paths = append(paths, filepath.Join(dir, entry.Path))
	}
	return paths
}

func isMeantAsManifest(content string) bool {
	var reader yamltext.Reader
	return slices.ContainsFunc(yamltext.SplitDocuments(content), func(segment string) bool {
		if len(segment) > siftedDocumentBytes {
			return mentionsResource(segment)
		}
		document, err := reader.Read(segment)
		if err != nil {
			return mentionsResource(segment)
		}
		tree := document.Tree
		apiVersion, kind := yamltext.TypeOf(tree)
		if apiVersion == meta.SecretAPIVersion && kind == "" {
			return tree["data"] != nil || tree["stringData"] != nil
		}
		return resemblesResource(apiVersion, kind) || refuseList(apiVersion, kind, tree) != nil
	})
}

// resemblesResource allows for a slip in the type, and for one half of it being absent.
func resemblesResource(apiVersion string, kind meta.Kind) bool {
	names := []string{string(meta.KindSecret)}
	for _, known := range meta.AllKinds() {
		names = append(names, string(known))
	}
	return isMeantForKaas(apiVersion, kind) || meta.NewObject(kind) != nil ||
		meta.Nearest(string(kind), names...) != ""
}

var typeField = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)\b(?:apiVersion|kind)["']?[ \t:]+["']?([\w./-]+)`)
})

// mentionsResource searches a document that cannot be parsed for the type of a resource.
func mentionsResource(text string) bool {
	for {
		at := typeField().FindStringSubmatchIndex(text)
		if at == nil {
			return false
		}
		if value := text[at[2]:at[3]]; resemblesResource(value, meta.Kind(value)) {
			return true
		}
		text = text[at[1]:]
	}
}

// IsPrivate reports whether a file is a manifest that only its owner should read. One that cannot
// be parsed may hold anything.
func IsPrivate(path string, content []byte) bool {
	if !hasManifestExtension(path) {
		return false
	}
	documents, err := Inspect(string(content))
	return err != nil || slices.ContainsFunc(documents, func(d InspectedDocument) bool {
		return d.Err != nil || holdsCredentials([]parsedDocument{{object: d.Object}})
	})
}
