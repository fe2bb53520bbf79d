package objstore

import (
	"strings"
	"testing"
)

func TestParseURL(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]URL{
		"s3://kaas": {"kaas", ""}, "s3://kaas/": {"kaas", ""}, "S3://my.bucket/a/b//": {"my.bucket", "a/b/"}, "s3://kaas/a b%20+é@x": {"kaas", "a b%20+é@x/"},
	} {
		if got, err := ParseURL(text); got != want || err != nil || !IsURL(text) {
			t.Errorf("%s: %+v, %v; want %+v", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"s3:/kaas": "not s3://", "gs://kaas": "AWS_ENDPOINT_URL", "s3://localhost:9000/kaas": "AWS_ENDPOINT_URL", "s3:///a": "no valid bucket",
		"s3://key:hunter2@kaas": "credentials", "s3://key:hunter2/x@kaas": "credentials", "https://host/kaas?signature=hunter2": "query",
		"s3://kaas/a//b": `"//"`, "s3://kaas/../b": `".."`, "s3://kaas/a\nb": "printable", "s3://kaas/" + strings.Repeat("a", 513): "512 bytes",
	} {
		if _, err := ParseURL(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") || !IsURL(text) {
			t.Errorf("%q: %v; want %q and no secret", text, err, want)
		}
	}
}
