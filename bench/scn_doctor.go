package bench

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"kaas/bench/rig"
)

// doctorSpeed compares kaas doctor, from exec to exit, with one goroutine that reads the same files.
func doctorSpeed(o options, out io.Writer) (figures []figure, err error) {
	const scenario, topics = "doctor", 4
	s, err := startKaas("1")(o, rig.Load{Topic: "live", Partitions: 1, BatchBytes: 1100, ValueBytes: 900})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(s.explain(err), s.close()) }()
	for i := range topics {
		if _, err := writeOld(s, fmt.Sprint("old", i), min(o.Bytes, 1e9)/topics); err != nil {
			return nil, err
		}
	}
	data := filepath.Join(s.dir, "data")
	var size int64
	sides := []func() error{
		func() (err error) { size, err = readAllFiles(data); return err },
		func() error {
			if text, err := exec.Command(o.Broker, "doctor", data).CombinedOutput(); err != nil {
				return fmt.Errorf("kaas doctor: %w: %s", err, text)
			}
			return nil
		},
	}
	for _, cache := range []string{"from the disk", "from the page cache"} {
		var rates [2][]float64
		for range o.Rounds + 1 {
			for i, side := range sides {
				if cache == "from the disk" {
					err = rig.Evict(data)
				}
				began := time.Now()
				if err := errors.Join(err, side()); err != nil {
					return figures, err
				}
				rates[i] = append(rates[i], float64(size)/1e6/time.Since(began).Seconds())
			}
		}
		fmt.Fprintf(out, "%s: plain read %.0f MB/s, kaas doctor %.0f MB/s\n", cache, rates[0], rates[1])
		note := fmt.Sprintf("%d MB in %d partitions of an idle broker", size/1e6, topics)
		figures = append(figures,
			newFigure(scenario, "read", "read "+cache, "MB/s", note, rates[0]),
			newFigure(scenario, "kaas", "check "+cache, "MB/s", note, rates[1]),
			newFigure(scenario, "kaas", "check "+cache+" against a plain read", "1", note, ratios(rates[1], rates[0])))
	}
	return figures, nil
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
