//go:build packages

package packages

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
)

type imageConfig struct {
	Architecture string
	Config       struct {
		User, WorkingDir     string
		Entrypoint, Cmd, Env []string
		Volumes              map[string]struct{}
	}
}

// unpackImage follows the OCI layout from index.json to the layers and returns the root file system.
func unpackImage(t *testing.T, arch string) (root string, config imageConfig) {
	t.Helper()
	layout, root := t.TempDir(), t.TempDir()
	run(t, layout, "tar", "-xf", packageFile(t, arch, ".oci.tar"))
	type descriptor struct{ Digest string }
	blob := func(d descriptor) string {
		return filepath.Join(layout, "blobs", strings.Replace(d.Digest, ":", "/", 1))
	}
	read := func(path string, into any) {
		data, err := os.ReadFile(path)
		must(t, err)
		must(t, json.Unmarshal(data, into))
	}
	var index struct{ Manifests []descriptor }
	var manifest struct {
		Config descriptor
		Layers []descriptor
	}
	read(filepath.Join(layout, "index.json"), &index)
	read(blob(index.Manifests[0]), &manifest)
	read(blob(manifest.Config), &config)
	for _, layer := range manifest.Layers {
		run(t, root, "tar", "--numeric-owner", "-xzf", blob(layer))
	}
	must(t, os.Chmod(root, 0o755))
	return root, config
}

// TestImage starts the image as an engine would: with its own files, command, variables and user.
func TestImage(t *testing.T) {
	t.Parallel()
	root, image := unpackImage(t, runtime.GOARCH)
	config := image.Config
	var user syscall.Credential
	if _, err := fmt.Sscanf(config.User, "%d:%d", &user.Uid, &user.Gid); err != nil || user.Uid == 0 {
		t.Fatalf("the user is %q, want a numeric one other than root", config.User)
	}
	if _, ok := config.Volumes["/data"]; !ok {
		t.Errorf("the volumes are %v, want /data", config.Volumes)
	}
	certificates, err := os.ReadFile(root + "/etc/ssl/certs/ca-certificates.crt")
	must(t, err)
	if !x509.NewCertPool().AppendCertsFromPEM(certificates) {
		t.Error("the image has no CA certificates")
	}
	dockerfile, err := os.ReadFile(repository + "/Dockerfile")
	must(t, err)
	for _, line := range []string{"USER " + config.User, "ENV " + strings.Join(config.Env, " "), "WORKDIR " + config.WorkingDir,
		fmt.Sprintf("ENTRYPOINT %q", config.Entrypoint), fmt.Sprintf("CMD %q", config.Cmd)} {
		if !strings.Contains(string(dockerfile), "\n"+line+"\n") {
			t.Errorf("the Dockerfile differs from the image: it lacks %s", line)
		}
	}

	n := newNamespace(t)
	must(t, os.Mkdir(root+"/proc", 0o755))
	n.mount(t, "proc", root+"/proc", "proc", syscall.MS_RDONLY, "")
	start := func(args ...string) *harness.Broker {
		return n.startBroker(t, &exec.Cmd{
			Path: config.Entrypoint[0], Args: slices.Concat(config.Entrypoint, args), Env: config.Env, Dir: config.WorkingDir,
			SysProcAttr: &syscall.SysProcAttr{Chroot: root, Credential: &user},
		}, "127.0.0.2:9092") // a broker that listens on 127.0.0.1 only does not answer here
	}
	b := start(config.Cmd...)
	roundTrip(t, b, "first")
	client := http.Client{Transport: &http.Transport{DialContext: n.dial, DisableKeepAlives: true}}
	process.Eventually(t, "/readyz answers on all addresses", func() bool {
		response, err := client.Get("http://127.0.0.2:8080/readyz")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	b.StopCleanly()
	_, err = os.Stat(root + "/data/meta.properties")
	must(t, err)

	b = start("broker", "--dev")
	roundTrip(t, b, "in memory")
	b.StopCleanly()

	b = start(config.Cmd...)
	roundTrip(t, b, "second", "first")
	b.StopCleanly()
}

// TestServicesOfOtherImages replaces the container of a compose service and keeps only its volume.
func TestServicesOfOtherImages(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, mountPoint, env string
		user                  syscall.Credential
	}{
		{"Confluent", "/var/lib/kafka/data", "KAFKA_NODE_ID=1", syscall.Credential{Uid: 65532, Gid: 65532}},
		{"Bitnami with its user", "/bitnami", "KAFKA_CFG_NODE_ID=0", syscall.Credential{Uid: 1001}},
		{"Apache without a volume", "", "KAFKA_LOG_DIRS=/tmp/logs", syscall.Credential{Uid: 65532, Gid: 65532}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			volume := filepath.Join(t.TempDir(), "volume")
			var earlier []string
			for _, value := range []string{"first", "second"} {
				root, image := unpackImage(t, runtime.GOARCH)
				n := newNamespace(t)
				must(t, os.Mkdir(root+"/proc", 0o755))
				n.mount(t, "proc", root+"/proc", "proc", syscall.MS_RDONLY, "")
				if c.mountPoint != "" {
					if earlier == nil { // as an engine fills a new named volume
						run(t, root, "cp", "-a", root+c.mountPoint, volume)
					}
					n.mount(t, volume, root+c.mountPoint, "", syscall.MS_BIND, "")
				}
				config := image.Config
				b := n.startBroker(t, &exec.Cmd{
					Path: config.Entrypoint[0], Args: slices.Concat(config.Entrypoint, config.Cmd), Env: append(config.Env, c.env), Dir: config.WorkingDir,
					SysProcAttr: &syscall.SysProcAttr{Chroot: root, Credential: &c.user},
				}, "127.0.0.1:9092")
				roundTrip(t, b, value, earlier...)
				b.StopCleanly()
				if warned := strings.Contains(b.Log(), "is on no volume"); warned != (c.mountPoint == "") {
					t.Errorf("the broker warns that its data is on no volume: %t", warned)
				}
				if c.mountPoint == "" {
					return
				}
				earlier = append(earlier, value)
			}
		})
	}
}
