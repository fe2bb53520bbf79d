package server

import (
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
)

// A job asks for something, sends its records with acks=0, and ends without reading the response.
func TestRecordsBehindASlowerRequestOutliveTheirProducer(t *testing.T) {
	t.Parallel()
	const requests = 40
	c := startIn(t, t.TempDir())
	for round := range 8 {
		topic := fmt.Sprint("t", round)
		c.fill(topic, 0, nil)
		slow := &kmsg.MetadataRequest{Version: 9, AllowAutoTopicCreation: true,
			Topics: []kmsg.MetadataRequestTopic{{Topic: new("new-" + topic)}}}
		produce := &kmsg.ProduceRequest{Version: 9, Topics: []kmsg.ProduceRequestTopic{{
			Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: testutil.SampleBatch()}},
		}}}
		var formatter kmsg.RequestFormatter
		frames := slices.Concat(formatter.AppendRequest(nil, slow, 1),
			slices.Repeat(formatter.AppendRequest(nil, produce, 2), requests))

		job, err := net.Dial("tcp", c.Addr("PLAINTEXT").String())
		testutil.Must(t, err)
		_, err = job.Write(frames) // a new socket takes them at once
		testutil.Must(t, err)
		if resets := round%2 == 1; resets {
			testutil.Must(t, job.(*net.TCPConn).SetLinger(0))
		}
		testutil.Must(t, job.Close())
		testutil.Eventually(t, func() error {
			if end := c.store.Get(topic, 0).LogEndOffset(); end != requests {
				return fmt.Errorf("round %d: %d of %d records are stored", round, end, requests)
			}
			return nil
		})
	}
}

func TestTelemetryIsAdvertisedOnlyWithASubscription(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir())
	await := func(want int) {
		t.Helper()
		testutil.Eventually(t, func() error {
			listed := 0
			for _, api := range callAs(t, c.Server, "", &kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse).ApiKeys {
				if key := kmsg.Key(api.ApiKey); key == kmsg.GetTelemetrySubscriptions || key == kmsg.PushTelemetry {
					listed++
				}
			}
			if listed != want {
				return fmt.Errorf("%d telemetry requests are advertised, want %d", listed, want)
			}
			return nil
		})
	}
	subscribe := func(metrics string) {
		t.Helper()
		if code := c.alter(kmsg.ConfigResourceTypeClientMetrics, "apps", "metrics", metrics); code != 0 {
			t.Fatalf("metrics=%s: error code %d", metrics, code)
		}
	}
	await(0)
	subscribe("*")
	await(2)
	subscribe("")
	await(0)
	// A client that connected earlier still asks.
	late := callAs(t, c.Server, "", &kmsg.GetTelemetrySubscriptionsRequest{}).(*kmsg.GetTelemetrySubscriptionsResponse)
	if late.ErrorCode != 0 || len(late.RequestedMetrics) > 0 {
		t.Errorf("after the subscription's deletion: %+v", late)
	}
}
