package topology

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/limits"
)

type copartitionGroup = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup

// parse reads subtopologies that are separated by "|". A word is a source topic, <repartition source,
// >repartition sink or +changelog, with an optional :count. The word "join" copartitions all inputs.
func parse(text string) *Topology {
	t := &Topology{}
	for i, part := range strings.Split(text, "|") {
		s := subtopology{SubtopologyID: strconv.Itoa(i)}
		for word := range strings.FieldsSeq(part) {
			name, count, _ := strings.Cut(word[1:], ":")
			n, _ := strconv.Atoi(count) // 0 without a count
			switch info := (kmsg.TopicInfo{Topic: name, NumPartitions: int32(n)}); {
			case word == "join":
				s.CopartitionGroups = []copartitionGroup{{SourceTopics: upTo(len(s.SourceTopics)), RepartitionSourceTopics: upTo(len(s.RepartitionSourceTopics))}}
			case word[0] == '<':
				s.RepartitionSourceTopics = append(s.RepartitionSourceTopics, info)
			case word[0] == '>':
				s.RepartitionSinkTopics = append(s.RepartitionSinkTopics, name)
			case word[0] == '+':
				s.StateChangelogTopics = append(s.StateChangelogTopics, info)
			default:
				s.SourceTopics = append(s.SourceTopics, word)
			}
		}
		t.Subtopologies = append(t.Subtopologies, s)
	}
	return t
}

func upTo(n int) (indexes []int16) {
	for i := range n {
		indexes = append(indexes, int16(i))
	}
	return indexes
}

// sized is a cluster in which topic tN has N partitions.
func sized(topic string) int32 {
	number, found := strings.CutPrefix(topic, "t")
	if n, err := strconv.ParseUint(number, 10, 31); err == nil && found {
		return int32(n)
	}
	return 0
}

func outcome(c *Configured, err *Error) string {
	if err != nil {
		return kerr.TypedErrorForCode(err.Code).Message + ": " + err.Message
	}
	var words []string
	for _, s := range c.Subtopologies {
		words = append(words, fmt.Sprint(s.Tasks))
	}
	for _, topic := range c.Missing {
		words = append(words, fmt.Sprint(topic.Topic, ":", topic.NumPartitions))
	}
	if c.Status == nil {
		return strings.Join(append(words, "ready"), " ")
	}
	return strings.Join(append(words, fmt.Sprint("status ", c.Status.StatusCode, " ", c.Status.StatusDetail)), " ")
}

func TestConfigure(t *testing.T) {
	const invalid = "STREAMS_INVALID_TOPOLOGY: "
	for text, want := range map[string]string{
		"t2 t5":                         "5 ready",
		"t3 >r | <r +c":                 "3 3 c:3 r:3 status 3 Internal topics are missing: c, r",
		"<s +c | <r >s | t3 >r":         "3 3 3 c:3 r:3 s:3 status 3",
		"t3 >r | <r:7 +c":               "3 7 c:7 r:7 status 3",
		"t3 >r | t5 >r | <r":            "3 5 3 r:3 status 3",
		"t3 >r | t5 <r join +c":         "3 5 c:5 r:5 status 3",
		"t3 >r | t5 >s | <r <s join":    "3 5 5 r:5 s:5 status 3",
		"t3 >r | t5 >s | <r:2 <s join":  "3 5 2 r:2 s:2 status 3",
		"t3 >t03 | <t03 +t003":          "3 3 ready",
		"e d | c b t1 a":                "status 1 Source topics are missing: a, b, c and 2 more.",
		"a | <r >r":                     "status 1",
		"t2 t3 join":                    "status 2 Copartitioned topics need the same number of partitions, but t2 has 2 and t3 has 3.",
		"t3 >r | t5 <r:4 join":          "status 2 Repartition topic r is set to 4 partitions",
		"t3 >r >s | <r:2 <s:4 join":     "status 2 Copartitioned topics",
		"t3 +t4":                        "status 2 Internal topic t4 has 4 partitions, but the topology needs 3.",
		"t3 >t4 | <t4":                  "status 2 Internal topic t4",
		"t1 <r":                         invalid + "The partition count of repartition topic r",
		"<r >s | <s >r":                 invalid + "The partition count of repartition topic s",
		"t1 | +c":                       invalid + `Subtopology "1" reads no topic.`,
		"t1 +c:1":                       invalid + "Changelog topic c",
		"t1 +c +c":                      invalid + `Subtopology "0" has internal topic c twice.`,
		"t1 >r | <r:-1":                 invalid + "Internal topic r asks for -1",
		"t1 >r | <r:2147483647 | t1 +c": invalid + "The topology has 2147483649 tasks",
	} {
		if got := outcome(Configure(parse(text), sized)); !strings.HasPrefix(got, want) {
			t.Errorf("%s:\n got %s\nwant %s", text, got, want)
		}
	}
}

