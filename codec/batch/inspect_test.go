package batch

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"reflect"
	"testing"

	"kaas/internal/testkit/testutil"
)

// collector keeps what an Inspector sees. Of the headers it has the last one without a name.
type collector struct {
	seen   [][3][]byte
	stopAt int32
}

func (c *collector) Inspect(index int32, key, value []byte, headers RawHeaders) bool {
	c.seen = append(c.seen[:index], [3][]byte{bytes.Clone(key), bytes.Clone(value), bytes.Clone(headers.Last(""))})
	return index+1 != c.stopAt
}

// mustInspectAlike checks that an inspector changes no verdict, and sees what the iterator sees.
func mustInspectAlike(t *testing.T, v View) {
	t.Helper()
	bounds := Bounds{MaxBytes: testBound}
	want, wantErr := v.Summarize(bounds)
	var c collector
	got, err := v.SummarizeWith(bounds, &c)
	if (err == nil) != (wantErr == nil) || err == nil && got != want {
		t.Fatalf("with an inspector: %+v, %v; without: %+v, %v; batch %.400x", got, err, want, wantErr, []byte(v))
	}
	if err != nil {
		return
	}
	records, err := v.Records(testBound)
	testutil.Must(t, err)
	defer records.Close()
	var all [][3][]byte
	for records.Next() {
		r := records.Record()
		parts := [3][]byte{r.Key, r.Value}
		for _, h := range r.Headers {
			if len(h.Key) == 0 {
				parts[2] = h.Value
			}
		}
		all = append(all, parts)
	}
	if !reflect.DeepEqual(c.seen, all) {
		t.Fatalf("the inspector saw %d records, which differ from the %d of the batch %.400x", len(c.seen), len(all), []byte(v))
	}
}

func TestInspectorCanStop(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(testutil.Seed(t), 0))
	for i := range 50 {
		v := randomBatch(t, random, Compression(i%5), -1, 0, 70, 9000)
		c := collector{stopAt: 1 + random.Int32N(v.RecordCount())}
		if _, err := v.SummarizeWith(Bounds{}, &c); !errors.Is(err, ErrOverBudget) || len(c.seen) != int(c.stopAt) {
			t.Fatalf("it saw %d records, want %d: %v", len(c.seen), c.stopAt, err)
		}
	}
}

func TestLargeRecordIsInspectedOffTheLoop(t *testing.T) {
	t.Parallel()
	for codec := Gzip; codec <= Zstd; codec++ {
		builder, large := Builder{Compression: codec}, bytes.Repeat([]byte("0123456789"), smallBytes)
		builder.Append(0, nil, []byte("small"))
		builder.Append(0, nil, large)
		v, err := builder.Build(nil)
		testutil.Must(t, err)
		var c collector
		onLoop := Bounds{Budget: &Budget{LeftBytes: 1 << 30, NoWait: true}}
		if _, err := View(v).SummarizeWith(onLoop, &c); !errors.Is(err, ErrOverBudget) {
			t.Errorf("codec %d on an event loop: %v", codec, err)
		}
		_, err = View(v).SummarizeWith(Bounds{Budget: &Budget{}}, &c)
		if err != nil || len(c.seen) != 2 || !bytes.Equal(c.seen[1][1], large) {
			t.Errorf("codec %d: %d records, %v", codec, len(c.seen), err)
		}
	}
}
