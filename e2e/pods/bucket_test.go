//go:build pods

package pods

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/process"
	"kaas/internal/testkit/s3env"
)

var bucketAddress = os.Getenv("NODE_IP") + ":9000"

// bucketValues begin with further keys of config.
var bucketValues = fmt.Sprintf(`
  object.storage.interval.ms: 1000
  log.initial.task.delay.ms: 1
  log.retention.check.interval.ms: 500
objectStorage: {url: "s3://%s/shop", endpoint: "http://%s", region: %s, credentialsSecret: bucket, tiering: true}
`, s3env.Bucket, bucketAddress, s3env.Region)

const tieredTopic = `
apiVersion: kaas.io/v1alpha1
kind: KafkaTopic
metadata: {name: events, namespace: streams}
spec:
  partitions: 3
  config: {remote.storage.enable: true, local.retention.ms: 1}
`

// startBucket runs MinIO on the node's loopback address, and a proxy through which the pods reach it.
func startBucket(t *testing.T) {
	server, err := s3env.Start(s3env.MinIO, t.TempDir())
	process.Must(t, err)
	t.Cleanup(server.Stop)
	target, err := url.Parse(server.Endpoint)
	process.Must(t, err)
	listener, err := net.Listen("tcp", bucketAddress)
	process.Must(t, err)
	proxy := &httptest.Server{Listener: listener, Config: &http.Server{Handler: httputil.NewSingleHostReverseProxy(target)}}
	proxy.Start()
	t.Cleanup(proxy.Close)
}

func createBucketSecret(t *testing.T) {
	kubectl(t, "create", "secret", "generic", "bucket",
		"--from-literal=AWS_ACCESS_KEY_ID="+s3env.AccessKey, "--from-literal=AWS_SECRET_ACCESS_KEY="+s3env.SecretKey)
}

// tierLines returns when the records of events are only in the bucket.
func tierLines(t *testing.T) {
	apply(t, tieredTopic)
	eventually(t, func() error { return checkLeaders(t, 3, "events") })
	client := newClient(t, kgo.DefaultProduceTopic("events"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	defer client.Close()
	var records []*kgo.Record
	for _, line := range lines() {
		records = append(records, kgo.StringRecord(line))
	}
	process.Must(t, client.ProduceSync(t.Context(), records...).FirstErr())
	eventually(t, func() error {
		starts, err := kadm.NewClient(client).ListLocalLogStartOffsets(t.Context(), "events")
		var evicted int64
		starts.Each(func(start kadm.ListedOffset) { evicted += start.Offset })
		if err == nil && evicted != lineCount {
			err = fmt.Errorf("the local logs start at %v", starts)
		}
		return err
	})
}

// restoreFromBucket follows docs/object-storage.md.
func restoreFromBucket(t *testing.T) {
	tierLines(t)
	kubectl(t, "wait", "kafkacluster/kaas", "--for", "condition=BackedUp", "--timeout", patience.String())
	topics := func() string {
		return kubectl(t, "get", "kt", "--all-namespaces", "--selector", "!kaas.io/internal", "-o",
			`jsonpath={range .items[*]}{.metadata.namespace}/{.metadata.name} {.status.topicId}{"\n"}{end}`)
	}
	before := topics()

	kubectl(t, "delete", "statefulset/kaas", "pvc/kaas-data", "--cascade=foreground")
	process.Must(t, os.RemoveAll(filepath.Join(os.Getenv("NODE_DIR"), "volume")))
	createVolume(t, "replacement")
	// The Job must create these with the chart's Roles.
	kubectl(t, "delete", "kt/orders")
	kubectl(t, "delete", "kt", "--all", "--namespace", "shop")

	helm(t, "upgrade", severalValues, "--install", "--set", "broker.replicas=3,restore.enabled=true", "--wait", "--wait-for-jobs", "--timeout", patience.String())
	log := kubectl(t, "logs", "--tail=-1", "-l", "app.kubernetes.io/component=restore")
	if t.Log(log); !strings.Contains(log, "restored into /data") {
		t.Error("the Job does not report a restore")
	}
	helm(t, "upgrade", severalValues, "--set", "broker.replicas=3,restore.enabled=false", "--wait", "--timeout", patience.String())
	awaitBrokers(t, 3, "events")
	eventually(t, func() error {
		if now := topics(); now != before {
			return fmt.Errorf("the topics are\n%sand were\n%s", now, before)
		}
		return nil
	})
	checkLines(t, bootstrap)
	checkLinesOf(t, bootstrap, "events")
	checkCommittedOffsets(t)
	nothingWasDenied(t)
}