func TestValidate(t *testing.T) {
	for want, change := range map[string]func(*Topology, *subtopology){
		"INVALID_REQUEST: A streams group cannot subscribe": func(_ *Topology, s *subtopology) { s.SourceTopicRegex = []string{".*"} },
		"epoch is -1":           func(t *Topology, _ *subtopology) { t.Epoch = -1 },
		`subtopology "0" twice`: func(_ *Topology, s *subtopology) { s.SubtopologyID = "0" },
		"an index beyond":       func(_ *Topology, s *subtopology) { s.CopartitionGroups[0].SourceTopics = []int16{0} },
		"has an index":          func(_ *Topology, s *subtopology) { s.CopartitionGroups[0].RepartitionSourceTopics = []int16{-1} },
		`config "" twice`:       func(_ *Topology, s *subtopology) { s.StateChangelogTopics[0].Configs = make([]kmsg.TopicInfoConfig, 2) },
		"2001 subtopologies":    func(t *Topology, _ *subtopology) { t.Subtopologies = make([]subtopology, maxSubtopologies+1) },
		"copartition entries": func(_ *Topology, s *subtopology) {
			s.CopartitionGroups = make([]copartitionGroup, limits.TopologyEntries)
		},
	} {
		topology := parse("t1 >r | <r +c join")
		change(topology, &topology.Subtopologies[1])
		if got := outcome(Configure(topology, sized)); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// TestLongestChain has the order that takes the most passes.
func TestLongestChain(t *testing.T) {
	var parts []string
	for i := range maxSubtopologies - 1 {
		parts = append(parts, fmt.Sprintf("<r%d >r%d join +c%d", i+1, i, i))
	}
	lookups := 0
	c, err := Configure(parse(strings.Join(parts, "|")+fmt.Sprint("| t3 >r", len(parts))), func(topic string) int32 { lookups++; return sized(topic) })
	if err != nil || len(c.Missing) != 2*len(parts) || c.Subtopology("0").Tasks != 3 || c.Subtopology("nope") != nil {
		t.Fatalf("%.200s", outcome(c, err))
	}
	if lookups > 10*maxSubtopologies {
		t.Errorf("%d lookups of topics", lookups)
	}
}

// randomTopology is a graph without cycles, as the Streams library builds them.
func randomTopology(r *rand.Rand) *Topology {
	parts := make([]string, 1+r.IntN(5))
	for i := range parts {
		if i == 0 || r.IntN(2) == 0 {
			parts[i] += fmt.Sprint(" t", 1+r.IntN(3))
		}
		for n := 0; i > 0 && (parts[i] == "" || r.IntN(3) == 0); n++ {
			name := fmt.Sprint("r", i, "-", n)
			parts[r.IntN(i)] += " >" + name
			parts[i] += fmt.Sprint(" <", name, ":", max(0, r.IntN(12)-8))
		}
		parts[i] += []string{"", " join", fmt.Sprint(" +c", i), fmt.Sprint(" join +c", i)}[r.IntN(4)]
	}
	r.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	return parse(strings.Join(parts, "|"))
}

func TestCreatingWhatIsMissingMakesReady(t *testing.T) {
	ready := 0
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		topology, created := randomTopology(r), map[string]int32{}
		required := Required(topology)
		partitions := func(topic string) int32 {
			if !slices.Contains(required, topic) {
				t.Fatalf("seed %d: the result depends on %s, which is not in %v", seed, topic, required)
			}
			return max(sized(topic), created[topic])
		}
		first, err := Configure(topology, partitions)
		if err != nil {
			t.Fatalf("seed %d: %s", seed, err.Message)
		}
		if first.Status != nil && first.Status.StatusCode == IncorrectlyPartitionedTopics {
			continue
		}
		slices.Reverse(topology.Subtopologies)
		for _, i := range r.Perm(len(first.Missing)) { // the creation may be interrupted anywhere
			created[first.Missing[i].Topic] = first.Missing[i].NumPartitions
			c, err := Configure(topology, partitions)
			if err != nil || !reflect.DeepEqual(c.Subtopologies, first.Subtopologies) || len(c.Missing) != len(first.Missing)-len(created) || (c.Status == nil) != (len(c.Missing) == 0) {
				t.Fatalf("seed %d: %s, and with %v: %s", seed, outcome(first, nil), created, outcome(c, err))
			}
		}
		for _, s := range topology.Subtopologies {
			tasks := first.Subtopology(s.SubtopologyID).Tasks
			for _, name := range inputs(&s) {
				if n := partitions(name); n > tasks || n < tasks && len(s.CopartitionGroups) > 0 {
					t.Fatalf("seed %d: %s has %d partitions for %d tasks", seed, name, n, tasks)
				}
			}
			for _, topic := range s.StateChangelogTopics {
				if n := partitions(topic.Topic); n != tasks {
					t.Fatalf("seed %d: %s has %d partitions for %d tasks", seed, topic.Topic, n, tasks)
				}
			}
		}
		ready++
	}
	if ready < 1000 {
		t.Errorf("only %d topologies became ready", ready)
	}
}

func FuzzConfigure(f *testing.F) {
	f.Add("t3 >r | t5 <r join +c")
	f.Add("<r:2 >r +r join | t1 <t1 join")
	f.Fuzz(func(t *testing.T, text string) {
		c, err := Configure(parse(text), sized)
		if err != nil {
			return
		}
		for _, s := range c.Subtopologies {
			if s.Tasks < 1 || slices.ContainsFunc(c.Missing, func(topic kmsg.TopicInfo) bool { return topic.NumPartitions < 1 }) {
				t.Fatal(outcome(c, nil))
			}
		}
	})
}
