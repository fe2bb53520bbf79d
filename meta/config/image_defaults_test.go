package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestImageDefaultsLoseAgainstEverySetting(t *testing.T) {
	t.Parallel()
	const own, apache, bitnami = "/etc/kaas/server.properties", "/mnt/shared/config/server.properties", "/bitnami/kafka/config/server.properties"
	for _, c := range []struct {
		path, text, env, want string
		leavesData            bool // stops the start if /data has data
	}{
		{own, "", "", ":8080 /data", false},
		{own, "http.address=127.0.0.1:8081", "", "127.0.0.1:8081 /data", false},
		{own, "http.address=\nlog.dirs=/a", "", " /a", false},
		{own, "log.dir=/a", "", ":8080 /a", true},
		{own, "", "KAFKA_CFG_HTTP_ADDRESS=:1 KAFKA_CFG_LOG_DIR=/a", ":1 /a", true},
		{own, "http.address=:1\nlog.dir=/a", "KAFKA_HTTP_ADDRESS=:2 KAFKA_LOG_DIR=/b", ":2 /b", false},
		{apache, "http.address=:1\nlog.dirs=/a", "", ":1 /a", true},
		{bitnami, "http.address=:1\nlog.dirs=/a", "KAFKA_CFG_LOG_DIRS=/b", ":1 /b", false},
	} {
		root := t.TempDir()
		for path, text := range map[string]string{c.path: c.text, "/data/meta.properties": ""} {
			if err := os.MkdirAll(filepath.Dir(root+path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(root+path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var files []string
		if c.path == own {
			files = []string{root + own}
		}
		b, _, err := loadBelow(containerRoot(root), files, append(strings.Fields(c.env), imageVariable+"=true"), nil)
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		if got := b.HTTPAddress + " " + strings.Join(b.LogDirs, ","); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
		if _, err := b.CheckContainer(false); (err != nil) != c.leavesData {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
