package clientconfig

import (
	"strings"
	"testing"
)

func TestSeedWithABadPort(t *testing.T) {
	t.Parallel()
	for _, seed := range []string{"a:x", "a:", "a:65536", "a:-1", "[::1]:9092;"} {
		if _, err := (Config{}).Seeds("b:1," + seed); err == nil || !strings.Contains(err.Error(), seed+" has an invalid port") {
			t.Errorf("%s: %v", seed, err)
		}
	}
	if _, err := (Config{}).Seeds("a,a:65535,[::1]:1,[::1],::1"); err != nil {
		t.Error(err)
	}
}
