package serde

import (
	"strings"
	"testing"
)

func TestPasswordThatLooksLikeAPortIsNotQuoted(t *testing.T) {
	t.Parallel()
	for _, separator := range []string{"/", "?", "#"} {
		_, _, err := parseURLs("http://name:123" + separator + "hunter2@127.0.0.1")
		if err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("with %s: %v", separator, err)
		}
	}
}
