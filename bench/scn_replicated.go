package bench

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"kaas/bench/driver"
	"kaas/bench/goals"
)

const replicatedScenario = "three-brokers"

// threeBrokers compares the usual deployments: three kaas brokers on one volume, and three Kafka brokers with
// three replicas. Without Kafka or an API server it measures nothing, and the rest of the headline still counts.
func threeBrokers(o options, out io.Writer) ([]figure, error) {
	missing := checkKubernetesPrograms(os.Getenv("KUBERNETES_BIN"))
	if o.Headline.Rival == noRival {
		missing = errors.New("--rival none")
	} else if o.headline != nil && o.headline.absent != "" {
		missing = errors.New("no Kafka has started")
	}
	if missing != nil {
		fmt.Fprintf(out, "%s is not measured: %v\n", replicatedScenario, missing)
		return []figure{notMeasured(replicatedScenario, "kaas", goals.Throughput, "MB/s", missing.Error())}, nil
	}
	if err := fetchKafka(o.ctx, o.Headline.Launcher); err != nil {
		return nil, err
	}
	return onKubernetes(func(o options, k *controlPlane, out io.Writer) (figures []figure, err error) {
		err = withBrokers(o, k, func(s *brokerSet) error {
			return withKafkaCluster(o, clusterSize, []string{"min.insync.replicas=2"}, func(kafka *fleet, router *driver.Router) error {
				figures, err = compareClusters(o, [2]*fleet{s.fleet(), kafka}, [2]*driver.Router{s.Router, router}, out)
				return err
			})
		})
		return figures, err
	})(o, out)
}

func compareClusters(o options, sides [2]*fleet, routers [2]*driver.Router, out io.Writer) ([]figure, error) {
	load := fleetLoad(1)
	warmUp, err := sides[1].warmKafka(replicatedScenario, load, o.Bytes/2, o.Headline.WarmUp+o.Headline.RowWarmUp)
	if err != nil {
		return nil, err
	}
	var next [2]func() (bout, error)
	for i, side := range sides {
		if err := errors.Join(side.createTopics(load), routers[i].CreateTopic(steadyScenario, steadyPartitions)); err != nil {
			return nil, err
		}
		next[i] = timeBounded(func(bytes int64) (bout, error) {
			return untilOnDisk(o.DataParent, func() (bout, error) { return side.run(bytes) })
		}, o.Bytes, 2*o.Headline.RunTime)
	}
	var bouts [2][]bout
	if err := turns(o.Rounds, len(sides), func(i int) error {
		unix.Sync()
		if err := o.memory.Warm(clusterSize*o.Bytes + 256<<20); err != nil {
			return err
		}
		b, err := next[i]()
		if bouts[i] = append(bouts[i], b); err == nil {
			sayBout(out, replicatedScenario, sides[i].name, b)
		}
		return err
	}); err != nil {
		return nil, err
	}
	runSteady := func(i int) (bout, float64, error) {
		unix.Sync()
		b, p99, err := steadyBout(o, sides[i].addresses[0], steadyScenario, sides[i].processes...)
		return b, p99, naming(sides[i].name, err)
	}
	for _, i := range []int{0, 1, 1, 1, 1, 1, 1} { // small requests take other paths through Kafka's code
		if _, _, err := runSteady(i); err != nil {
			return nil, err
		}
	}
	if err := prepareSteady(o); err != nil {
		return nil, err
	}
	var runs [2]steadyRuns
	if err := turns(o.Rounds, len(sides), func(i int) error {
		b, p99, err := runSteady(i)
		if runs[i].add(b, p99); err == nil {
			runs[i].sayLast(out, replicatedScenario, sides[i].name)
		}
		return err
	}); err != nil {
		return nil, err
	}
	if warmUp.Note = cmp.Or(warmUp.Note, coldNote(kafkaRival)); compilersSettled(bouts[1]) && compilersSettled(runs[1].bouts) {
		warmUp.Note = ""
	}
	return append(slices.Concat(
		quantity{goals.Throughput, "MB/s", known(bouts[0], bout.rate), known(bouts[1], bout.rate), nil}.rows(replicatedScenario, ""),
		quantity{goals.CPUPerGB, "s/GB", known(bouts[0], bout.cpuPerGB), known(bouts[1], bout.cpuPerGB), nil}.rows(replicatedScenario, ""),
		steadyRows(replicatedScenario, runs, nil)), warmUp), nil
}
