package goals

import (
	"fmt"
	"strings"
)

// conclusion is the README's text. Every statement about a figure is generated, so a new
// measurement cannot contradict it.
func conclusion(rows []measuredRow) string {
	var costs []string
	for _, r := range rows {
		if c := (comparison{r.value, r.rivals[UnsyncedSide]}); c.outcome() == kafkaIsBetter && r.Cost != "" {
			costs = append(costs, fmt.Sprintf(r.Cost, c.factor()))
		}
	}
	return "kaas syncs before it acknowledges, and Apache Kafka 4.4 as shipped relies on replicas instead.\n" +
		"`flush.messages` gives each the other's guarantee.\n\n" +
		"- **When both sync, " + judgement(rows, syncedKafka) +
		"- **When neither syncs, " + judgement(rows, unsyncedKafka) +
		"- **Durability costs** kaas " + enumerate(costs, "nothing beyond the spread") + ". " +
		"With both brokers' defaults, Kafka has " + enumerate(won(rows, shippedKafka, kafkaIsBetter), noAdvantage) +
		", and kaas has " + enumerate(won(rows, shippedKafka, kaasIsBetter), noAdvantage) + ".\n"
}

const noAdvantage = "no clear advantage"

// judgement names the broker that is better in more than half of the rows, and all that each wins.
func judgement(rows []measuredRow, rival Rival) string {
	ours, theirs := won(rows, rival, kaasIsBetter), won(rows, rival, kafkaIsBetter)
	leader := "neither is clearly ahead"
	switch {
	case 2*len(ours) > len(rows):
		leader = "kaas is ahead"
	case 2*len(theirs) > len(rows):
		leader = "Kafka is ahead"
	}
	return fmt.Sprintf("%s.** kaas has %s. Kafka has %s.\n",
		leader, enumerate(ours, noAdvantage), enumerate(theirs, noAdvantage))
}

func won(rows []measuredRow, rival Rival, wins outcome) (claims []string) {
	for _, r := range rows {
		if r.against(rival).outcome() == wins {
			claims = append(claims, r.Claim)
		}
	}
	return claims
}

// enumerate writes "a, b and c", or none.
func enumerate(words []string, none string) string {
	last := len(words) - 1
	if last < 0 {
		return none
	}
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}
