package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestCredentialsInURLsAreNotShown(t *testing.T) {
	t.Parallel()
	keys := []string{"profiling.pyroscope.server.address", jwksKey, "listener.name.plaintext.oauthbearer." + jwksKey,
		registryPrefix + "url", bucketKey, "http.address"}
	for _, key := range keys {
		for _, url := range []string{"http://ann:hunter2@host:1", "http://hunter2@host", "ann:hunter2@host:1",
			"http://ann:a/hunter2@host", "http://host/?key=hunter2"} {
			b, warnings, err := LoadBroker(nil, nil, []string{key + "=" + url})
			shown := fmt.Sprint(warnings, err, RedactSetting(key+"="+url))
			if err == nil {
				shown += fmt.Sprint(b.Describe())
			}
			if strings.Contains(shown, "hunter2") {
				t.Errorf("%s=%s is shown: %.300s", key, url, shown)
			}
		}
	}
}
