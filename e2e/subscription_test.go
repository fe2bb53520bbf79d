//go:build e2e || conformance

package e2e

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
)

// advertiseTelemetry makes kaas advertise the telemetry requests, by a subscription that matches
// no client.
func advertiseTelemetry(t *testing.T, b *harness.Broker) {
	t.Helper()
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: "nobody",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "match", Value: new("client_id=nobody")}},
	}}
	response, err := request.RequestWith(testContext(t), b.Client(t))
	must(t, err)
	must(t, kerr.ErrorForCode(response.Resources[0].ErrorCode))
	eventually(t, time.Minute, func() error {
		if !targetIsKafka() && !serves(t, b, kmsg.PushTelemetry.Int16()) {
			return errors.New("PushTelemetry is not advertised")
		}
		return nil
	})
}
