package logfile

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"kaas/codec/batch"
)

func TestEachHeader(t *testing.T) {
	var log []byte
	for i := range 100 {
		builder := batch.Builder{BaseOffset: int64(i)}
		builder.Append(1, nil, make([]byte, i%10*i*5))
		var err error
		if log, err = builder.Build(log); err != nil {
			t.Fatal(err)
		}
	}
	repeated := slices.Concat(log, log)
	for name, test := range map[string]struct {
		bytes   []byte
		limit   int64
		batches int
		err     error
	}{
		"intact":              {log, 100, 100, nil},
		"cut":                 {log[:len(log)-1], 100, 99, ErrTorn},
		"beyond the limit":    {log, 50, 50, ErrTorn},
		"offsets go back":     {repeated, 100, 100, ErrTorn},
		"a part of a header":  {repeated[:len(log)+30], 100, 100, ErrTorn},
		"zeros after the end": {slices.Concat(log, make([]byte, 100)), 100, 100, ErrTorn},
	} {
		path := filepath.Join(t.TempDir(), "log")
		if err := os.WriteFile(path, test.bytes, 0o600); err != nil {
			t.Fatal(err)
		}
		f, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, mem := range [][]byte{test.bytes, nil} {
			n := 0
			err := EachHeader(int(f.Fd()), 0, len(test.bytes), mem, test.limit, false, func(h batch.View) bool { n++; return h.BaseOffset() == int64(n-1) })
			if n != test.batches || !errors.Is(err, test.err) {
				t.Errorf("%s, mapped %t: %d batches, %v", name, mem != nil, n, err)
			}
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
