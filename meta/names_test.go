package meta

import "testing"

func TestDottedConfigKey(t *testing.T) {
	for key, want := range map[string]string{
		"":              "",
		"retentionMs":   "retention.ms",
		"retention.ms":  "retention.ms",
		"RETENTION_MS":  "RETENTION_MS",
		"SCRAM-SHA-512": "SCRAM-SHA-512",
	} {
		if got := DottedConfigKey(key); got != want {
			t.Errorf("DottedConfigKey(%q) = %q, want %q", key, got, want)
		}
	}
}
