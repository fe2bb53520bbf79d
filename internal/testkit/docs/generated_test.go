package docs

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"kaas/admin"
	"kaas/broker"
	"kaas/kube/crd"
)

const repository = "../../.."

// TestGeneratedDocuments fails when a generated file differs from what the code produces.
// With KAAS_GENERATE=1 (make generate) it writes the files.
func TestGeneratedDocuments(t *testing.T) {
	t.Parallel()
	limits, err := Limits("../../limits")
	if err != nil {
		t.Fatal(err)
	}
	files := crd.Files()
	for path, text := range crd.Files() {
		files["deploy/helm/kaas/crds/"+filepath.Base(path)] = text
	}
	files["docs/reference/configuration.md"] = Configuration()
	// Only the tables of APIs are read; no handler is called.
	files["docs/reference/protocol.md"] = Protocol(slices.Concat((&broker.Broker{}).APIs(), (&admin.Admin{}).APIs()))
	files["docs/reference/metrics.md"] = Metrics()
	files["docs/reference/limits.md"] = limits
	files["docs/reference/resources.md"] = Resources()
	for path, want := range files {
		if err := CheckOrWrite(filepath.Join(repository, path), want); err != nil {
			t.Error(err)
		}
	}
	for _, dir := range []string{"deploy/crds/", "deploy/helm/kaas/crds/"} {
		entries, err := os.ReadDir(filepath.Join(repository, dir))
		if err != nil {
			t.Fatal(err)
		}
		for _, entry := range entries {
			if path := dir + entry.Name(); files[path] == nil {
				t.Errorf("%s belongs to no resource kind: remove it", path)
			}
		}
	}
}

func TestLimitsAreEvaluatedInReadableUnits(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	source := `package limits
import "time"
// Group comment.
const (
	// FileBytes is the largest
	// file.
	//
	// The reason.
	FileBytes = 3 << 20
	OddBytes  = FileBytes + 1
	WaitMs    = 120_000
	Timeout   = time.Second + 500*time.Millisecond
	Entries   = 1_000_050
	FreeShare = 10
	hidden    = 1
)`
	if err := os.WriteFile(filepath.Join(dir, "a.go"), []byte(source), 0o644); err != nil {
		t.Fatal(err)
	}
	all, err := readLimits(dir)
	if err != nil {
		t.Fatal(err)
	}
	var values []string
	for _, l := range all {
		values = append(values, l.value)
	}
	if want := []string{"3 MiB", "3,145,729 bytes", "2 min", "1,500 ms", "1,000,050", "1/10"}; !slices.Equal(values, want) {
		t.Fatalf("values are %q, want %q", values, want)
	}
	if want := "FileBytes is the largest file."; all[0].doc != want {
		t.Errorf("description is %q, want %q", all[0].doc, want)
	}
}

// A missing comment, that of the const block and that of another constant describe nothing.
func TestListedLimitsNeedADescription(t *testing.T) {
	t.Parallel()
	if got, err := (limit{name: "FileBytes", doc: "FileBytes is the largest file."}).description(); err != nil || got != "The largest file." {
		t.Errorf("description is %q, %v", got, err)
	}
	for _, doc := range []string{"", "Limits of files.", "FileBytesKept is the most that stays."} {
		if got, err := (limit{name: "FileBytes", doc: doc}).description(); err == nil {
			t.Errorf("the comment %q gives the description %q, want an error", doc, got)
		}
	}
}
