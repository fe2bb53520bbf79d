package config

import (
	"fmt"
	"strings"

	"kaas/internal/objstore"
)

const (
	bucketKey = "object.storage.url"
	dayMs     = 24 * 3_600_000
)

var objectStorageKeys = []Key{
	{Name: bucketKey, Type: String, Default: "", OwnKey: true,
		Doc: "Bucket that the cluster is backed up to continuously, as s3://bucket/prefix or azblob://container/prefix. Empty disables it. Credentials, region and endpoint come from the AWS_ variables and files, or from the AZURE_ variables. See docs/object-storage.md and docs/azure.md."},
	{Name: "object.storage.interval.ms", Type: Long, Default: "10000", OwnKey: true, check: between(100, 3_600_000),
		Doc: "Time between two cuts that are uploaded to the bucket, in milliseconds. If the volume is lost, about this much of the newest records is lost with it."},
	{Name: "object.storage.restore.window.ms", Type: Long, Default: "86400000", OwnKey: true, check: between(0, 3650*dayMs),
		Doc: "How long a cut stays restorable, in milliseconds. The newest cut is kept however old it is."},
	{Name: "object.storage.cache.dir", Type: String, Default: "", OwnKey: true,
		Doc: "Directory on a local disk that caches records which consumers read from the bucket. If empty, it is the first log directory of a standalone broker if that is on a local disk, and otherwise the system's temporary directory."},
	{Name: "object.storage.cache.bytes", Type: Long, Default: "1073741824", OwnKey: true, check: atLeast(16 << 20),
		Doc: "Size limit of that cache on each broker, in bytes. The memory limit may allow less."},
}

// checkObjectStorage is no check of the key's row, because the error of a row repeats the value,
// and a wrong URL may hold a password.
func (b *Broker) checkObjectStorage() error {
	if b.ObjectStorageURL == "" {
		return nil
	}
	if _, err := objstore.ParseURL(b.ObjectStorageURL); err != nil {
		return fmt.Errorf("invalid configuration %s: %w", bucketKey, err)
	}
	return nil
}

// lossOfUnknownBucketKey judges keys such as object.storage.bucket and object.storage.endpoint.
func lossOfUnknownBucketKey(name string) (loss, advice string) {
	if name = normalKey(name); !strings.HasPrefix(name, "object.stor") && !strings.HasPrefix(name, "objectstor") {
		return "", ""
	}
	return lossBackup, "the key is unknown; set " + bucketKey + "=" + objstore.Forms +
		", and the endpoint, region and credentials in AWS_ or AZURE_ variables"
}
