package config

import (
	"strings"
	"testing"
)

func TestObjectStorageKeys(t *testing.T) {
	t.Parallel()
	b, warnings, err := LoadBroker(nil, []string{"KAFKA_OBJECT_STORAGE_URL=s3://backups/shop"}, nil)
	if err != nil || len(warnings) > 0 || b.ObjectStorageURL != "s3://backups/shop" || b.ObjectStorageIntervalMs != 10_000 || b.ObjectStorageRestoreWindowMs != dayMs {
		t.Fatalf("%+v, %v, %v", b, warnings, err)
	}
	for setting, want := range map[string]string{
		"object.storage.url=https://minio:9000/backups": "AWS_ENDPOINT_URL",
		"object.storage.url=backups":                    "s3://bucket/prefix",
		"object.storage.url=s3://id:hunter2@backups":    "credentials",
		"object.storage.uri=s3://backups":               "set object.storage.url instead",
		"object.storage.bucket=backups":                 "s3://bucket/prefix",
		"object.storage.secret.key=hunter2":             "AWS_",
		"object.storage.interval.ms=0":                  "100 to",
		"object.storage.restore.window.ms=-1":           "0 to",
		"object.storage.restore.windows.ms=604800000":   "set object.storage.restore.window.ms instead",
	} {
		key, _, _ := strings.Cut(setting, "=")
		_, _, err := LoadBroker(nil, nil, []string{setting})
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), key) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v; want the key, %q and no password", setting, err, want)
		}
	}
}
