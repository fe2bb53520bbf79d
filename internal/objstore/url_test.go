package objstore

import (
	"strings"
	"testing"
)

func TestParseURL(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]URL{
		"s3://kaas": {S3, "kaas", ""}, "s3://kaas/": {S3, "kaas", ""}, "S3://my.bucket/a/b//": {S3, "my.bucket", "a/b/"}, "s3://kaas/a b%20+é@x": {S3, "kaas", "a b%20+é@x/"},
		"azblob://kaas": {Azure, "kaas", ""}, "AZBLOB://my-kaas/a.b/C/": {Azure, "my-kaas", "a.b/C/"},
	} {
		if got, err := ParseURL(text); got != want || err != nil || !IsURL(text) {
			t.Errorf("%s: %+v, %v; want %+v", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"s3:/kaas": "not s3://", "gs://kaas": "AWS_ENDPOINT_URL", "s3://localhost:9000/kaas": "AWS_ENDPOINT_URL", "s3:///a": "no valid bucket",
		"s3://key:hunter2@kaas": "credentials", "s3://key:hunter2/x@kaas": "credentials", "https://host/kaas?signature=hunter2": "query",
		"s3://kaas/a//b": `"//"`, "s3://kaas/../b": `".."`, "s3://kaas/a\nb": "printable", "s3://kaas/" + strings.Repeat("a", 513): "512 bytes",

		"azblob:/kaas":                        "azblob://container/prefix",
		"az://kaas":                           "AZURE_STORAGE_ACCOUNT",
		"azblob://Kaas":                       "no valid container",
		"azblob://a--b":                       "no valid container",
		"azblob://ab":                         "no valid container",
		"azblob://shop.example/kaas":          "AZURE_STORAGE_ACCOUNT",
		"azblob://127.0.0.1:10000/kaas":       "AZURE_STORAGE_SERVICE_ENDPOINT",
		"azblob://shop:hunter2/x@kaas":        "AZURE_STORAGE_KEY",
		"azblob://kaas?sv=1&sig=hunter2":      "AZURE_STORAGE_SAS_TOKEN",
		"azblob://kaas/sv=1&sig=hunter2":      "AZURE_STORAGE_SAS_TOKEN",
		"http://host/a/kaas?sig=hunter2":      "AZURE_STORAGE_SAS_TOKEN",
		"https://shop.blob.core.test/kaas":    "AZURE_STORAGE_ACCOUNT",
		"AccountName=shop;AccountKey=hunter2": "AZURE_STORAGE_CONNECTION_STRING",
		`azblob://kaas/a\b`:                   "backslash",
		"azblob://kaas/a./b":                  "ends with a dot",
	} {
		if _, err := ParseURL(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") || !IsURL(text) {
			t.Errorf("%q: %v; want %q and no secret", text, err, want)
		}
	}
}
