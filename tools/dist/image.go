package main

import (
	"bytes"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/distribution/reference"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// imageUser is the user and group. It is numeric so that Kubernetes can verify runAsNonRoot.
const imageUser = 65532

// packImage returns an image archive. An empty name is kaas:VERSION.
func packImage(b build, name string) ([]byte, error) {
	if name == "" {
		name = "kaas:" + strings.ReplaceAll(b.version, "+", "_")
	}
	named, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return nil, fmt.Errorf("image name %q: %w", name, err)
	}
	tagged, hasTag := named.(reference.NamedTagged)
	if _, hasDigest := named.(reference.Digested); !hasTag || hasDigest {
		return nil, fmt.Errorf("image name %q must have the form NAME:TAG", name)
	}
	image, err := newImage(b)
	if err == nil && b.testFiles != nil {
		image, err = newTestImage(image, b)
	}
	if err != nil {
		return nil, err
	}
	entries, err := imageLayout(image, tagged, b.arch)
	if err != nil {
		return nil, err
	}
	return tarOf(entries, b.time)
}

// newImage must stay in step with the Dockerfile.
func newImage(b build) (v1.Image, error) {
	entries := []entry{
		{name: "etc/", mode: 0o755},
		{name: "etc/group", mode: 0o644, data: fmt.Appendf(nil, "kaas:x:%d:\n", imageUser)},
		{name: "etc/passwd", mode: 0o644, data: fmt.Appendf(nil, "kaas:x:%d:%[1]d:kaas:/data:/sbin/nologin\n", imageUser)},
		{name: "etc/ssl/", mode: 0o755},
		{name: "etc/ssl/certs/", mode: 0o755},
		{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, data: rootCertificates()},
		{name: "tmp/", mode: 0o1777},
		{name: "tmp/kafka-logs/", mode: 0o1777},
		{name: "tmp/kraft-combined-logs/", mode: 0o1777},
		{name: "usr/", mode: 0o755},
		{name: "usr/bin/", mode: 0o755},
		{name: "usr/bin/kaas", mode: 0o755, data: b.binary},
	}
	if b.bench != nil {
		entries = append(entries, entry{name: "usr/bin/kaas-bench", mode: 0o755, data: b.bench})
	}
	// A new named volume gets the owner and mode of the directory that it covers. These are the places
	// of the common Kafka images. Group 0 is the group of any other --user.
	for _, dir := range []string{"bitnami/", "bitnami/kafka/", "bitnami/kafka/data/", "data/", "kafka/", "kafka/data/",
		"var/", "var/lib/", "var/lib/kafka/", "var/lib/kafka/data/"} {
		entries = append(entries, entry{name: dir, mode: 0o775, owner: imageUser})
	}
	created := v1.Time{Time: b.time}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err := mutate.ConfigFile(base, &v1.ConfigFile{
		OS: "linux", Architecture: b.arch, Created: created, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			User:       fmt.Sprintf("%d:%[1]d", imageUser),
			Entrypoint: []string{"/usr/bin/kaas"},
			Cmd:        []string{"broker"},
			Healthcheck: &v1.HealthConfig{
				Test:     []string{"CMD", "/usr/bin/kaas", "health"},
				Interval: 5 * time.Second, Timeout: 5 * time.Second, StartPeriod: 10 * time.Minute,
			},
			// A KAFKA_ variable would override a mounted file.
			Env:          []string{"PATH=/usr/bin", "KAAS_IMAGE=true"},
			WorkingDir:   "/data",
			Volumes:      map[string]struct{}{"/data": {}},
			ExposedPorts: map[string]struct{}{"9092/tcp": {}, "8080/tcp": {}},
			Labels:       map[string]string{"org.opencontainers.image.title": "kaas", "org.opencontainers.image.version": b.version},
		},
	})
	if err != nil {
		return nil, err
	}
	return withLayer(image, entries, b.time)
}

func withLayer(image v1.Image, entries []entry, created time.Time) (v1.Image, error) {
	root, err := tarOf(entries, created)
	if err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(root)), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}
	history := v1.History{Created: v1.Time{Time: created}, CreatedBy: "make dist"}
	return mutate.Append(image, mutate.Addendum{Layer: layer, History: history})
}

// rootCertificates returns Mozilla's trust store as pinned in go.mod. The build machine's store
// could hold private authorities. PEM cannot express constraints, so constrained roots are left out.
func rootCertificates() []byte {
	var out []byte
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return out
}

// imageLayout returns an OCI image layout, which containerd and Podman read, together with the
// manifest.json that `docker load` reads. Both refer to the same blobs.
func imageLayout(image v1.Image, name reference.NamedTagged, arch string) ([]entry, error) {
	entries := []entry{{name: "blobs/", mode: 0o755}, {name: "blobs/sha256/", mode: 0o755}}
	var failed error
	addBlob := func(data []byte, err error) string {
		digest, _, hashErr := v1.SHA256(bytes.NewReader(data))
		failed = errors.Join(failed, err, hashErr)
		path := "blobs/sha256/" + digest.Hex
		entries = append(entries, entry{name: path, mode: 0o644, data: data})
		return path
	}
	addJSON := func(path string, value any) {
		data, err := json.Marshal(value)
		failed = errors.Join(failed, err)
		entries = append(entries, entry{name: path, mode: 0o644, data: data})
	}
	layers, err := image.Layers()
	if err != nil {
		return nil, err
	}
	docker := tarball.Descriptor{Config: addBlob(image.RawConfigFile()), RepoTags: []string{reference.FamiliarString(name)}}
	for _, layer := range layers {
		docker.Layers = append(docker.Layers, addBlob(compressed(layer)))
	}
	addBlob(image.RawManifest())
	descriptor, err := partial.Descriptor(image)
	if err != nil {
		return nil, err
	}
	descriptor.ArtifactType = "" // an image, not an artifact
	descriptor.Platform = &v1.Platform{OS: "linux", Architecture: arch}
	// The kubelet looks an image up by its fully qualified name.
	descriptor.Annotations = map[string]string{"io.containerd.image.name": name.String(), "org.opencontainers.image.ref.name": name.Tag()}
	addJSON("index.json", v1.IndexManifest{SchemaVersion: 2, MediaType: types.OCIImageIndex, Manifests: []v1.Descriptor{*descriptor}})
	addJSON("manifest.json", tarball.Manifest{docker})
	addJSON("oci-layout", map[string]string{"imageLayoutVersion": "1.0.0"})
	return entries, failed
}

func compressed(layer v1.Layer) ([]byte, error) {
	r, err := layer.Compressed()
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(r)
	return data, errors.Join(err, r.Close())
}
