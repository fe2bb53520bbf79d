package rig

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Compiling runs work and returns the processor time of the process meanwhile: that of a Java machine's just-in-time compilers,
// and all other. A compiler's thread that ends meanwhile is among the other. A nil process has used none.
func (p *Process) Compiling(work func() error) (compilers, other time.Duration, err error) {
	if p == nil {
		return 0, 0, work()
	}
	threads := fmt.Sprintf("/proc/%d/task", p.Command.Process.Pid)
	before, err := p.CPU()
	if err != nil {
		return 0, 0, err
	}
	had := compilerTimes(threads)
	if err := work(); err != nil {
		return 0, 0, err
	}
	for thread, used := range compilerTimes(threads) {
		compilers += used - had[thread]
	}
	after, err := p.CPU()
	return compilers, max(after.Since(before).Total-compilers, 0), err
}

// compilerTimes is by thread. HotSpot calls them "C1 CompilerThread0" and so on, of which the kernel keeps 15 bytes.
func compilerTimes(threads string) map[string]time.Duration {
	times := map[string]time.Duration{}
	all, _ := filepath.Glob(filepath.Join(threads, "*")) // the pattern is well formed
	for _, thread := range all {
		name, _ := os.ReadFile(filepath.Join(thread, "comm")) // a thread may end at any time
		if !strings.Contains(string(name), " Compiler") {
			continue
		}
		var used time.Duration
		stat, _ := os.ReadFile(filepath.Join(thread, "schedstat"))
		if _, err := fmt.Sscan(string(stat), &used); err == nil {
			times[thread] = used
		}
	}
	return times
}

// A process is warm when its compilers have taken less than warmShare of its processor time in warmRuns runs in a row. Its cost
// itself can't tell: that moves with the machine by more.
const (
	warmShare = 0.05
	warmRuns  = 3
)

// WarmUp repeats run, which returns what Compiling does, until the process is warm, and begins none after most.
func WarmUp(most time.Duration, run func() (compilers, other time.Duration, err error)) (warm bool, err error) {
	calm := 0
	for began := time.Now(); calm < warmRuns && time.Since(began) < most; {
		compilers, other, err := run()
		if err != nil {
			return false, err
		}
		if calm++; compilers.Seconds() > warmShare*(compilers+other).Seconds() {
			calm = 0
		}
	}
	return calm == warmRuns, nil
}
