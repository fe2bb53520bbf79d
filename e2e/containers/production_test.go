//go:build containers

package containers

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
)

// quickChecks keep the image's command, and make the engine run it often.
var quickChecks = []string{"--health-interval=300ms", "--health-start-period=1ms", "--health-retries=1"}

func TestHealthCheckNeedsNoAddressLoginOrShell(t *testing.T) {
	t.Parallel()
	c := start(t, slices.Concat(quickChecks, []string{
		"--read-only", "--cap-drop=ALL", "--user=1234:0", productionImage, "broker", "--override=http.address=",
		"--override=listeners=SASL_PLAINTEXT://:7000", "--override=sasl.enabled.mechanisms=SCRAM-SHA-512",
	})...)
	c.awaitHealth(t, "healthy")
	output, err := c.try("sh", "-c", "true")
	if err == nil {
		t.Errorf("the production image has a shell: %s", output)
	}
	mustContain(t, output, "executable file not found")
}

// A broker on a new volume waits for its bucket. Another container on its network must not hide that.
func TestBrokerThatIsNotReadyIsUnhealthy(t *testing.T) {
	t.Parallel()
	ready := start(t, slices.Concat(quickChecks, []string{productionImage})...)
	waiting := start(t, slices.Concat(quickChecks, []string{
		"--network=container:" + string(ready), "--env=AWS_ACCESS_KEY_ID=a", "--env=AWS_SECRET_ACCESS_KEY=b",
		"--env=AWS_EC2_METADATA_DISABLED=true", "--env=AWS_REGION=us-east-1", "--env=AWS_ENDPOINT_URL=http://127.0.0.1:1",
		"--env=KAFKA_OBJECT_STORAGE_URL=s3://away", "--env=KAFKA_HTTP_ADDRESS=", productionImage,
	})...)
	ready.awaitHealth(t, "healthy")
	testutil.Await(t, "the engine has the reason", func() bool {
		return strings.Contains(waiting.inspect(t, "{{json .State.Health.Log}}"), "not ready: bucket: waiting for")
	})
	waiting.awaitHealth(t, "unhealthy")
}

func TestEphemeralBrokerRefusesAVolumeWithData(t *testing.T) {
	t.Parallel()
	volume := run(t, "docker", "volume", "create") + ":/data"
	for _, flags := range [][]string{{"--ephemeral"}, nil} {
		c := start(t, slices.Concat([]string{"--read-only", "--volume", volume, productionImage, "broker"}, flags)...)
		c.run(t, "kaas", "health", "--wait", "1m")
		c.run(t, "kaas", "topics", "create", "orders") // fails if the ephemeral broker has kept it
		run(t, "docker", "stop", string(c))
	}
	output, err := try("docker", "run", "--rm", "--volume", volume, productionImage, "broker", "--ephemeral")
	if err == nil {
		t.Error("the broker started")
	}
	mustContain(t, output, "the log directory /data holds data")
}

func TestComposeFile(t *testing.T) {
	t.Parallel()
	compose := func(arguments ...string) {
		run(t, slices.Concat([]string{client("env/bin/docker-compose"), "--file=../../deploy/compose.yaml"}, arguments)...)
	}
	t.Cleanup(func() { compose("down", "--volumes") })
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	connect := func() *kgo.Client {
		client, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("orders"))
		testutil.Must(t, err)
		return client
	}

	compose("up", "--wait", "--no-build")
	producer := connect()
	err := producer.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("kept")}).FirstErr()
	producer.Close()
	testutil.Must(t, err)
	compose("down")

	compose("up", "--wait", "--no-build")
	consumer := connect()
	defer consumer.Close()
	fetches := consumer.PollFetches(ctx)
	testutil.Must(t, fetches.Err())
	if records := fetches.Records(); len(records) != 1 || string(records[0].Value) != "kept" {
		t.Errorf("a new container serves %v", records)
	}
	read := run(t, "docker", "run", "--rm", "--network=kaas_default", productionImage,
		"consume", "orders", "--from-beginning", "--exit", "--bootstrap=kaas:19092")
	mustContain(t, read, "kept")
}
