package goals

import (
	"fmt"
	"slices"
	"strings"
)

// publishedJobs refuses a failed run and one without Kafka, so that no loss can be left out.
func publishedJobs(lines []Line) ([]jobStep, error) {
	if slices.ContainsFunc(lines, func(l Line) bool { return l.Scenario == Jobs && l.Verdict == Failed }) {
		return nil, fmt.Errorf("the newest run of %s failed; run it again", Jobs)
	}
	steps := jobSteps(lines)
	if !slices.ContainsFunc(steps, func(s jobStep) bool { return s.verdict() != "" }) {
		return nil, noResults(Jobs)
	}
	return steps, nil
}

func jobsBlock(lines []Line) (string, error) {
	steps, err := publishedJobs(lines)
	return markdown(jobCells(steps), 1, 5), err
}

// jobsConclusion is the README's sentence, which names each job that Kafka wins.
func jobsConclusion(steps []jobStep) string {
	var compared, met int
	var lost []string
	for _, s := range steps {
		if s.verdict() == "" {
			continue
		}
		compared++
		if s.verdict() == Met {
			met++
		}
		if s.time.outcome() == kafkaIsBetter {
			lost = append(lost, "- "+s.name+": "+s.time.factorText()+" Kafka's time\n")
		}
		if s.cpu.outcome() == kafkaIsBetter {
			lost = append(lost, "- "+s.name+": "+s.cpu.factorText()+" Kafka's CPU time\n")
		}
	}
	text := fmt.Sprintf("In %d of %d [everyday jobs](docs/benchmarks.md#jobs) without syncs, "+
		"kaas takes at most half of Kafka's CPU time and no more time. ", met, compared)
	if len(lost) == 0 {
		return text + "Kafka is ahead in none of them.\n"
	}
	return text + "Kafka is ahead in these:\n\n" + strings.Join(lost, "")
}
