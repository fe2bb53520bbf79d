package bench

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"kaas/bench/driver"
	"kaas/internal/testkit/delaylink"
)

const (
	linkGuardName      = "backlog over a link of 2 ms"
	linkGuardRoundTrip = 2 * time.Millisecond
	// linkGuardBytes takes several responses of the largest size, after the window has opened.
	linkGuardBytes = 96e6
	// linkGuardLimit is wider than that of other throughputs, because the link shares the cores.
	// A connection that is treated as a near one is about three times as slow.
	linkGuardLimit = 1.25
)

// linkGuardLoads returns the guard's load on a delayed link, if text is in its name. Where there can
// be no link, it says why, and the row is not measured.
func linkGuardLoads(text string, base, now guardOptions, out io.Writer) []timedLoad {
	if !strings.Contains(linkGuardName, text) {
		return nil
	}
	rows := []*timedRow{{Name: "throughput, " + linkGuardName, Unit: "MB/s",
		Limit: linkGuardLimit, HigherIsBetter: true, Gated: true}}
	if err := withLink(0, func(*delaylink.Link) error { return nil }); errors.Is(err, delaylink.ErrUnavailable) {
		fmt.Fprintf(out, "the %s is not measured: %v\n", linkGuardName, err)
		return []timedLoad{{Name: linkGuardName, Rows: rows, Round: func() error { return nil }}}
	}
	return []timedLoad{pairedLoad(linkGuardName, rows, base, now, func(o options) (rates []float64, err error) {
		err = withLink(linkGuardRoundTrip, func(link *delaylink.Link) error {
			rate, err := readBacklogOver(link, o)
			rates = []float64{rate}
			return err
		})
		return rates, err
	})}
}

// readBacklogOver returns the MB/s of one connection that reads a new broker's backlog.
func readBacklogOver(link *delaylink.Link, o options) (rate float64, err error) {
	load := driver.CostOfAByte(1)
	load.Consumers = 0
	var s *subject
	err = link.Server.Do(func() (err error) {
		s, err = startKaas(neverFlush)(o.at(link.Server), load)
		return err
	})
	if err != nil {
		return 0, err
	}
	defer func() {
		s.Kill() // a clean stop would sync files that are about to be removed
		err = errors.Join(s.explain(err), s.close())
	}()
	err = link.Server.Do(func() error {
		_, err := s.driver.Run(linkGuardBytes)
		return err
	})
	if err != nil {
		return 0, err
	}
	s.driver.Producers, s.driver.Consumers = 0, 1
	err = link.Client.Do(func() error {
		moved, err := s.driver.Run(0)
		rate = float64(moved.Bytes) / 1e6 / moved.Took.Seconds()
		return err
	})
	return rate, err
}
