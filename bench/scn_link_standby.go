package bench

import (
	"errors"
	"fmt"
	"io"
	"time"

	"kaas/bench/driver"
	"kaas/bench/goals"
	"kaas/bench/rig"
	"kaas/internal/testkit/delaylink"
)

const standbyRoundTrip = 30 * time.Millisecond

// distantStandby copies a backlog from a kaas at the other end of a link. The second source lets the
// kernel size its buffers.
func distantStandby(o options, out io.Writer) (figures []figure, err error) {
	scenario := fmt.Sprintf("%s, %d ms", goals.LinkStandby, standbyRoundTrip.Milliseconds())
	err = withLink(standbyRoundTrip, func(link *delaylink.Link) (err error) {
		names := [2]string{"kaas", goals.TunedKaasSide}
		var sources []*subject
		defer func() { err = errors.Join(err, closeAll(sources)) }()
		for i, settings := range [2][]string{nil, tunedSockets} {
			source, err := startStandbySource(o, link.Server, settings)
			if err != nil {
				return naming(names[i], err)
			}
			sources = append(sources, source)
		}
		var rates [2][]float64
		err = turns(o.Rounds, len(sources), func(i int) error {
			rate, err := catchUpWith(o, link.Client, sources[i])
			if err != nil {
				return naming(names[i], err)
			}
			rates[i] = append(rates[i], rate)
			fmt.Fprintf(out, "%-44s %-10s %.0f MB/s\n", scenario, names[i], rate)
			return nil
		})
		if err == nil {
			figures = mirrorRows(scenario, goals.TunedKaasSide, goals.Throughput, "MB/s", rates)
		}
		return err
	})
	if errors.Is(err, delaylink.ErrUnavailable) {
		return []figure{notMeasured(scenario, "kaas", goals.Throughput, "MB/s", err.Error())}, nil
	}
	return figures, err
}

// startStandbySource starts a broker with a backlog.
func startStandbySource(o options, end *delaylink.End, settings []string) (source *subject, err error) {
	load := linkBacklog
	load.Topic = mirrorTopic
	err = end.Do(func() (err error) {
		source, err = startKaas(neverFlush, settings...)(o.at(end).inOneGiB(), load)
		if err != nil {
			return err
		}
		_, err = source.driver.Run(o.Bytes)
		if err := errors.Join(err, rig.SyncVolume(source.dir)); err != nil {
			return errors.Join(source.explain(err), source.close())
		}
		return nil
	})
	return source, err
}

// catchUpWith starts a mirror, and returns the MB/s of its values from the first record to the last.
func catchUpWith(o options, end *delaylink.End, source *subject) (rate float64, err error) {
	settings, err := mirrorSettings(source.dir, source.address)
	if err := errors.Join(err, o.memory.Warm(o.Bytes)); err != nil {
		return 0, err
	}
	await := func(broker *subject, records int64) (int64, error) {
		return driver.AwaitRecords(broker.address, mirrorTopic, linkBacklog.Partitions, records, 5*time.Millisecond)
	}
	err = end.Do(func() (err error) {
		all, err := await(source, 1)
		if err != nil {
			return err
		}
		mirror, err := startBroker(o.at(end).inOneGiB(), linkBacklog, settings...)
		if err != nil {
			return err
		}
		defer func() {
			err = mirror.explain(err)
			mirror.Kill() // a clean stop would only take time
			err = errors.Join(err, mirror.close())
		}()
		first, err := await(mirror, 1)
		if err != nil {
			return err
		}
		began := time.Now()
		_, err = await(mirror, all)
		rate = float64(all-first) * float64(linkBacklog.ValueBytes) / 1e6 / time.Since(began).Seconds()
		return err
	})
	return rate, err
}
