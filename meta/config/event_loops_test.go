package config

import (
	"math"
	"strings"
	"testing"
)

func TestEventLoopsThatSettingsAskFor(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]int32{
		"":                                       0,
		"num.network.threads=1":                  1,
		"num.network.threads=3 num.io.threads=8": 11,
		"num.network.threads=1 num.io.threads=1": 2,
		"num.io.threads=16":                      19,
		"process.roles=broker,controller":        0,
		"process.roles=broker,controller num.network.threads=6": 14,
		"zookeeper.connect=zk:2181 num.network.threads=6":       14,
		"num.network.threads=2147483647 num.io.threads=8":       math.MaxInt32,
	} {
		b, _, err := LoadBroker(nil, nil, strings.Fields(settings))
		if err != nil {
			t.Fatalf("%q: %v", settings, err)
		}
		if b.NumNetworkThreads != want {
			t.Errorf("%q asks for %d event loops, want %d", settings, b.NumNetworkThreads, want)
		}
	}
}
