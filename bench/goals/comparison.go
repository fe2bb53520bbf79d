package goals

import (
	"fmt"
	"strconv"
	"strings"
)

// comparison is one figure of kaas and of Kafka.
//
// Everything that it says is computed from the medians and ranges as the pages print them, so a
// reader can check each factor with the cells beside it. The results also have ratios of paired
// runs. Their median can differ from the ratio of the medians, so the pages do not show them.
type comparison struct{ kaas, kafka Figure }

// outcome says which broker is better.
type outcome int

const (
	undecided outcome = iota
	kaasIsBetter
	kafkaIsBetter
)

// leastFactor is the least that is not printed as 1.0.
const leastFactor = 1.05

// printed is the value that a reader sees.
func printed(v float64) float64 {
	parsed, err := strconv.ParseFloat(strings.ReplaceAll(rounded(v), ",", ""), 64)
	if err != nil {
		panic(err) // rounded prints only numbers
	}
	return parsed
}

// advantage is the factor by which kaas is better than Kafka. Below 1, it is worse.
// More is better for a rate, and less for everything else.
func (c comparison) advantage() float64 {
	if c.overload() != "" {
		return 1
	}
	ratio := printed(c.kaas.Median) / printed(c.kafka.Median)
	if strings.HasSuffix(c.kaas.Unit, "/s") {
		return ratio
	}
	return 1 / ratio
}

// factor is the larger median divided by the smaller.
func (c comparison) factor() float64 { return max(c.advantage(), 1/c.advantage()) }

func (c comparison) factorText() string { return fmt.Sprintf("%.1f×", c.factor()) }

// overload names the sides that did not keep up. Their latency grows with the length of the run,
// so a factor would mean nothing.
func (c comparison) overload() string {
	switch {
	case c.kaas.overloaded() && c.kafka.overloaded():
		return "both are overloaded"
	case c.kaas.overloaded():
		return "kaas is overloaded"
	case c.kafka.overloaded():
		return "Kafka is overloaded"
	}
	return ""
}

// outcome names a broker only if each of its runs was better than each run of the other.
func (c comparison) outcome() outcome {
	overlap := printed(c.kaas.Low) <= printed(c.kafka.High) && printed(c.kafka.Low) <= printed(c.kaas.High)
	switch {
	case c.kaas.overloaded() && c.kafka.overloaded():
		return undecided
	case c.kaas.overloaded():
		return kafkaIsBetter
	case c.kafka.overloaded():
		return kaasIsBetter
	case overlap || c.factor() < leastFactor:
		return undecided
	case c.advantage() > 1:
		return kaasIsBetter
	}
	return kafkaIsBetter
}

const withinSpread = "within the spread"

// verdict is the cell that names the better broker.
func (c comparison) verdict() string {
	name := map[outcome]string{kaasIsBetter: "kaas", kafkaIsBetter: "**Kafka**"}[c.outcome()]
	switch {
	case name == "" && c.overload() != "":
		return "neither"
	case name == "":
		return withinSpread
	case c.overload() != "":
		return name
	}
	return name + ", " + c.factorText()
}
