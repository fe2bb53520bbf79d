package goals

import (
	"strings"
)

// conclusion is the README's paragraph. Every statement about a figure is generated, so a new
// measurement cannot contradict it.
func (s sustainedRows) conclusion() string {
	return "kaas syncs before it acknowledges. Apache Kafka 4.4 does so only with `flush.messages=1`.\n" +
		"**With that same guarantee, " + s.leader(syncedKafka) + ".**\n" +
		s.advantages("kaas", kaasIsBetter, syncedKafka) +
		s.advantages("Kafka", kafkaIsBetter, syncedKafka) +
		"Without that setting, Kafka relies on replicas, and one broker alone can lose acknowledged records in a power failure.\n" +
		"**Against Kafka as shipped, " + s.leader(shippedKafka) + ".**\n" +
		s.advantages("kaas", kaasIsBetter, shippedKafka) +
		s.advantages("Kafka", kafkaIsBetter, shippedKafka)
}

// leader names the broker that is better in more than half of the claims.
func (s sustainedRows) leader(rival Rival) string {
	count, claims := map[outcome]int{}, 0
	for _, rows := range [][]measuredRow{s.cloud, s.local} {
		for _, r := range rows {
			if r.Claim != "" {
				count[r.against(rival).outcome()]++
				claims++
			}
		}
	}
	switch {
	case 2*count[kaasIsBetter] > claims:
		return "kaas is ahead"
	case 2*count[kafkaIsBetter] > claims:
		return "Kafka is ahead"
	}
	return "neither is clearly ahead"
}

// advantages says all that a broker wins. It names the disk if the broker wins on only one.
func (s sustainedRows) advantages(broker string, wins outcome, rival Rival) string {
	var both, cloud, local []string
	for i, r := range s.cloud {
		onCloud := r.against(rival).outcome() == wins
		onLocal := s.local[i].against(rival).outcome() == wins
		switch {
		case r.Claim == "":
		case onCloud && onLocal:
			both = append(both, r.Claim)
		case onCloud:
			cloud = append(cloud, r.Claim)
		case onLocal:
			local = append(local, r.Claim)
		}
	}
	var oneDisk []string
	if len(cloud) > 0 {
		oneDisk = append(oneDisk, enumerate(cloud)+" on a cloud disk")
	}
	if len(local) > 0 {
		oneDisk = append(oneDisk, enumerate(local)+" on a local disk")
	}
	switch rest := strings.Join(oneDisk, ", and "); {
	case len(both) == 0 && rest == "":
		return broker + " is clearly better in none of these figures.\n"
	case len(both) == 0:
		return broker + " has " + rest + ".\n"
	case rest == "":
		return broker + " has " + enumerate(both) + ".\n"
	default:
		return broker + " has " + enumerate(both) + ", and also " + rest + ".\n"
	}
}

// enumerate writes "a, b and c".
func enumerate(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}
