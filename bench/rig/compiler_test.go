package rig

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWarmUp(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		percents []time.Duration // of compilers, in runs of a second; all are taken
		warm     bool
	}{
		"no compilers":        {[]time.Duration{0, 0, 0}, true},
		"a lull is no end":    {[]time.Duration{30, 1, 1, 6, 4, 0, 2}, true},
		"it is never through": {[]time.Duration{9, 9, 9, 9, 9, 9, 0, 0}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			runs := 0
			warm, err := WarmUp(8*time.Second, func() (time.Duration, time.Duration, error) {
				time.Sleep(time.Second)
				runs++
				return c.percents[runs-1], 100 - c.percents[runs-1], nil
			})
			if err != nil || warm != c.warm || runs != len(c.percents) {
				t.Errorf("%s: warm is %v after %d runs: %v", name, warm, runs, err)
			}
		})
	}
}

// A child that does nothing but compute is counted by its name.
func TestCompiling(t *testing.T) {
	t.Parallel()
	for name, isCompiler := range map[string]bool{"C2 CompilerThread0": true, "GC Thread#0": false} {
		p, err := StartProcess("sh", "-c", `printf %s "$0" >/proc/$$/comm; echo named; while :; do :; done`, name)
		if err != nil {
			t.Fatal(err)
		}
		const work = 50 * time.Millisecond
		compilers, other, err := p.Compiling(func() error {
			before, err := p.CPU()
			for now := before; err == nil && (now.Since(before).Total < work || p.Output.String() == ""); {
				now, err = p.CPU()
			}
			return err
		})
		p.Kill()
		if err != nil || isCompiler && compilers < work/2 || !isCompiler && (compilers != 0 || other < work) {
			t.Errorf("%s: %v of compilers, %v of others: %v", name, compilers, other, err)
		}
	}
}
