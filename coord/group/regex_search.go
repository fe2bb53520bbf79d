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

// compileTopicRegex compiles a subscription in RE2's syntax. Topics must match as a whole.
func compileTopicRegex(expression string) (*regexp.Regexp, error) {
	pattern, err := boundedregex.Compile(expression)
	if err != nil {
		return nil, err
	}
	return pattern.Regexp, nil
}

// topicSearch finds the topics that a subscription's regular expression matches. It works in steps
// of bounded cost, because the shard runs it between the requests of other groups.
type topicSearch struct {
	Regex string
	Image *meta.Image
	// Topics that were found so far, all and sorted after the last step.
	Topics []string

	started bool
	pattern *boundedregex.Pattern // nil if the expression is invalid
	allowed func(topic string) bool
	next    int // of the image's topics
}

// newTopicSearch begins a search among the allowed topics. The first step compiles the expression.
func newTopicSearch(regex string, image *meta.Image, allowed func(topic string) bool) *topicSearch {
	return &topicSearch{Regex: regex, Image: image, allowed: allowed}
}

// Step does one turn's work, and reports whether the search is complete.
func (s *topicSearch) Step() bool {
	left := limits.GroupRegexTurnSteps
	return s.StepWithin(&left)
}

// StepWithin is Step for searches that share a turn: it subtracts its work from left.
func (s *topicSearch) StepWithin(left *int) bool {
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
