package client

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

func writeKubeconfig(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "kubeconfig")
	testutil.Must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func kubeconfigFor(t *testing.T, url string) string {
	return writeKubeconfig(t, fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: c,
  clusters: [{name: c, cluster: {server: %q}}], contexts: [{name: c, context: {cluster: c, namespace: shop}}]}`, url))
}

func TestNamespace(t *testing.T) {
	for given, want := range map[string]string{"": "shop", "other": "other"} {
		client, err := Connect(Options{Kubeconfig: kubeconfigFor(t, "http://127.0.0.1:1"), Namespace: given})
		testutil.Must(t, err)
		if client.Namespace != want {
			t.Errorf("with %q: got %q, want %q", given, client.Namespace, want)
		}
	}
}

func TestBadOptionsAreNamed(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	for want, options := range map[string]Options{
		"pass --kubeconfig":           {},
		"cannot read the kubeconfig":  {Kubeconfig: filepath.Join(t.TempDir(), "missing")},
		"no current context":          {Kubeconfig: writeKubeconfig(t, "")},
		"not the name of a namespace": {Kubeconfig: kubeconfigFor(t, "http://127.0.0.1:1"), Namespace: "a/b"},
	} {
		if _, err := Connect(options); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestRequestsAreCounted(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	client, err := Connect(Options{Kubeconfig: kubeconfigFor(t, server.URL)})
	testutil.Must(t, err)
	const topics = "/apis/kaas.io/v1alpha1/namespaces/api/kafkatopics"
	want := make(map[Request]uint64)
	for line, class := range map[string]Request{
		"GET " + topics:                            {"list", "kafkatopics"},
		"GET /apis/kaas.io/v1alpha1/kafkatopics":   {"list", "kafkatopics"},
		"GET " + topics + "?watch=true":            {"watch", "kafkatopics"},
		"POST " + topics:                           {"create", "kafkatopics"},
		"PATCH " + topics + "/a/status":            {"patch", "kafkatopics/status"},
		"PUT /api/v1/namespaces/shop/secrets/a":    {"update", "secrets"},
		"GET /proxy/api/v1/namespaces/a/secrets/b": {"get", "secrets"},
		"GET /version":                             {"get", "other"},
	} {
		method, path, _ := strings.Cut(line, " ")
		request, err := http.NewRequestWithContext(t.Context(), method, server.URL+path, nil)
		testutil.Must(t, err)
		response, err := client.HTTP.Do(request)
		testutil.Must(t, err)
		testutil.Must(t, response.Body.Close())
		want[class]++
	}
	if got := client.Requests(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
