package volumecheck

import (
	"strings"
	"testing"

	"kaas/internal/testkit/stalefs"
)

func TestVerdictsOnAnUntestedType(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	reopened := stalefs.Mount(t, dir, stalefs.UntilReopened)
	timed := stalefs.Mount(t, dir, stalefs.Timed)
	const one, several, none = "suitable for one broker", "suitable for several brokers", "not suitable"
	for _, c := range []struct{ path, second, verdict, says string }{
		{reopened, "", one, "--second-mount"},
		{timed, "", one, "--second-mount"},
		{timed, timed, one, "prove nothing"},
		{reopened, dir, one, "prove nothing"},
		{reopened, stalefs.Mount(t, dir, stalefs.UntilReopened), several, "reopens the file"},
		{timed, reopened, none, timed + " read old data"},
		{reopened, timed, none, timed + " read old data"},
		{reopened, t.TempDir(), none, "must name the same directory"},
	} {
		r := Run(t.Context(), c.path, Options{SecondMount: c.second})
		out := printed(t, r)
		if !strings.Contains(out, "verdict: "+c.verdict) || !strings.Contains(out, c.says) ||
			strings.Contains(out, several) != (c.verdict == several) || (r.Err() != nil) != (c.verdict == none) {
			t.Errorf("want %+v, got %v and:\n%s", c, r.Err(), out)
		}
		mustBeEmpty(t, dir)
	}
}
