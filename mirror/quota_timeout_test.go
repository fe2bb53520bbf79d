package mirror

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestThrottleTimeIsNoSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var known throttles
		began := time.Now()
		ctx, cancel := known.withTimeout(t.Context(), metadataTimeout)
		defer cancel()
		known.OnBrokerThrottle(kgo.BrokerMetadata{}, time.Minute, true)
		<-ctx.Done()
		took, cause := time.Since(began), context.Cause(ctx)
		if took != time.Minute+metadataTimeout || !errors.Is(cause, context.DeadlineExceeded) {
			t.Errorf("the request has ended after %v: %v", took, cause)
		}
	})
}
