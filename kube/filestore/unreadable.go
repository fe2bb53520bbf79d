//go:build linux

package filestore

import (
	"bytes"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"kaas/internal/limits"
	"kaas/meta"
)

// hints are what a file that cannot be parsed seems to hold, by a search of its text. They only ever make the
// broker more careful, so a wrong guess costs no data.
type hints struct {
	// brokerConfig and acls are set only for a file of which nothing is in force.
	brokerConfig, acls bool
	names              []string // values of name and topicName
	anyName            bool     // there were too many names to keep
}

var nameField = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:\bname|topicName)["']?\s*:\s*["']?([\w.-]+)`)
})

func guessContent(path string, content []byte, neverRead bool) (h hints) {
	for _, match := range nameField().FindAllSubmatch(content, limits.ResourceFileDocuments) {
		if name := string(match[1]); meta.ValidateTopicName(name) == nil {
			h.names = append(h.names, name)
		}
	}
	if neverRead {
		text, base := bytes.ToLower(content), strings.ToLower(filepath.Base(path))
		mentions := func(word string) bool { return bytes.Contains(text, []byte(word)) || strings.Contains(base, word) }
		h.brokerConfig, h.acls = mentions("kafkabrokerconfig"), mentions("kafkauser") || mentions("acls")
	}
	return h
}

// UnreadableFileNaming returns a file that cannot be parsed and seems to hold a resource of this name, or "".
func (s *Store) UnreadableFileNaming(name string) string {
	return s.firstUnreadable(func(h hints) bool { return h.anyName || slices.Contains(h.names, name) })
}

// UnreadableFileWithACLs returns a file that has never been in force and seems to hold ACLs, or "".
func (s *Store) UnreadableFileWithACLs() string {
	return s.firstUnreadable(func(h hints) bool { return h.acls })
}

func (s *Store) firstUnreadable(matches func(hints) bool) (first string) {
	if s.UnreadableFiles() == 0 {
		return ""
	}
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	for path, file := range s.index.files {
		if matches(file.hints) && (first == "" || path < first) {
			first = path
		}
	}
	return first
}
