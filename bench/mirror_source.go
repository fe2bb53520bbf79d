package bench

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"kaas/bench/driver"
)

const mirrorTopic = "mirrored"

// mirrorSource is an Apache Kafka with the one topic that a scenario of mirroring copies.
type mirrorSource struct {
	*contender
	o        options
	contents driver.Contents // as of the last call of readContents
}

// fromKafka runs a scenario on a source of its own, which has an empty topic for the load.
func fromKafka(l driver.Load, run func(*mirrorSource, io.Writer) ([]figure, error)) func(options, io.Writer) ([]figure, error) {
	return func(o options, out io.Writer) (_ []figure, err error) {
		if err := fetchKafka(o.ctx, o.Headline.Launcher); err != nil {
			return nil, err
		}
		kafka, err := startRival(compareOptions{options: o, Rival: kafkaRival, Launcher: o.Headline.Launcher})
		if err != nil {
			return nil, err
		}
		o.Children.add(kafka.process)
		defer func() { err = errors.Join(err, kafka.close()) }()
		if err := enter(contest{defaults: true, load: l}, mirrorTopic, kafka); err != nil {
			return nil, err
		}
		return run(&mirrorSource{contender: kafka, o: o}, out)
	}
}

func (s *mirrorSource) readContents() (err error) {
	s.contents, err = driver.ReadContents(s.o.ctx, s.address, mirrorTopic, s.driver.Partitions)
	return naming(s.name, err)
}

// prepare lets earlier work end before a run that writes so many bytes.
func (s *mirrorSource) prepare(bytes int64) error {
	return errors.Join(settle([2]*contender{s.contender}), s.o.memory.Warm(bytes+256<<20))
}

// withBroker runs use on a new kaas with its defaults, and removes that afterwards.
func (s *mirrorSource) withBroker(use func(*subject) error, settings ...string) error {
	broker, err := startBroker(s.o, s.driver.Load, settings...)
	if err != nil {
		return err
	}
	err = broker.explain(use(broker))
	// Its data is not needed, so a clean stop would only take time.
	broker.Kill()
	return errors.Join(err, broker.close())
}

// withMirror runs use on a new kaas that mirrors the topic. Then it checks the copy.
func (s *mirrorSource) withMirror(use func(*subject) error) error {
	settings, err := mirrorSettings(s.dir, s.address)
	if err != nil {
		return err
	}
	return s.withBroker(func(mirror *subject) error {
		if err := use(mirror); err != nil {
			return err
		}
		return s.contents.CheckCopy(s.o.ctx, mirror.address, mirrorTopic)
	}, settings...)
}

// mirrorSettings make a broker mirror the topic. Its client file is written into dir.
func mirrorSettings(dir, sourceAddress string) ([]string, error) {
	clientFile := filepath.Join(dir, "client.properties")
	err := os.WriteFile(clientFile, fmt.Appendf(nil, "bootstrap.servers=%s\n", sourceAddress), 0o600)
	return []string{"mirror.source.config=" + clientFile, "mirror.topics=" + mirrorTopic}, err
}

// awaitCopy returns when a consumer of the mirror can see so many records.
func (s *mirrorSource) awaitCopy(mirror *subject, records int64) error {
	const pause = 5 * time.Millisecond
	_, err := driver.AwaitRecords(mirror.address, mirrorTopic, s.driver.Partitions, records, pause)
	return err
}
