package goals

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const repository = "../.."

// documents are those that make bench-docs writes.
var documents = []string{"README.md", "docs/benchmarks.md", "docs/reference/benchmarks.md"}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// publishedResults reads the published runs without the local ones, whose names begin with a date.
// Each is there twice, as it is on the machine that measured it.
func publishedResults(t *testing.T) []Line {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(repository, "bench/results/[a-z]*.ndjson"))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, path := range paths {
		for _, prefix := range []string{"", "copy-"} {
			copied := filepath.Join(dir, prefix+filepath.Base(path))
			if err := os.WriteFile(copied, []byte(readText(t, path)), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	lines, err := readResults(dir, "", time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	return lines
}

func TestDocumentsShowThePublishedRuns(t *testing.T) {
	t.Parallel()
	lines := publishedResults(t)
	for _, name := range documents {
		path := filepath.Join(repository, name)
		want, err := withResults(path, lines)
		if err != nil {
			t.Fatal(err)
		}
		if readText(t, path) != want {
			t.Errorf("%s differs from the published runs; see bench/results/README.md", name)
		}
	}
	const plot = "docs/images/headline.svg"
	if want, err := defaultsPlot(lines); err != nil || readText(t, filepath.Join(repository, plot)) != want {
		t.Errorf("%s differs from the published runs (%v); see bench/results/README.md", plot, err)
	}
}

func TestEveryBlockIsInADocument(t *testing.T) {
	t.Parallel()
	var text string
	for _, name := range documents {
		text += readText(t, filepath.Join(repository, name))
	}
	for name := range blocks() {
		if name != "verdicts" && !strings.Contains(text, "<!-- "+name+": ") {
			t.Errorf("no document has the marker comments of %s", name)
		}
	}
}
