package goals

import "slices"

// TargetsWithoutScenario describes the targets whose rows belong to none of the scenarios.
func TargetsWithoutScenario(scenarios []string) (words []string) {
	for _, t := range targets {
		if !slices.ContainsFunc(scenarios, t.scenario.MatchString) {
			words = append(words, t.words)
		}
	}
	return words
}
