package bench

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"kaas/bench/goals"
)

// pageGroup measures all that the README and the benchmark pages show. Its parts are page-1, page-2
// and so on.
const pageGroup = "page"

func isPageGroup(word string) bool {
	return word == pageGroup || strings.HasPrefix(word, pageGroup+"-")
}

// pageScenarios resolves the group or one of its parts.
func pageScenarios(word string) (chosen []scenario, err error) {
	names := slices.Concat(goals.PageParts...)
	if word != pageGroup {
		part, err := strconv.Atoi(strings.TrimPrefix(word, pageGroup+"-"))
		if err != nil || part < 1 || part > len(goals.PageParts) {
			return nil, fmt.Errorf("--rows %s: the parts are page-1 to page-%d", word, len(goals.PageParts))
		}
		names = goals.PageParts[part-1]
	}
	for _, name := range names {
		named, err := scenariosNamed(name)
		if err != nil {
			return nil, err
		}
		for _, s := range named {
			chosen = append(chosen, s.withRounds(goals.PageRounds[name]))
		}
	}
	return chosen, nil
}

// withRounds returns a scenario that runs at least so many rounds, whatever --rounds says.
func (s scenario) withRounds(least int) scenario {
	run := s.run
	s.seconds = int(s.usually(least).Seconds())
	s.run = func(o options, out io.Writer) ([]figure, error) {
		o.Rounds = max(o.Rounds, least)
		return run(o, out)
	}
	return s
}

// defaultLoadRuns is the default of --load-runs for the value of --rows.
func defaultLoadRuns(rows string) int {
	if slices.ContainsFunc(wordsOfRows(rows), isPageGroup) {
		return goals.PageRuns
	}
	return 1
}
