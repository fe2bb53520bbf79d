package bench

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/bench/driver"
	"kaas/bench/rig"
	"kaas/internal/testkit/s3env"
)

const (
	tieredTopic                    = "tiered"
	tieredSegmentBytes, blockBytes = 64 << 20, 8 << 20
)

// startTiered returns a broker whose topic has so many bytes, all of them only in the bucket.
func startTiered(o options, prefix string, bytes int64, settings ...string) (*subject, error) {
	l := driver.CostOfAByte(1)
	l.Topic, l.Partitions, l.Producers, l.Consumers = tieredTopic, 1, 1, 0
	s, err := startBroker(o, l, append(tieringSettings(prefix), settings...)...)
	if err != nil {
		return nil, err
	}
	err = s.driver.CreateTopic([][2]string{{"remote.storage.enable", "true"}, {"segment.bytes", fmt.Sprint(tieredSegmentBytes)}, {"local.retention.ms", "-1"}})
	if err == nil {
		_, err = s.driver.Run(bytes)
	}
	if err == nil {
		err = s.driver.SetConfig("local.retention.ms", "1")
	}
	if err == nil {
		err = awaitEviction(o, s.address, tieredTopic, 1)
	}
	if err != nil {
		return nil, errors.Join(s.explain(err), s.close())
	}
	s.driver.Consumers = 1
	return s, nil
}

// readFromBucket reads a topic that is four times as large as the cache.
func readFromBucket(o options, b bucket, out io.Writer) (figures []figure, err error) {
	const scenario, blocks, connections = "bucket-read", 128, 4
	s, err := startTiered(o, "read", blocks*blockBytes, fmt.Sprint("object.storage.cache.bytes=", blocks*blockBytes/4))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(s.explain(err), s.close()) }()
	if err := b.server.Put("floor", make([]byte, tieredSegmentBytes)); err != nil {
		return nil, err
	}
	b.Set(s3env.Faults{Delay: 30 * time.Millisecond})
	var floor, kaas []float64
	err = turns(o.Rounds, 2, func(side int) error {
		if side == 0 {
			rate, err := b.parallel(connections, blocks, b.getBlock)
			floor = append(floor, rate/1e6)
			return err
		}
		before := b.Counts().DownBytes
		read, err := s.driver.Reread()
		if downloaded := b.Counts().DownBytes - before; err == nil && downloaded < read.Bytes*95/100 {
			err = fmt.Errorf("only %d of %d bytes came from the bucket", downloaded, read.Bytes)
		}
		kaas = append(kaas, float64(read.Bytes)/read.Took.Seconds()/1e6)
		return err
	})
	if err != nil {
		return nil, err
	}
	const note = "1 GiB, one consumer with fetches of 1 MiB, 30 ms added to each request"
	figures = []figure{newFigure(scenario, "bucket", "GETs of 8 MiB, four at a time", "MB/s", "", floor), newFigure(scenario, "kaas", "sequential read", "MB/s", note, kaas),
		newFigure(scenario, "kaas", "sequential read, ratio to parallel ranged GETs", "1", note, ratios(kaas, floor))}
	tail, err := tailBesideBucket(o, b, s, out)
	return append(figures, tail...), err
}

func (b bucket) getBlock(i int) (*http.Request, error) {
	r, err := s3env.NewRequest(http.MethodGet, b.Endpoint, "floor", nil)
	if at := i * blockBytes % tieredSegmentBytes; err == nil {
		r.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", at, at+blockBytes-1))
	}
	return r, err
}

// tailBesideBucket has a third side without the broker's part, to show what the S3 server alone costs on shared cores.
func tailBesideBucket(o options, b bucket, s *subject, out io.Writer) ([]figure, error) {
	const scenario = "bucket-read"
	if err := driver.NewDriver(driver.Load{Topic: "tail", Partitions: 1, BatchBytes: 1100, ValueBytes: 900}, s.address).CreateTopic(nil); err != nil {
		return nil, err
	}
	sides := []struct {
		name   string
		beside func() error
		read   quantiles
	}{
		{name: "alone", beside: func() error { time.Sleep(100 * time.Millisecond); return nil }},
		{name: "beside a read from the bucket", beside: func() error { _, err := s.driver.Reread(); return err }},
		{name: "beside plain GETs", beside: func() error { _, err := b.parallel(4, 32, b.getBlock); return err }},
	}
	p := pacedTail(s.address, "tail", 5*time.Second)
	p.Follow, p.Frames = "tail", smallFrames("tail", 1, -1, 1100)
	err := turns(o.Rounds, len(sides), func(i int) (err error) {
		done := make(chan error, 1)
		go func() { _, err := p.Run(); done <- err }()
		for err == nil && len(done) == 0 {
			err = sides[i].beside()
		}
		err = errors.Join(err, <-done)
		sides[i].read.add(p.Delivered)
		sayLatency(out, scenario, "tail "+sides[i].name, p.Delivered)
		return err
	})
	if err != nil {
		return nil, err
	}
	var figures []figure
	for _, side := range sides {
		figures = append(figures, side.read.figures(scenario, "kaas", "read at the tail "+side.name+",")...)
	}
	const note = "1,000 records of 1 KB a second with acks=all; the other reader is not throttled, and the S3 server shares the broker's cores"
	return append(figures,
		newFigure(scenario, "kaas", "tail p99 beside plain GETs, ratio to alone", "1", note, ratios(sides[2].read.p99, sides[0].read.p99)),
		newFigure(scenario, "kaas", "tail p99 beside a read from the bucket, ratio to alone", "1", note, ratios(sides[1].read.p99, sides[0].read.p99))), nil
}

