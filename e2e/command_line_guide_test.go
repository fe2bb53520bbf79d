//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/e2e/process"
)

var (
	fencedBlock = regexp.MustCompile("(?ms)^(?:<!-- not run: (\\w[^\n]+) -->\n)?```([^\n]*)\n(.*?)^```$")
	hostAndPort = regexp.MustCompile(`([a-zA-Z0-9.-]+):[0-9]{4,5}\b`)
)

// guideShell runs the examples of a guide in one directory, with servers of the test in place of
// the guide's.
type guideShell struct {
	t   *testing.T
	dir string
	// ours rewrites an example for this test. It may then name only the addresses in servers.
	ours    *strings.Replacer
	servers []string
	// brokerFlags returns what is appended to a kaas broker command. It may be nil.
	brokerFlags func(command string) string
	// env are the arguments of env(1). The reader's own variables and profiles must not count.
	env    []string
	broker *process.Process
}

func newGuideShell(t *testing.T) *guideShell {
	if targetIsKafka() || clusterMode() {
		t.Skip("the examples are for a standalone broker")
	}
	home := t.TempDir()
	binary, err := filepath.Abs(os.Getenv("KAAS_BIN"))
	must(t, err)
	must(t, os.Symlink(binary, filepath.Join(home, "kaas")))
	path := fmt.Sprintf("PATH=%s:%s", home, os.Getenv("PATH"))
	return &guideShell{t: t, dir: t.TempDir(), env: []string{"-i", "HOME=" + home, path}}
}

func (g *guideShell) read(page string) string {
	text, err := os.ReadFile(fromRoot(g.t, page))
	must(g.t, err)
	return string(text)
}

func (g *guideShell) startBroker(command string) {
	if g.broker != nil {
		if code := g.broker.Stop(); code != 0 {
			g.t.Fatalf("the broker ended with status %d:\n%s", code, g.broker.Said)
		}
	}
	command = "exec " + strings.TrimSpace(command)
	if g.brokerFlags != nil {
		command += g.brokerFlags(command)
	}
	p, err := process.Start(g.dir, "env", append(g.env, "bash", "-c", command)...)
	must(g.t, err)
	g.t.Cleanup(p.Kill)
	g.broker = p
	eventually(g.t, readyTimeout, func() error {
		select {
		case <-p.Ended():
			g.t.Fatalf("%s has ended:\n%s", command, p.Said)
		default:
		}
		// This is the line for which the guides tell the reader to wait.
		if !strings.Contains(p.Said.String(), `"msg":"ready"`) {
			return fmt.Errorf("%s is not ready:\n%s", command, p.Said)
		}
		return nil
	})
}

func (g *guideShell) run(script string) (string, error) {
	cmd := exec.CommandContext(testContext(g.t), "env", append(g.env, "timeout", "60", "bash", "-x", "-e", "-o", "pipefail", "-c", script)...)
	cmd.Dir, cmd.WaitDelay = g.dir, time.Second
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// runPage runs the examples in their order, and returns their output. A block that is a kaas broker
// command starts a broker in place of the running one.
func (g *guideShell) runPage(page string) string {
	t, guide := g.t, g.read(page)
	blocks := fencedBlock.FindAllStringSubmatch(guide, -1)
	fences := strings.Count(guide, "```") + strings.Count(guide, "~~~")
	if len(blocks) == 0 || fences != 2*len(blocks) {
		t.Fatalf("the guide has %d fences, and %d blocks were recognized", fences, len(blocks))
	}
	var output strings.Builder
	for _, block := range blocks {
		reason, language, script := block[1], block[2], g.ours.Replace(block[3])
		if reason != "" || language == "properties" {
			continue
		} else if language != "sh" {
			t.Fatalf("this block is not marked sh, and has no <!-- not run: REASON --> above it:\n%s", block[0])
		}
		for _, address := range hostAndPort.FindAllString(script, -1) {
			if !slices.Contains(g.servers, address) {
				t.Fatalf("%s is not a server of this test:\n%s", address, script)
			}
		}
		commands := strings.TrimSpace(strings.ReplaceAll(script, "\\\n", ""))
		if strings.Contains(commands, "kaas broker") {
			if !strings.HasPrefix(commands, "kaas broker") || strings.ContainsAny(commands, "\n#;&|") {
				t.Fatalf("kaas broker must be alone in its block, without a comment:\n%s", script)
			}
			g.startBroker(commands)
			continue
		}
		out, err := g.run(script)
		if err != nil {
			t.Fatalf("%v:\n%s", err, lastLines(out))
		}
		output.WriteString(out)
	}
	return output.String()
}

func TestExamplesOfTheCommandLineGuide(t *testing.T) { runExamples(t, "docs/command-line.md") }

func TestExamplesOfTheSchemaGuide(t *testing.T) { runExamples(t, "docs/schemas.md") }

// runExamples runs a page against the README's broker.
func runExamples(t *testing.T, page string) {
	t.Parallel()
	g := newGuideShell(t)
	address, registry := freeAddress(t), freeAddress(t)
	g.servers = []string{address, registry}
	g.ours = strings.NewReplacer("localhost:9092", address, "localhost:8081", registry)
	g.env = append(g.env, "KAAS_BOOTSTRAP="+address)
	g.brokerFlags = func(command string) string {
		flags := " --override listeners=PLAINTEXT://" + address + " --override http.address=" + freeAddress(t)
		if strings.Contains(command, "--schema-registry") {
			flags += " --override schema.registry.listeners=http://" + registry
		}
		return flags
	}
	start := regexp.MustCompile(`(?m)^kaas broker\b[^#\n]*`).FindString(g.read("README.md"))
	if start == "" {
		t.Fatal("the README starts no broker")
	}
	g.startBroker(start)
	g.runPage(page)
}
