package bench

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/google/pprof/profile"
	"github.com/spf13/cobra"

	"kaas/bench/driver"
)

// profileLoads are those of the headline, two that do not wait for a sync, and two of small
// durable batches with readers at the tail, which the headline's prepared requests lack.
func profileLoads() []contest {
	small := driver.CostOfAByte(-1)
	small.BatchBytes, small.ValueBytes = 1100, 1000
	keyed := small
	keyed.Partitions, keyed.Wide = 100, true
	loads := []contest{
		{name: "small-tail", defaults: true, bytes: 0.1, load: small},
		{name: "keyed-tail", defaults: true, bytes: 0.2, load: keyed},
		{name: "storm", storm: true, bytes: 0.15, load: stormLoad()},
		{name: "unsynced", bytes: 1, load: driver.CostOfAByte(1)},
	}
	for _, c := range headlineContests() {
		if !c.tls {
			loads = append(loads, c.contest)
		}
	}
	return loads
}

// takeProfile records the CPU profile of a broker while the loads run against it in turn, each for
// about the same time: what a build learns from must not be one load alone.
func takeProfile(o options, path string, length time.Duration, out io.Writer) (err error) {
	s, err := startBroker(o, driver.CostOfAByte(1), "profiling.pprof.enable=true")
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = s.explain(err)
		}
		err = errors.Join(err, s.close())
	}()
	profiled := fetchProfile(s.httpAddress, length)
	all := profileLoads()
	runs := make([]func() (bout, error), len(all))
	for turn := 0; ; turn++ {
		select {
		case a := <-profiled:
			if a.err != nil {
				return a.err
			}
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				return err
			}
			portable, err := withoutDirectories(a.profile)
			if err != nil {
				return err
			}
			fmt.Fprintf(out, "%d bytes of profile over %v and %d runs were written to %s\n", len(portable), length, turn, path)
			return os.WriteFile(path, portable, 0o644)
		default:
		}
		at := turn % len(all)
		if runs[at] == nil {
			side := &contender{name: "kaas", address: s.address}
			if err := enter(all[at], fmt.Sprintf("profile-%d", turn), side); err != nil {
				return err
			}
			runs[at] = timeBounded(func(bytes int64) (bout, error) { return fight(bytes, all[at], side) }, int64(all[at].bytes*500e6), time.Second/2)
		}
		if _, err := runs[at](); err != nil {
			return fmt.Errorf("%s: %w", all[at].name, err)
		}
	}
}

// withoutDirectories removes the local path of the binary, because the profile is committed.
func withoutDirectories(encoded []byte) ([]byte, error) {
	recorded, err := profile.ParseData(encoded)
	if err != nil {
		return nil, fmt.Errorf("the broker's profile: %w", err)
	}
	for _, mapping := range recorded.Mapping {
		_, mapping.File = filepath.Split(mapping.File)
	}
	var out bytes.Buffer
	err = recorded.Write(&out)
	return out.Bytes(), err
}

type answer struct {
	profile []byte
	err     error
}

// fetchProfile asks for a processor profile of some length; one answer comes.
func fetchProfile(httpAddress string, length time.Duration) <-chan answer {
	return fetchRecording(httpAddress, "profile", length)
}

// fetchRecording asks for a page of /debug/pprof that records for some time.
func fetchRecording(httpAddress, page string, length time.Duration) <-chan answer {
	profiled := make(chan answer, 1)
	go func() {
		client := &http.Client{Timeout: length + driver.Patience}
		response, err := client.Get(fmt.Sprintf("http://%s/debug/pprof/%s?seconds=%d", httpAddress, page, int(length.Seconds())))
		if err != nil {
			profiled <- answer{err: err}
			return
		}
		defer response.Body.Close()
		profile, err := io.ReadAll(response.Body)
		if err == nil && response.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s: %s", response.Status, profile)
		}
		profiled <- answer{profile, err}
	}()
	return profiled
}

// profileCommand writes what builds are optimised by.
func profileCommand(self string) *cobra.Command {
	o := options{}
	var path string
	var length time.Duration
	command := &cobra.Command{
		Use:     "profile",
		Short:   "Record the CPU profile for profile-guided builds",
		Example: `  kaas bench profile --out profiles/default.pgo`,
		Args:    cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			return takeProfile(o, path, length, command.OutOrStdout())
		},
	}
	flags := command.Flags()
	flags.StringVar(&o.Broker, "broker", self, "the binary that is profiled")
	flags.StringVar(&o.DataParent, "data", os.TempDir(), "directory for the temporary data directory")
	flags.StringVar(&path, "out", filepath.Join("profiles", "default.pgo"), "the file")
	flags.DurationVar(&length, "length", 40*time.Second, "duration of the profile")
	return command
}
