package bench

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"kaas/bench/driver"
	"kaas/bench/rig"
)

const networkScenario = "cluster-network"

// onNetworkVolume measures three brokers of each side on sshfs mounts with 1 ms of delay. Kafka keeps one replica and syncs it.
func onNetworkVolume(o options, k *controlPlane, out io.Writer) (figures []figure, err error) {
	o.Bytes /= 4
	err = withNetworkVolume(o, time.Millisecond, func(v *networkVolume) error {
		o.network = v
		return withBrokers(o, k, func(s *brokerSet) error {
			if o.Headline.Rival == noRival {
				figures, err = networkLoads(o, []*fleet{s.fleet()}, out)
				return err
			}
			return withKafkaCluster(o, 1, []string{"log.flush.interval.messages=1"}, func(kafka *fleet, _ *driver.Router) error {
				warmUp, err := kafka.warmKafka(networkScenario, fleetLoad(1), o.Bytes, o.Headline.WarmUp)
				if err != nil {
					return err
				}
				figures, err = networkLoads(o, []*fleet{s.fleet(), kafka}, out)
				figures = append(figures, warmUp)
				return err
			})
		})
	})
	return figures, err
}

func networkLoads(o options, sides []*fleet, out io.Writer) (figures []figure, err error) {
	l := fleetLoad(0)
	write := func(tail bool) func() (driver.Outcome, error) {
		return func() (driver.Outcome, error) {
			return inParallel(func(node int) (driver.Outcome, error) {
				loop := rig.DiskLoop{Dir: o.network.mounts[node], Files: l.Partitions, InFlightBytes: int64(l.Producers * l.InFlight * l.BatchBytes), Tail: tail}
				run, err := loop.Run(o.Bytes / clusterSize)
				return driver.Outcome{Bytes: run.Bytes}, err
			})
		}
	}
	produce := func(f *fleet) (bout, error) { return f.run(o.Bytes) }
	for _, load := range []struct {
		name      string
		consumers int
		first     int64 // bytes that are produced before the runs
		run       func(*fleet) (bout, error)
		floor     func() (driver.Outcome, error)
	}{
		{"produce", 0, o.Bytes / 4, produce, write(false)},
		{"tail", 1, o.Bytes / 4, produce, write(true)},
		{"backlog", 1, o.Bytes, o.network.rereadCold, func() (driver.Outcome, error) { return o.network.readCold(o.Bytes) }},
	} {
		for _, side := range sides {
			if err := side.createTopics(fleetLoad(load.consumers)); err != nil {
				return figures, err
			}
			if _, err := side.run(load.first); err != nil {
				return figures, err
			}
		}
		var rates [3][]float64 // floor, kaas, Kafka
		err := turns(o.Rounds, 1+len(sides), func(i int) (err error) {
			unix.Sync()
			if err := o.memory.Warm(2*o.Bytes + 256<<20); err != nil {
				return err
			}
			b, name := bout{}, plainFloor
			if i == 0 {
				b.Outcome, err = load.floor()
			} else {
				name = sides[i-1].name
				b, err = load.run(sides[i-1])
			}
			if rates[i] = append(rates[i], b.rate()); err == nil {
				sayBout(out, networkScenario+", "+load.name, name, b)
			}
			return err
		})
		if err != nil {
			return figures, err
		}
		rows := quantity{load.name, "MB/s", rates[1], rates[2], rates[0]}.rows(networkScenario, plainFloor)
		figures = append(figures, rows...)
	}
	return figures, nil
}

const plainFloor = "plain-files"

// rereadCold reads a fleet's topics after the mounts have lost their cached pages. The server keeps its own.
func (v *networkVolume) rereadCold(f *fleet) (bout, error) {
	for node, d := range f.drivers {
		ours, oursErr := filepath.Glob(filepath.Join(v.mounts[node], "*", "incarnations", "*", d.Topic+"-*"))
		kafkas, kafkasErr := filepath.Glob(filepath.Join(v.mounts[node], "kafka-*", d.Topic+"-*"))
		dirs, err := append(ours, kafkas...), errors.Join(oursErr, kafkasErr)
		if len(dirs) < d.Partitions {
			err = errors.Join(err, fmt.Errorf("%s has only %d partitions of %s", v.mounts[node], len(dirs), d.Topic))
		}
		for _, dir := range dirs {
			err = errors.Join(err, rig.Evict(dir))
		}
		if err != nil {
			return bout{}, err
		}
	}
	return f.onEach((*driver.Driver).Reread)
}

// readCold reads one new file through each mount.
func (v *networkVolume) readCold(bytes int64) (_ driver.Outcome, err error) {
	name := newTopicName("plain")
	path := filepath.Join(v.export, name)
	if err := os.WriteFile(path, make([]byte, bytes/clusterSize), 0o644); err != nil {
		return driver.Outcome{}, err
	}
	defer func() { err = errors.Join(err, os.Remove(path)) }()
	return inParallel(func(node int) (driver.Outcome, error) {
		read, err := readAllFiles(filepath.Join(v.mounts[node], name))
		return driver.Outcome{Bytes: read}, err
	})
}

func readAllFiles(dir string) (size int64, err error) {
	buffer := make([]byte, 256<<10)
	err = filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		f, err := os.Open(name)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // a temporary file of the broker
		}
		if err != nil {
			return err
		}
		for n := 0; err == nil; size += int64(n) {
			n, err = f.Read(buffer)
		}
		if err == io.EOF {
			err = nil
		}
		return errors.Join(err, f.Close())
	})
	return size, err
}
