package bench

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"kaas/bench/rig"
)

// listTopics times `kaas topics list` and `kafka-topics --list` from exec to exit, on the same broker.
func listTopics(o options, out io.Writer) (figures []figure, err error) {
	const scenario, tool, topics = "cli", "e2e/kafka/tool", 100
	if _, err := os.Stat(tool); err != nil {
		return nil, fmt.Errorf("run this scenario in the repository's root: %w", err)
	}
	s, err := startBroker(o, rig.Load{Partitions: 1, BatchBytes: 100, ValueBytes: 10})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(s.explain(err), s.close()) }()
	c, err := rig.Dial(s.address)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(rig.CreateTopics(c, "listed", 0, topics), c.Close()); err != nil {
		return nil, err
	}
	commands := [][]string{{o.Broker, "topics", "list", "--bootstrap", s.address}, {tool, "kafka-topics", "--list", "--bootstrap-server", s.address}}
	var took [2][]float64
	measure := func(side int) error {
		began := time.Now()
		output, err := exec.CommandContext(o.ctx, commands[side][0], commands[side][1:]...).CombinedOutput()
		took[side] = append(took[side], milliseconds(time.Since(began)))
		if listed := bytes.Count(output, []byte("listed")); err != nil || listed != topics {
			return errors.Join(fmt.Errorf("%v listed %d of %d topics: %.200s", commands[side], listed, topics, output), err)
		}
		return nil
	}
	if err := errors.Join(measure(0), measure(1)); err != nil { // fetches Kafka's jars and warms the page cache
		return nil, err
	}
	took = [2][]float64{}
	if err := turns(o.Rounds, len(commands), measure); err != nil {
		return nil, err
	}
	fmt.Fprintf(out, "%-24s kaas topics list %.0f ms, kafka-topics --list %.0f ms\n", scenario, median(took[0]), median(took[1]))
	return []figure{
		newFigure(scenario, "kaas", "kaas topics list", "ms", "100 topics", took[0]),
		newFigure(scenario, "kafka-topics", "kafka-topics --list", "ms", "100 topics", took[1]),
		newFigure(scenario, "kaas", "topics list against kafka-topics --list", "1", "", ratios(took[0], took[1])),
	}, nil
}
