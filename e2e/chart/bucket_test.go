//go:build kubernetes

package chart

import (
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"kaas/e2e/process"
)

const withBucket = `
storage: {pool: [{name: fast, existingClaim: ssd}]}
broker: {env: [{name: AWS_PROFILE, value: kaas}]}
objectStorage:
  url: s3://backups/shop
  endpoint: https://s3.example.test:9000
  addressingStyle: virtual
  region: eu-west-1
  credentialsSecret: bucket
  caSecret: authority
  serviceAccountAnnotations: {example.test/role: kaas}
  tiering: true
  cache:
    size: 20Gi
    volume: {ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 24Gi}}}}}}
`

const restoring = withBucket + `restore: {enabled: true, at: "2026-03-01T10:00:00Z", force: true, skipDamaged: true}`

const drill = `{objectStorage: {credentialsSecret: read-only}, restore: {enabled: true, url: "s3://backups/shop", copy: true}}`

// workload is a StatefulSet or a Job.
type workload struct {
	Metadata struct{ Name string }
	Spec     struct {
		Replicas int
		Template struct {
			Metadata struct{ Labels map[string]string }
			Spec     struct {
				ServiceAccountName string
				Containers         []struct {
					Args         []string
					Env          []struct{ Name, Value string }
					VolumeMounts []struct{ MountPath string }
				}
			}
		}
	}
}

func renderWorkload(t *testing.T, values, file string) (w workload) {
	t.Helper()
	process.Must(t, yaml.Unmarshal([]byte(template(t, values, "--show-only", "templates/"+file)), &w))
	return w
}

func TestBucketReachesTheBrokers(t *testing.T) {
	b := loadBroker(t, withBucket, "192.0.2.1")
	if got, want := fmt.Sprintln(b.ObjectStorageURL, b.ObjectStorageCacheDir, b.ObjectStorageCacheBytes, b.IsSet("remote.log.storage.system.enable")),
		"s3://backups/shop /cache 21474836480 true\n"; got != want {
		t.Errorf("the broker has %s, want %s", got, want)
	}
	container := fmt.Sprint(renderWorkload(t, withBucket, "broker.yaml").Spec.Template.Spec.Containers)
	for _, want := range []string{"AWS_ENDPOINT_URL https://s3.example.test:9000", "AWS_S3_ADDRESSING_STYLE virtual", "AWS_REGION eu-west-1", "AWS_SECRET_ACCESS_KEY", "AWS_CA_BUNDLE", "{/cache}"} {
		if !strings.Contains(container, want) {
			t.Errorf("the broker lacks %q: %s", want, container)
		}
	}
	if text := template(t, withBucket); strings.Count(text, "example.test/role") != 1 || strings.Count(text, "name: AWS_ACCESS_KEY_ID") != 1 {
		t.Errorf("only the broker must get the role and the credentials:\n%s", text)
	}
	if text := template(t, "{}"); strings.Contains(text, "AWS_") || strings.Contains(text, "/cache") || strings.Contains(text, "kind: Job") {
		t.Errorf("a release without a bucket has parts of one:\n%s", text)
	}
	if template(t, "{}") != template(t, "{objectStorage: null, restore: null}") {
		t.Error("the values of an earlier release give another result")
	}
}

// A key that the chart wrote by default would confirm the loss of a values file.
func TestOnlyConfigConfirmsAWeakerSetting(t *testing.T) {
	plain := loadBroker(t, "{}", "192.0.2.1")
	confirming := loadBroker(t, `config: {object.storage.url: "", authorizer: {class: {name: ""}}}`, "192.0.2.1")
	for _, key := range []string{"object.storage.url", "authorizer.class.name"} {
		if plain.IsSet(key) || !confirming.IsSet(key) {
			t.Errorf("%s is set by default: %v, and by config: %v", key, plain.IsSet(key), confirming.IsSet(key))
		}
	}
}

func TestRestoreJobRunsInPlaceOfTheBrokers(t *testing.T) {
	brokers, job := renderWorkload(t, restoring, "broker.yaml"), renderWorkload(t, restoring, "restore.yaml")
	pod := job.Spec.Template
	container := pod.Spec.Containers[0]
	got := fmt.Sprintln(brokers.Spec.Replicas, pod.Spec.ServiceAccountName, pod.Metadata.Labels["app.kubernetes.io/component"], container.Args, container.VolumeMounts, len(container.Env))
	want := "0 kaas-broker restore [restore s3://backups/shop --kubernetes --config /etc/kaas/server.properties --at=2026-03-01T10:00:00Z --force --skip-damaged] " +
		"[{/etc/kaas} {/data} {/pool/fast} {/etc/kaas-bucket-ca}] 7\n"
	if got != want {
		t.Errorf("got  %swant %s", got, want)
	}
	if other := renderWorkload(t, drill, "restore.yaml"); other.Metadata.Name == job.Metadata.Name {
		t.Error("another restore has the same Job, whose pod cannot change")
	}
	if b := loadBroker(t, drill, "192.0.2.1"); b.ObjectStorageURL != "" {
		t.Errorf("the brokers of a drill use %s", b.ObjectStorageURL)
	}
}

func TestRefusedValuesOfTheBucket(t *testing.T) {
	for values, want := range map[string]string{
		"objectStorage: {url: 'https://s3.example.test/b'}":                     "/objectStorage/url",
		"objectStorage: {url: 's3://id:secret@backups'}":                        "/objectStorage/url",
		"objectStorage: {url: 's3://backups', endpoint: s3.example.test}":       "/objectStorage/endpoint",
		"objectStorage: {url: 's3://backups', cache: {size: 1Mi}}":              "at least 16Mi",
		"objectStorage: {tiering: true}":                                        "needs objectStorage.url",
		"objectStorage: {credentialsSecret: bucket}":                            "no backup is made",
		"config: {object.storage.url: 's3://backups'}":                          "it follows from objectStorage",
		withBucket + "config: {object.storage.url: ''}":                         "it follows from objectStorage",
		"restore: {enabled: true}":                                              "needs objectStorage.url or restore.url",
		"restore: {enabled: true, url: 's3://backups/of-the-running-cluster'} ": "set restore.copy for a drill",
	} {
		if _, err := helm(t, values, "template", "kaas", chart); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
}
