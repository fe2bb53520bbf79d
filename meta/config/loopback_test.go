package config

import (
	"strings"
	"testing"
)

func TestListenerIsOnLoopbackUnlessClientsAreElsewhere(t *testing.T) {
	for _, c := range []struct{ env, settings, want string }{
		{"", "", "localhost:9092"},
		{"", "port=9093", "localhost:9093"},
		{"", "advertised.listeners=", "localhost:9092"},
		{"KUBERNETES_SERVICE_HOST=", "", "localhost:9092"},
		{"", "listeners=PLAINTEXT://:9092", ":9092"},
		{"", "advertised.listeners=PLAINTEXT://broker:19092", ":9092"},
		{"", "advertised.host.name=broker", ":9092"},
		{"", "host.name=192.0.2.1", "192.0.2.1:9092"},
		{"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:19092", "", ":19092"},
		{imageVariable + "=true", "", ":9092"},
		{imageVariable + "=true", "port=9093", ":9093"},
		{"KUBERNETES_SERVICE_HOST=192.0.2.1", "", ":9092"},
		{"MY_POD_NAME=kaas-0", "", ":9092"},
	} {
		for _, defaults := range []map[string]string{nil, ephemeralDefaults} {
			root := containerRoot(t.TempDir())
			b, _, err := loadWith(defaults, root, nil, strings.Fields(c.env), strings.Fields(c.settings))
			if err != nil {
				t.Fatalf("%+v: %v", c, err)
			}
			got := endpoint{host: b.Listeners[0].Host, port: b.Listeners[0].Port}.String()
			if got != "://"+c.want || b.LoopbackByDefault != strings.HasPrefix(c.want, "localhost") {
				t.Errorf("%+v: got %s, and LoopbackByDefault is %t", c, got, b.LoopbackByDefault)
			}
		}
	}
}
