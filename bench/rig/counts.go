package rig

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"kaas/bench/driver"
)

// trace runs work with strace attached to all threads of a child.
func (p *Process) trace(output string, work func() error, options ...string) error {
	if _, err := exec.LookPath("strace"); err != nil {
		return errors.New("strace is not installed, and system calls are counted with it; install it with: apt-get install strace")
	}
	tracer, err := StartProcess("strace", append(options, "-f", "-o", output, "-p", strconv.Itoa(p.Command.Process.Pid))...)
	if err != nil {
		return err
	}
	for !strings.Contains(tracer.Output.String(), "attached") {
		select {
		case <-tracer.Exited:
			return fmt.Errorf("strace may not attach to the broker, so system calls cannot be counted: %s(ptrace must be allowed: root or CAP_SYS_PTRACE, /proc/sys/kernel/yama/ptrace_scope, the container's seccomp profile)", tracer.Output)
		case <-time.After(time.Millisecond):
		}
	}
	err = work()
	_ = tracer.Command.Process.Signal(syscall.SIGINT) // it detaches, and writes its summary
	select {
	case <-tracer.Exited:
	case <-time.After(driver.Patience):
		tracer.Stop()
		err = errors.Join(err, errors.New("strace does not detach"))
	}
	return err
}

// Traced counts the system calls of all threads of a child while work runs; dir is for scratch.
func (p *Process) Traced(dir string, work func() error) (map[string]int64, error) {
	summary := filepath.Join(dir, "strace")
	if err := p.trace(summary, work, "-c"); err != nil {
		return nil, err
	}
	file, err := os.Open(summary)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	calls := map[string]int64{}
	for lines := bufio.NewScanner(file); lines.Scan(); {
		// % time, seconds, usecs/call, calls, errors (may be empty), name
		fields := strings.Fields(lines.Text())
		if len(fields) < 5 || fields[len(fields)-1] == "total" {
			continue
		}
		if n, err := strconv.ParseInt(fields[3], 10, 64); err == nil {
			calls[fields[len(fields)-1]] = n
		}
	}
	if len(calls) == 0 {
		return nil, errors.New("strace has counted nothing")
	}
	return calls, nil
}

// ReadCachegrind sums a cachegrind.out file by function. Its lines: fl=FILE,
// fn=FUNCTION, then LINE COUNT for each line of the source.
func ReadCachegrind(path string) (map[string]int64, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("valgrind has left no counts: %w", err)
	}
	defer file.Close()
	counts, function := map[string]int64{}, ""
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		line := lines.Text()
		if name, ok := strings.CutPrefix(line, "fn="); ok {
			function = name
			continue
		}
		fields := strings.Fields(line)
		if len(fields) != 2 || line[0] < '0' || line[0] > '9' {
			continue
		}
		n, err := strconv.ParseInt(fields[1], 10, 64)
		if err != nil {
			return nil, fmt.Errorf("%s: %q: %w", path, line, err)
		}
		counts[function] += n
	}
	if len(counts) == 0 {
		return nil, fmt.Errorf("%s holds no counts", path)
	}
	return counts, lines.Err()
}

// IdleTime is how long processors had nothing to do since the machine's start, all together, to 10 ms each.
func IdleTime() time.Duration {
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0 // then nothing is said to be idle
	}
	line, _, _ := bytes.Cut(text, []byte("\n"))
	fields := bytes.Fields(line) // cpu, user, nice, system, idle, iowait, …
	var ticks int64
	for _, at := range []int{4, 5} {
		if len(fields) > at {
			n, err := strconv.ParseInt(string(fields[at]), 10, 64)
			if err == nil {
				ticks += n
			}
		}
	}
	return time.Duration(ticks) * 10 * time.Millisecond
}

// IdleFunction tells whether a function's instructions depend on how long a thread
// had nothing to do.
func IdleFunction(function string) bool {
	if !strings.HasPrefix(function, "runtime.") && !strings.HasPrefix(function, "internal/runtime/") {
		return false
	}
	// What a request does to memory is the request's own.
	return !slices.ContainsFunc([]string{"runtime.mallocgc", "runtime.mem", "runtime.growslice", "runtime.makeslice", "runtime.newobject", "runtime.typedmem", "runtime.convT", "runtime.slicebytetostring",
		"runtime.duff", "runtime.nextFree", "runtime.map", "internal/runtime/maps", "runtime.concat", "runtime.rawstring"}, func(prefix string) bool {
		return strings.HasPrefix(function, prefix)
	})
}
