package config

import (
	"math"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestEphemeralDefaultsLoseToEverySetting(t *testing.T) {
	t.Parallel()
	b, warnings, err := LoadEphemeral(nil, nil, nil)
	testutil.Must(t, err)
	if b.GroupInitialRebalanceDelayMs != 0 || b.GroupStreamsInitialRebalanceDelayMs != 0 ||
		b.TopicDefaults.FlushMessages != math.MaxInt64 || len(warnings) > 0 {
		t.Errorf("the defaults are %+v, with the warnings %v", b, warnings)
	}
	b, _, err = LoadEphemeral(nil, []string{"KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=7"},
		[]string{"group.streams.initial.rebalance.delay.ms=8"})
	testutil.Must(t, err)
	if b.GroupInitialRebalanceDelayMs != 7 || b.GroupStreamsInitialRebalanceDelayMs != 8 {
		t.Errorf("the delays are %d and %d", b.GroupInitialRebalanceDelayMs, b.GroupStreamsInitialRebalanceDelayMs)
	}
}
