//go:build kubernetes

package kubernetes

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/kubeenv"
)

// controlPlane is a test's handle on a Kubernetes API server.
type controlPlane struct {
	*kubeenv.Env
	t *testing.T
}

// shared is the control plane of all tests that stay within their own namespaces.
var shared = kubeenv.Shared{Options: kubeenv.Options{Audit: true}}

func TestMain(m *testing.M) {
	code := m.Run()
	shared.Stop()
	os.Exit(code)
}

func sharedControlPlane(t *testing.T) *controlPlane {
	t.Helper()
	env, err := shared.Get()
	must(t, err)
	return &controlPlane{env, t}
}

// privateControlPlane starts a control plane for a test that disturbs all of it.
func privateControlPlane(t *testing.T, options kubeenv.Options) *controlPlane {
	t.Helper()
	env, err := kubeenv.Start(options)
	must(t, err)
	t.Cleanup(env.Stop)
	return &controlPlane{env, t}
}

// try runs kubectl and returns what it says on both outputs.
func (c *controlPlane) try(ctx context.Context, arguments ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	out, err := c.Command(ctx, arguments...).CombinedOutput()
	return string(out), err
}

func (c *controlPlane) run(arguments ...string) string {
	c.t.Helper()
	out, err := c.try(c.t.Context(), arguments...)
	if err != nil {
		c.t.Fatalf("kubectl %s: %v\n%s", strings.Join(arguments, " "), err, out)
	}
	return out
}

// objects are all objects of the kinds (comma-separated) in a namespace, by kind and name.
func (c *controlPlane) objects(namespace, kinds string) map[string]object {
	c.t.Helper()
	var list struct{ Items []object }
	if err := json.Unmarshal([]byte(c.run("get", "-n", namespace, "--show-managed-fields", "-o", "json", kinds)), &list); err != nil {
		c.t.Fatal(err)
	}
	out := map[string]object{}
	for _, one := range list.Items {
		out[one.id()] = one
	}
	return out
}

func (c *controlPlane) newNamespace() string {
	c.t.Helper()
	namespace, err := c.Namespace(c.t.Context())
	must(c.t, err)
	return namespace
}
