package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
)

// withSchema runs a command beside a topic t, and a registry whose schema 1 has a long default.
func withSchema(t *testing.T, command func(context.Context, *Session, Produce)) {
	t.Parallel()
	registry := httptest.NewServer(memregistry.StaticHandler("", memregistry.StaticSchema{Text: `{"type":"record","name":"R",
		"fields":[{"name":"n","type":"int"},{"name":"s","type":"string","default":"` + strings.Repeat("d", 2000) + `"}]}`}))
	defer registry.Close()
	options := Options{
		Bootstrap: kaastest.Start(t, kaastest.WithTopic("t", 1)).Address(), Timeout: time.Minute,
		Overrides: []string{"schema.registry.url=" + registry.URL}, Out: io.Discard, Err: io.Discard,
	}
	testutil.Must(t, Run(t.Context(), options, func(ctx context.Context, s *Session) error {
		command(ctx, s, Produce{Topic: "t", Input: "lines", Compression: "none", ValueSchema: SchemaChoice{Name: "1"}})
		return nil
	}))
}

func TestLinesBeforeABadOneAreSentInOrder(t *testing.T) {
	withSchema(t, func(ctx context.Context, s *Session, options Produce) {
		const good = 20*chunkRecords + 7
		var input, want strings.Builder
		for n := range good {
			text := strings.Repeat("x", n%50)
			if n%3000 == 0 {
				text = strings.Repeat("y", chunkBytes+n)
			}
			line := fmt.Sprintf(`k%d:{"n":%[1]d,"s":%q}`+"\n", n, text)
			if n/chunkRecords == 3 { // these outgrow their chunk
				line = fmt.Sprintf(`k%d:{"n":%[1]d}`+"\n", n)
				text = strings.Repeat("d", 2000)
			}
			input.WriteString(line)
			fmt.Fprintf(&want, `k%d:{"n":%[1]d,"s":%q}`+"\n", n, text)
		}
		input.WriteString("\n" + `k:{"n":"bad"}` + "\n" + strings.Repeat(`k:{"n":0}`+"\n", 3*chunkRecords) + "no separator\n")
		s.In, options.KeySeparator = strings.NewReader(input.String()), ":"
		wantErr := fmt.Sprintf(`line %d of the input: the value is not JSON that fits its schema: `+
			`n: expected int, and got "bad"; %d records were acknowledged`, good+2, good)
		if err := s.Produce(ctx, options); err == nil || err.Error() != wantErr {
			t.Errorf("got %v, want %s", err, wantErr)
		}
		var got bytes.Buffer
		s.Out = &got
		testutil.Must(t, s.Consume(ctx, Consume{
			Topics: []string{"t"}, Offset: new(int64(0)), Exit: true, Print: []string{"key", "value"}, Separator: ":",
		}))
		if got.String() != want.String() {
			t.Errorf("the topic has %d bytes, which differ from the %d of the input", got.Len(), want.Len())
		}
	})
}

func TestLineIsNotHeldBackByAnOpenInput(t *testing.T) {
	withSchema(t, func(ctx context.Context, s *Session, options Produce) {
		input, typed := io.Pipe()
		defer typed.Close()
		s.In = input
		produced := make(chan error, 1)
		go func() { produced <- s.Produce(ctx, options) }()
		_, err := io.WriteString(typed, `{"n":1}`+"\n"+`{"n":`)
		testutil.Must(t, err)
		testutil.Must(t, s.Consume(ctx, Consume{Topics: []string{"t"}, Offset: new(int64(0)), Count: 1}))
		_, err = io.WriteString(typed, "true}\n")
		testutil.Must(t, err)
		if err := <-produced; err == nil || !strings.HasPrefix(err.Error(), "line 2 of the input") {
			t.Errorf("the bad line gives %v", err)
		}
	})
}

func TestLinesTakeNoAllocations(t *testing.T) {
	const lines = 100_000
	options := Options{Bootstrap: kaastest.Start(t, kaastest.WithTopic("t", 1)).Address(), Timeout: time.Minute, Err: io.Discard}
	testutil.Must(t, Run(t.Context(), options, func(ctx context.Context, s *Session) error {
		allocations := testing.AllocsPerRun(1, func() {
			s.In = strings.NewReader(strings.Repeat("a line\n", lines))
			testutil.Must(t, s.Produce(ctx, Produce{Topic: "t", Input: "lines", Compression: "none"}))
		})
		if allocations > lines/2 {
			t.Errorf("%d lines take %.0f allocations", lines, allocations)
		}
		return nil
	}))
}

func TestChunksFollowTheBrokersLatency(t *testing.T) {
	t.Parallel()
	for latency, want := range map[time.Duration]int{chunkWait / 2: firstChunks, time.Second: maxChunks} {
		synctest.Test(t, func(t *testing.T) {
			l := &pipeline{ctx: t.Context(), free: make(chan *chunk, maxChunks)}
			for range 2 * maxChunks {
				c := l.openChunk()
				l.open = nil
				time.AfterFunc(latency, func() { l.free <- c })
			}
			time.Sleep(2 * latency)
			if l.chunks != want {
				t.Errorf("%d chunks at a latency of %v, want %d", l.chunks, latency, want)
			}
		})
	}
}

func TestLingerFollowsTheRoundTrip(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for roundTrip, want := range map[time.Duration]time.Duration{0: ms, 20 * ms: 5 * ms, time.Second: 10 * ms} {
		if got := lingerFor(roundTrip); got != want {
			t.Errorf("a round trip of %v lingers %v, want %v", roundTrip, got, want)
		}
	}
}
