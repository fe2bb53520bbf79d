package bench

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"time"

	"kaas/bench/goals"
	"kaas/bench/rig"
	"kaas/internal/loopback"
	"kaas/internal/testkit/delaylink"
)

// linkForwarders is how many goroutines carry a link's packets. They must not wait for a P.
const linkForwarders = 2

// withLink runs something while a link exists.
func withLink(roundTrip time.Duration, run func(*delaylink.Link) error) (err error) {
	link, err := delaylink.New(roundTrip)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, link.Close()) }()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + linkForwarders))
	return run(link)
}

// at returns options that start brokers at one end of a link. Starting them, and all else that
// connects to them, must run in Do of an end. From their own end there is no delay.
func (o options) at(end *delaylink.End) options {
	o.Prefix = slices.Concat(end.Prefix(), o.Prefix)
	o.host = end.Addr.String()
	return o
}

// inOneGiB returns options that give kaas a memory limit of 1 GiB.
func (o options) inOneGiB() options {
	o.Prefix = slices.Concat(o.Prefix, []string{"env", "GOMEMLIMIT=768MiB"})
	return o
}

// brokerAddress returns a free address for a broker's listener.
func (o options) brokerAddress() (string, error) {
	if o.host == "" {
		return rig.FreeAddress()
	}
	return loopback.FreeAddress(o.host)
}

// tunedSockets let the kernel size both buffers. Kafka needs that on a path with a delay.
var tunedSockets = []string{"socket.send.buffer.bytes=-1", "socket.receive.buffer.bytes=-1"}

// linkSides are brokers at the server's end of a link: kaas with its defaults, and tuned Kafka
// unless it is absent. Both have 1 GiB, and also serve TLS.
type linkSides struct {
	*headline
	link *delaylink.Link
}

// acrossLink makes a scenario that compares the sides.
func acrossLink(run func(linkSides, options, io.Writer) ([]figure, error)) func(options, io.Writer) ([]figure, error) {
	return func(o options, out io.Writer) (figures []figure, err error) {
		err = withLink(0, func(link *delaylink.Link) error {
			there := o.at(link.Server).inOneGiB()
			there.kafkaSettings = tunedSockets
			err := link.Server.Do(func() (err error) {
				o.headline, err = startHeadline(o.ctx, there, out)
				return err
			})
			if err != nil {
				return err
			}
			figures, err = onHeadline(func(h *headline, o options, out io.Writer) ([]figure, error) {
				return run(linkSides{h, link}, o, out)
			})(o, out)
			return errors.Join(err, o.headline.close())
		})
		if errors.Is(err, delaylink.ErrUnavailable) {
			fmt.Fprintf(out, "%s is not measured: %v\n", o.scenario, err)
			return []figure{notMeasured(o.scenario, "kaas", "all figures", "", err.Error())}, nil
		}
		return figures, err
	}
}

// compare sets the round trip, and lets the sides take turns at a load that returns its MB/s.
func (s linkSides) compare(o options, out io.Writer, label string, roundTrip time.Duration,
	load func(*contender) (float64, error),
) ([]figure, error) {
	if err := s.link.SetRoundTrip(roundTrip); err != nil {
		return nil, err
	}
	scenario := fmt.Sprintf("%s, %s, %d ms", o.scenario, label, roundTrip.Milliseconds())
	var rates [2][]float64
	err := turns(o.Rounds, len(present(s.sides)), func(i int) error {
		rate, err := load(s.sides[i])
		if err != nil {
			return naming(s.sides[i].name, err)
		}
		rates[i] = append(rates[i], rate)
		fmt.Fprintf(out, "%-44s %-6s %.0f MB/s\n", scenario, s.sides[i].name, rate)
		return nil
	})
	if err != nil {
		return nil, err
	}
	rows := []figure{newFigure(scenario, "kaas", goals.Throughput, "MB/s", "", rates[0])}
	ratio := goals.RatioTo(goals.Throughput, goals.TunedKafkaSide)
	if s.sides[1] == nil {
		return append(rows, notMeasured(scenario, "kaas", ratio, "1", goals.FirstLine(s.absent))), nil
	}
	return append(rows,
		newFigure(scenario, goals.TunedKafkaSide, goals.Throughput, "MB/s", "", rates[1]),
		newFigure(scenario, "kaas", ratio, "1", "", ratios(rates[0], rates[1]))), nil
}
