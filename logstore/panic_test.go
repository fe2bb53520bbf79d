package logstore

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/logstore/layout"
)

func TestPanicInValidationFailsTheBatch(t *testing.T) {
	t.Parallel()
	p := start(t, inMemory(t)).partition(t.Name())
	one := keyed(batch.LZ4, 1000, "k=v")
	stop := contain.Inject("validation", p.Topic)
	defer contain.Inject("recode", p.Topic)()
	_, appendErr := p.AppendRecords(one, AppendOptions{})
	_, recodeErr := p.Validator().Recode(nil, one, nil)
	_, checkErr := p.Validator().Check(one, OriginClient, nil)
	for _, err := range []error{appendErr, recodeErr, checkErr} {
		if !errors.Is(err, contain.ErrPanic) {
			t.Errorf("got %v", err)
		}
	}
	stop()
	if r := put(t, p, one); r.BaseOffset != 0 {
		t.Errorf("the next batch is at %d", r.BaseOffset)
	}
}

func dirtyPartition(h *harness, topic string) *Partition {
	p := h.partition(topic, compacted)
	for range 30 {
		put(h.t, p, keyed(0, h.s.nowMs(), "k=v"))
	}
	return p
}

func TestPanicInTheCleanerStopsOnePartition(t *testing.T) {
	t.Parallel()
	for _, point := range []string{"offset map", "cleaned segment"} {
		memory := budget.New(128 << 20)
		h := start(t, inMemory(t), func(o *Options) { o.Memory = &memory })
		p, other := dirtyPartition(h, t.Name()), dirtyPartition(h, "other")
		stop := contain.Inject(point, p.Topic)
		h.s.compactor.CleanDirtiest()
		h.s.compactor.CleanDirtiest()
		stop()
		if !p.Compaction.Uncleanable() || h.s.compactor.CleanDirtiest() || other.Progress.CleanedTo.Load() <= 0 {
			t.Errorf("%s: the cleaner did not go on with only the other partition", point)
		}
		put(t, p, keyed(0, h.s.nowMs(), "k=v"))
		if n := len(everything(t, p, ReadUncommitted)); n != 31 || memory.Cleaner.UsedBytes() != 0 {
			t.Errorf("%s: %d records, %d bytes in use", point, n, memory.Cleaner.UsedBytes())
		}
		files, err := h.s.fs.List(p.Path())
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			if strings.HasSuffix(f.Name, layout.CleanedSuffix) {
				t.Errorf("%s: %s is left", point, f.Name)
			}
		}
	}
}

func TestPanicThatChangesALogIsFatal(t *testing.T) {
	t.Parallel()
	const variable = "KAAS_TEST_PANIC_POINT"
	if point := os.Getenv(variable); point != "" {
		h := start(t, inMemory(t))
		contain.Inject(point, "t")
		t.Log(contain.Request.Run(h.s.logger, func() error {
			dirtyPartition(h, "t")
			h.s.compactor.CleanDirtiest()
			return nil
		}))
		return
	}
	for _, point := range []string{"append", "commit", "swap"} {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=1m")
		child.Env = append(os.Environ(), variable+"="+point, "TMPDIR="+t.TempDir())
		out, err := child.CombinedOutput()
		if err == nil || !strings.Contains(string(out), "panic: contain.Injected(\""+point) {
			t.Errorf("%s: %v\n%s", point, err, out)
		}
	}
}
