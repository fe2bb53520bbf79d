//go:build compat

package compat

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// removedScenarios were in v0.6.0, and docs/upgrade.md says what replaces them.
var removedScenarios = strings.Fields(`
	acls admin append bytes cli commits connections doctor drain durable durable-acks fan-out groups
	idle micro monitoring partitions profiling retention storm tls
	cloud-backlog cloud-batches cloud-perf-tool cloud-saturated own-cluster own-steady
	cluster-cpu cluster-rounds kubernetes-create kubernetes-produce
	growth scrape share-heartbeats kubernetes-apply kubernetes-operator`)

// TestBenchmarkNamesStay asks each release for the names that ROWS takes in make bench and in
// make bench-compare.
func TestBenchmarkNamesStay(t *testing.T) {
	binary := program(t, "KAAS_BIN")
	for _, commit := range releasesToBuild(t) {
		_, released := checkout(t, commit)
		t.Run(commit+"/bench", func(t *testing.T) {
			names := scenarioNames(t, released)
			if commit != firstRelease { // it has no groups
				names = append(names, scenarioGroups(t, released)...)
			}
			for _, name := range names {
				if slices.Contains(removedScenarios, name) {
					continue
				}
				out, err := exec.Command(binary, "bench", "--list", "--rows", name).CombinedOutput()
				if err != nil || len(out) == 0 {
					t.Errorf("ROWS=%s selects nothing (%v): %s", name, err, out)
				}
			}
			t.Log(names)
		})
		t.Run(commit+"/bench-compare", func(t *testing.T) {
			checkComparedRows(t, released, binary)
			if strings.Contains(run(t, ".", released, "bench", "compare", "--help"), "--tls ") {
				checkComparedRows(t, released, binary, "--tls")
			}
		})
	}
}

// listed returns the lines that a command prints with --list.
func listed(t *testing.T, binary string, arguments ...string) []string {
	t.Helper()
	out := strings.TrimSpace(run(t, ".", binary, slices.Concat(arguments, []string{"--list"})...))
	if out == "" {
		t.Fatalf("%s %v lists nothing", binary, arguments)
	}
	return strings.Split(out, "\n")
}

func scenarioNames(t *testing.T, binary string) (names []string) {
	for _, line := range listed(t, binary, "bench") {
		names = append(names, strings.Fields(line)[0])
	}
	return names
}

var groupsInHelp = regexp.MustCompile(`--rows .* the groups (.+) and ([\w-]+);`)

// scenarioGroups reads the help of --rows, because --list leaves the groups out.
func scenarioGroups(t *testing.T, binary string) []string {
	help := run(t, ".", binary, "bench", "--help")
	match := groupsInHelp.FindStringSubmatch(help)
	if match == nil {
		t.Fatalf("the help of --rows names no groups:\n%s", help)
	}
	return append(strings.Split(match[1], ", "), match[2])
}

// checkComparedRows compares the lists, because --list ignores --rows there. ROWS takes any part
// of a name that begins with a word, so a name may grow.
func checkComparedRows(t *testing.T, released, binary string, flags ...string) {
	command := append([]string{"bench", "compare"}, flags...)
	current := listed(t, binary, command...)
	for _, name := range listed(t, released, command...) {
		selects := func(row string) bool { return strings.Contains(" "+row, " "+name) }
		if !slices.ContainsFunc(current, selects) {
			t.Errorf("ROWS=%q selects none of %q", name, current)
		}
	}
}
