//go:build overload

package overload

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"testing"
	"time"

	"kaas/e2e/process"
)

const (
	// probeTimeout is that of the chart's liveness probe.
	probeTimeout  = 5 * time.Second
	probeInterval = 200 * time.Millisecond
)

var probeAddress = flag.String("probe", "", "run no test, but probe this address until the input ends")

func TestMain(m *testing.M) {
	flag.Parse()
	if *probeAddress == "" {
		os.Exit(m.Run())
	}
	slowest, err := probeUntilEOF(*probeAddress)
	if err != nil {
		fmt.Print(err)
		os.Exit(1)
	}
	fmt.Print("the slowest probe took ", slowest)
}

// startProbe probes the broker as long as the run lasts. The probe has a process of its own, as the
// kubelet has. Among the thousands of goroutines of the loads it would wait seconds for its turn,
// and blame the broker.
func (r *run) startProbe() {
	program, err := os.Executable()
	process.Must(r.t, err)
	command := exec.Command(program, "-probe", r.HTTPAddress, fmt.Sprint("-emulated=", *emulated))
	input, err := command.StdinPipe()
	process.Must(r.t, err)
	r.repeating.Go(func() {
		<-r.end
		r.failed("probe", input.Close())
	})
	r.repeating.Go(func() {
		output, err := command.CombinedOutput()
		if err != nil {
			r.t.Errorf("probe: %v: %s", err, output)
			return
		}
		r.t.Logf("%s", output)
	})
}

func probeUntilEOF(address string) (slowest time.Duration, err error) {
	ended := make(chan error)
	go func() {
		_, err := io.Copy(io.Discard, os.Stdin)
		ended <- err
	}()
	for {
		for _, path := range []string{"/healthz", "/readyz"} {
			began := time.Now()
			if err := check(address, path, stretched(probeTimeout)); err != nil {
				return slowest, err
			}
			slowest = max(slowest, time.Since(began))
		}
		select {
		case err := <-ended:
			return slowest, err
		case <-time.After(stretched(probeInterval)):
		}
	}
}

// get uses a new connection, as a probe does.
func get(address, path string, timeout time.Duration) (status int, err error) {
	client := http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + address + path)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return response.StatusCode, err
}

// check requires the status 200 from an HTTP path.
func check(address, path string, timeout time.Duration) error {
	status, err := get(address, path, timeout)
	if err == nil && status != http.StatusOK {
		return fmt.Errorf("%s: status %d", path, status)
	}
	return err
}
