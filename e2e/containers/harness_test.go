//go:build containers

package containers

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
)

// The names under which make containers has the images loaded.
const (
	productionImage = "kaas:latest"
	testImage       = "kaas-test:8.0.0"
)

func TestMain(m *testing.M) {
	// Without this, the tests would use whatever engine the machine has.
	if os.Getenv("NODE_DIR") == "" || os.Getenv("CONTAINER_CLIENTS") == "" {
		fmt.Fprintln(os.Stderr, "these tests need an engine of their own; run make containers")
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// client returns the path of something that the script fetch has installed.
func client(path string) string { return filepath.Join(os.Getenv("CONTAINER_CLIENTS"), path) }

// try returns what a program prints on both of its outputs. It also works during the test's cleanup.
func try(command ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env = append(os.Environ(), "NODE_PATH="+client("node_modules"),
		// Both need an image from a registry.
		"TESTCONTAINERS_RYUK_DISABLED=true", "TESTCONTAINERS_CHECKS_DISABLE=true",
		// If CI itself runs in a container, the libraries look for the engine on another host.
		"TESTCONTAINERS_HOST_OVERRIDE=localhost", "TESTCONTAINERS_CONNECTION_MODE=docker_host")
	output, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(output)), err
}

func run(t *testing.T, command ...string) string {
	t.Helper()
	output, err := try(command...)
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(command, " "), err, output)
	}
	return output
}

// container is the id of a container.
type container string

// start takes the arguments of docker run.
func start(t *testing.T, arguments ...string) container {
	t.Helper()
	id := run(t, slices.Concat([]string{"docker", "run", "--detach"}, arguments)...)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the container's log:\n%s", container(id).log(t))
		}
		run(t, "docker", "rm", "--force", "--volumes", id)
	})
	return container(id)
}

func (c container) log(t *testing.T) string { return run(t, "docker", "logs", string(c)) }

func (c container) inspect(t *testing.T, format string) string {
	return run(t, "docker", "inspect", "--format", format, string(c))
}

func (c container) try(command ...string) (string, error) {
	return try(slices.Concat([]string{"docker", "exec", string(c)}, command)...)
}

func (c container) run(t *testing.T, command ...string) string {
	t.Helper()
	return run(t, slices.Concat([]string{"docker", "exec", string(c)}, command)...)
}

func (c container) awaitHealth(t *testing.T, want string) {
	t.Helper()
	testutil.Await(t, "the engine calls the container "+want, func() bool {
		return c.inspect(t, "{{.State.Health.Status}}") == want
	})
}

func (c container) awaitLog(t *testing.T, want string) {
	t.Helper()
	testutil.Await(t, "the log has "+want, func() bool { return strings.Contains(c.log(t), want) })
}

// stop expects a clean end.
func (c container) stop(t *testing.T) {
	t.Helper()
	run(t, "docker", "stop", "--time=60", string(c))
	if status := c.inspect(t, "{{.State.ExitCode}}"); status != "0" {
		t.Errorf("%s ends with the status %s", c.inspect(t, "{{.Args}}"), status)
	}
}

func mustContain(t *testing.T, text, want string) {
	t.Helper()
	if !strings.Contains(text, want) {
		t.Errorf("%q is missing in:\n%s", want, text)
	}
}
