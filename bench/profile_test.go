package bench

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/google/pprof/profile"

	"kaas/internal/testkit/testutil"
)

func TestProfileHasNoLocalPath(t *testing.T) {
	t.Parallel()
	committed, err := os.ReadFile("../profiles/default.pgo")
	testutil.Must(t, err)
	local, err := profile.ParseData(committed)
	testutil.Must(t, err)
	want, binary := local.String(), local.Mapping[0]
	if strings.Contains(binary.File, "/") {
		t.Fatalf("the committed profile names %s", binary.File)
	}

	binary.File = "/src/kaas/bin/" + binary.File
	var encoded bytes.Buffer
	testutil.Must(t, local.Write(&encoded))
	portable, err := withoutDirectories(encoded.Bytes())
	testutil.Must(t, err)
	got, err := profile.ParseData(portable)
	testutil.Must(t, err)
	if got.String() != want {
		t.Errorf("the profile has changed; its binary is %s", got.Mapping[0].File)
	}
}
