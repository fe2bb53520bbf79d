package topicregex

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

// Compile reads an expression of RE2's syntax. Topics must match as a whole.
func Compile(expression string) (*regexp.Regexp, error) {
	pattern, err := boundedregex.Compile(expression)
	if err != nil {
		return nil, err
	}
	return pattern.Regexp, nil
}

// Search looks for the topics that an expression matches, in steps of a bounded
// cost: nobody's expression may hold up the other groups of a shard. Owner: whoever
// calls Step.
type Search struct {
	Regex string
	Image *meta.Image
	// Topics that were found so far, all and sorted after the last step.
	Topics []string

	started bool
	pattern *boundedregex.Pattern // nil: it cannot be read, and matches nothing
	allowed func(topic string) bool
	next    int // of the image's topics
}

// NewSearch begins a search among the topics that allowed lets through. The expression is compiled
// by the first step.
func NewSearch(regex string, image *meta.Image, allowed func(topic string) bool) *Search {
	return &Search{Regex: regex, Image: image, allowed: allowed}
}

// Step goes on as far as one turn may; true: the topics are complete and sorted.
func (s *Search) Step() bool {
	left := limits.GroupRegexTurnSteps
	return s.StepWithin(&left)
}

// StepWithin is Step for searches that share a turn: it subtracts its work from left.
func (s *Search) StepWithin(left *int) bool {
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
