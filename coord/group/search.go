package group

import (
	"regexp"
	"slices"

	"kaas/internal/boundedregex"
	"kaas/internal/limits"
	"kaas/meta"
)

// groupRegexCompileSteps is what compiling an expression counts, so that a turn compiles a few of a
// group's expressions at most.
const groupRegexCompileSteps = limits.GroupRegexTurnSteps / 4

// CompileTopicRegex reads an expression of RE2's syntax. Topics must match as a whole.
func CompileTopicRegex(expression string) (*regexp.Regexp, error) {
	pattern, err := boundedregex.Compile(expression)
	if err != nil {
		return nil, err
	}
	return pattern.Regexp, nil
}

// TopicSearch looks for the topics that an expression matches, in steps of a bounded
// cost: nobody's expression may hold up the other groups of a shard. Owner: whoever
// calls Step.
type TopicSearch struct {
	Regex string
	Image *meta.Image
	// Topics that were found so far, all and sorted after the last step.
	Topics []string

	started bool
	pattern *boundedregex.Pattern // nil: it cannot be read, and matches nothing
	allowed func(topic string) bool
	next    int // of the image's topics
}

// NewTopicSearch begins a search among the topics that allowed lets through. The expression is compiled
// by the first step.
func NewTopicSearch(regex string, image *meta.Image, allowed func(topic string) bool) *TopicSearch {
	return &TopicSearch{Regex: regex, Image: image, allowed: allowed}
}

// Step goes on as far as one turn may; true: the topics are complete and sorted.
func (s *TopicSearch) Step() bool {
	left := limits.GroupRegexTurnSteps
	return s.StepWithin(&left)
}

// StepWithin is Step for searches that share a turn: it subtracts its work from left.
func (s *TopicSearch) StepWithin(left *int) bool {
	if *left <= 0 {
		return false
	}
	if !s.started {
		s.started = true
		*left -= groupRegexCompileSteps
		// An expression of a newer syntax, from another broker's log, matches nothing.
		if pattern, err := boundedregex.Compile(s.Regex); err == nil {
			s.pattern = pattern
		}
	}
	for all := s.Image.Topics(); s.pattern != nil && s.next < len(all); s.next++ {
		if *left <= 0 {
			return false
		}
		name := all[s.next].Name
		*left -= s.pattern.Size * (len(name) + 1)
		if s.pattern.MatchString(name) && s.allowed(name) {
			s.Topics = append(s.Topics, name)
		}
	}
	slices.Sort(s.Topics)
	return true
}
