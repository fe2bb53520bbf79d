package mirror

import (
	"strings"

	"kaas/internal/boundedregex"
	"kaas/meta"
)

// selector is a key such as mirror.topics together with its .exclude.
type selector struct {
	include *boundedregex.Pattern
	exclude *boundedregex.Pattern // nil excludes nothing
}

func newSelector(include, exclude string) (s selector, err error) {
	s.include, err = boundedregex.Compile(include)
	if err == nil && exclude != "" {
		s.exclude, err = boundedregex.CompileList(exclude)
	}
	return s, err
}

// MatchString reports whether a name is included and not excluded.
func (s selector) MatchString(name string) bool {
	return s.include.MatchString(name) && !s.excludes(name)
}

func (s selector) excludes(name string) bool {
	return s.exclude != nil && s.exclude.MatchString(name)
}

// selects reports whether a topic of this name is mirrored.
func (c *Copier) selects(topic string) bool {
	internal := meta.IsInternalTopicName(topic) || strings.HasPrefix(topic, "__remote_log_metadata")
	return !internal && c.topics.MatchString(topic)
}
