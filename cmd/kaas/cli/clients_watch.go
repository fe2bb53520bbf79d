package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"kaas/broker/traffic"
	"kaas/internal/clock"
)

const (
	watchInterval = 2 * time.Second
	// watchTimeout bounds one refresh, so that a broker that hangs does not freeze the others' rows.
	watchTimeout = 5 * time.Second
)

// WatchClients repeats ListClients until ctx ends or the output is closed. After the first answer,
// a failure is shown and the watch goes on.
func (s *Session) WatchClients(ctx context.Context, view ClientsView) error {
	err := s.watchClients(ctx, view, watchInterval)
	if ctx.Err() != nil || errors.Is(err, errClosedPipe) {
		return nil
	}
	return err
}

func (s *Session) watchClients(ctx context.Context, view ClientsView, interval time.Duration) error {
	timeout := min(s.Timeout, watchTimeout)
	round, cancel := context.WithTimeout(ctx, timeout)
	report, err := s.firstClientReport(round, view)
	cancel()
	if err != nil {
		return err
	}
	var said []string
	for ctx.Err() == nil {
		if err := s.showClients(view, report); err != nil {
			return err
		}
		if s.JSON || !isTerminal(s.Out) {
			remarks := slices.Concat(report.Errors, report.Notices)
			s.warn(slices.DeleteFunc(slices.Clone(remarks), func(r string) bool { return slices.Contains(said, r) }))
			said = remarks
		}
		if !clock.Sleep(ctx, interval) {
			break
		}
		round, cancel = context.WithTimeout(ctx, timeout)
		report = s.clientReport(round, view)
		cancel()
	}
	return nil
}

func (s *Session) showClients(view ClientsView, report *clientReport) error {
	if s.JSON {
		return newJSONEncoder(s.Out, isTerminal(s.Out)).Encode(report)
	}
	width, height := terminalSize(s.Out)
	frame, err := view.frame(report, width, height)
	if err != nil {
		return err
	}
	if height == 0 {
		_, err = io.WriteString(s.Out, frame+"\n")
		return err
	}
	// The frame overwrites the last one, because clearing the screen first would flicker. Lines do not
	// wrap meanwhile, so that a long one cannot make the screen scroll.
	const home, clearLine, clearBelow, noWrap, wrap = "\x1b[H", "\x1b[K", "\x1b[J", "\x1b[?7l", "\x1b[?7h"
	lines := strings.ReplaceAll(frame, "\n", "\n"+clearLine)
	_, err = io.WriteString(s.Out, noWrap+home+clearLine+lines+clearBelow+wrap)
	return err
}

// frame returns the text of one refresh. With a height it has the remarks too, and leaves the last
// line of the screen to the cursor.
func (v ClientsView) frame(report *clientReport, width, height int) (string, error) {
	var out strings.Builder
	out.WriteString(report.Time.Format(time.DateTime))
	if report.answered > 0 && len(v.ProducerIDs) == 0 {
		sum := traffic.Sum(report.Clients)
		fmt.Fprintf(&out, ", connections: %d open, %d ended", sum.Open, sum.Ended)
	}
	out.WriteString("\n")
	shown, hidden := *report, 0
	if height > 0 {
		remarks := slices.Concat(report.Errors, report.Notices)
		for _, remark := range remarks {
			out.WriteString(Escape(remark) + "\n")
		}
		const otherLines = 4 // the time, the heading, the number of hidden rows and the cursor
		room := max(height-len(remarks)-otherLines, 0)
		shown.Clients = report.Clients[:min(len(report.Clients), room)]
		shown.Producers = report.Producers[:min(len(report.Producers), room)]
		hidden = max(len(report.Clients), len(report.Producers)) - room
	}
	printer := Session{Options: Options{Out: &out}}
	if err := printer.print(nil, v.table(&shown, width)); err != nil {
		return "", err
	}
	if hidden > 0 {
		fmt.Fprintf(&out, "and %d more\n", hidden)
	}
	return out.String(), nil
}