func restoreToServing(o options, _ bucket, out io.Writer) (figures []figure, err error) {
	const scenario = "bucket-restore"
	var subjects []*subject
	defer func() { err = errors.Join(err, closeAll(subjects)) }()
	sizes := []int64{2 * tieredSegmentBytes, 20 * tieredSegmentBytes}
	for i, bytes := range sizes {
		s, err := startTiered(o, fmt.Sprint("restore", i), bytes)
		if err != nil {
			return nil, err
		}
		subjects = append(subjects, s)
		s.Stop()
	}
	var took [2][]float64
	err = turns(2*o.Rounds, len(subjects), func(i int) error {
		s, data := subjects[i], filepath.Join(subjects[i].dir, "data")
		if err := errors.Join(os.RemoveAll(data), rig.SyncVolume(s.dir)); err != nil {
			return err
		}
		began := time.Now()
		restore := exec.CommandContext(o.ctx, o.Broker, "restore", bucketURL(fmt.Sprint("restore", i)), "--force", "--override", "log.dirs="+data)
		if output, err := restore.CombinedOutput(); err != nil {
			return fmt.Errorf("kaas restore: %w: %s", err, output)
		}
		if err := s.again(); err != nil {
			return s.explain(err)
		}
		defer s.Stop()
		err := readFirstRecord(o, s.address)
		took[i] = append(took[i], time.Since(began).Seconds())
		fmt.Fprintf(out, "%-24s %d MiB tiered: %.3f s\n", scenario, sizes[i]>>20, time.Since(began).Seconds())
		return s.explain(err)
	})
	if err != nil {
		return nil, err
	}
	const note = "kaas restore --force, the broker's start, and a client's read of offset 0 from the bucket"
	return []figure{newFigure(scenario, "kaas", "restore to serving, 128 MiB tiered", "s", note, took[0]), newFigure(scenario, "kaas", "restore to serving, 1,280 MiB tiered", "s", note, took[1]),
		newFigure(scenario, "kaas", "restore to serving, ratio with 10 times the tiered bytes", "1", note, ratios(took[1], took[0]))}, nil
}

func readFirstRecord(o options, address string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(tieredTopic))
	if err != nil {
		return err
	}
	defer client.Close()
	fetches := client.PollRecords(o.ctx, 1)
	if records := fetches.Records(); len(records) == 0 || records[0].Offset != 0 {
		return errors.Join(errors.New("the restored topic does not begin with offset 0"), fetches.Err())
	}
	return nil
}

// remoteSegmentMemory makes a segment of each record. The log directory is in memory, which only saves time.
func remoteSegmentMemory(o options, _ bucket, out io.Writer) (figures []figure, err error) {
	const scenario, partitions = "bucket-memory", 100
	o.DataParent = "/dev/shm"
	s, err := startBroker(o, driver.Load{Topic: tieredTopic, Partitions: partitions, BatchBytes: 200, ValueBytes: 100}, tieringSettings("memory")...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(s.explain(err), s.close()) }()
	if err := s.driver.CreateTopic([][2]string{{"remote.storage.enable", "true"}, {"segment.ms", "1"}, {"local.retention.ms", "1"}}); err != nil {
		return nil, err
	}
	var memory []float64
	written, firstTime := 0, time.Now().Add(-time.Hour)
	for _, segments := range []int{10_000, 100_000} {
		for ; written < segments; written += 5000 {
			if err := writeSegments(o, s.address, partitions, 5000/partitions, firstTime.Add(time.Duration(written)*time.Millisecond)); err != nil {
				return nil, err
			}
		}
		bytes, err := memoryAfterRestart(o, s, segments)
		if err != nil {
			return nil, err
		}
		memory = append(memory, bytes)
		fmt.Fprintf(out, "%-24s %d remote segments: %.1f MiB\n", scenario, segments, bytes/(1<<20))
		figures = append(figures, newFigure(scenario, "kaas", fmt.Sprintf("anonymous memory, %d remote segments", segments), "MiB", "", []float64{bytes / (1 << 20)}))
	}
	const note = "the most anonymous memory in the 15 s after a restart, with the archiver in the same process"
	return append(figures, newFigure(scenario, "kaas", "memory per remote segment, from 10,000 to 100,000", "B", note, []float64{(memory[1] - memory[0]) / 90_000})), nil
}

func writeSegments(o options, address string, partitions, each int, firstTime time.Time) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite())
	if err != nil {
		return err
	}
	defer client.Close()
	for i := range each {
		records := make([]*kgo.Record, partitions)
		for p := range records {
			records[p] = &kgo.Record{Topic: tieredTopic, Partition: int32(p), Timestamp: firstTime.Add(time.Duration(i) * 10 * time.Millisecond)}
		}
		if err := client.ProduceSync(o.ctx, records...).FirstErr(); err != nil {
			return err
		}
	}
	return awaitEviction(o, address, tieredTopic, partitions)
}

func memoryAfterRestart(o options, s *subject, segments int) (float64, error) {
	s.Stop()
	if err := s.again(); err != nil {
		return 0, err
	}
	var samples []int64
	for began := time.Now(); time.Since(began) < 15*time.Second; time.Sleep(250 * time.Millisecond) {
		_, anonymous, err := s.Memory()
		if err != nil {
			return 0, err
		}
		samples = append(samples, anonymous)
	}
	if remote, err := rig.Metric(s.httpAddress, "kaas_remote_segments"); err != nil || int(remote) != segments {
		return 0, errors.Join(fmt.Errorf("the broker has %.0f remote segments, not %d", remote, segments), err)
	}
	return float64(slices.Max(samples)), readFirstRecord(o, s.address)
}
