package kubeenv

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const requestTimeout = 3 * time.Minute

// Command returns a kubectl command that runs as the administrator.
func (e *Env) Command(ctx context.Context, arguments ...string) *exec.Cmd {
	own := []string{"--kubeconfig=" + e.Kubeconfig, "--cache-dir=" + e.path("kubectl-cache")}
	return exec.CommandContext(ctx, filepath.Join(e.Bin, "kubectl"), append(own, arguments...)...)
}

// Kubectl runs kubectl as the administrator and returns its standard output.
// An error includes the arguments and the standard error output.
func (e *Env) Kubectl(ctx context.Context, arguments ...string) (string, error) {
	return e.kubectl(ctx, "", arguments...)
}

func (e *Env) kubectl(ctx context.Context, input string, arguments ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var stderr strings.Builder
	command := e.Command(ctx, arguments...)
	command.Stdin, command.Stderr = strings.NewReader(input), &stderr
	out, err := command.Output()
	if err != nil {
		err = fmt.Errorf("kubectl %s: %w\n%s", strings.Join(arguments, " "), err, stderr.String())
	}
	return string(out), err
}

// Apply applies YAML manifests on the server side. Objects without a namespace get the given one.
func (e *Env) Apply(ctx context.Context, namespace, manifests string) error {
	_, err := e.kubectl(ctx, manifests, "apply", "--server-side", "--force-conflicts", "--namespace="+namespace, "-f", "-")
	return err
}

// ApplyCRDs applies the definitions of this repository and waits until they are established.
func (e *Env) ApplyCRDs(ctx context.Context) error {
	dir := e.options.CRDs
	if dir == "" {
		root, err := ModuleRoot()
		if err != nil {
			return err
		}
		dir = filepath.Join(root, "deploy", "crds")
	}
	if _, err := e.Kubectl(ctx, "apply", "--server-side", "--validate=false", "-f", dir); err != nil {
		return err
	}
	// kubectl wait --for=condition fails on a definition that has no conditions yet.
	_, err := e.Kubectl(ctx, "wait", `--for=jsonpath={.status.conditions[?(@.type=="Established")].status}=True`, "--timeout=2m", "-f", dir)
	return err
}

// ModuleRoot returns the nearest directory at or above the working directory that has deploy/crds.
func ModuleRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "deploy", "crds")); err == nil {
			return dir, nil
		}
	}
	return "", errors.New("deploy/crds not found: run this inside the kaas repository")
}

// Namespace creates a namespace with a random name and returns the name.
func (e *Env) Namespace(ctx context.Context) (string, error) {
	name := "test-" + strings.ToLower(rand.Text()[:8])
	return name, e.Do(ctx, http.MethodPost, "/api/v1/namespaces", map[string]any{"metadata": map[string]any{"name": name}}, nil)
}

// StatusError is a response of the API server with a status of 300 or more.
type StatusError struct {
	Code    int
	Message string
}

func (e *StatusError) Error() string { return e.Message }

// Do sends one request as the administrator, which is much cheaper than running kubectl. It encodes
// in and decodes the response into out as JSON; either may be nil. PATCH sends a merge patch.
func (e *Env) Do(ctx context.Context, method, path string, in, out any) error {
	var body []byte
	if in != nil {
		var err error
		if body, err = json.Marshal(in); err != nil {
			return err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, e.URL+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+e.token)
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := (&http.Client{Transport: e.transport, Timeout: requestTimeout}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil {
		return err
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		return &StatusError{Code: response.StatusCode, Message: fmt.Sprintf("%s %s: %s: %s", method, path, response.Status, body)}
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(body, out)
}
