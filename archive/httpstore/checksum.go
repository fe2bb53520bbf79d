package httpstore

import (
	"cmp"
	"context"
	"crypto/md5"
	"fmt"
	"io"

	"kaas/internal/limits"
	"kaas/internal/objstore"
)

// ContentMD5 returns the checksum with which a server verifies an upload.
func ContentMD5(ctx context.Context, u objstore.URL, key string, body io.ReaderAt, sizeBytes int64) ([]byte, error) {
	sum := md5.New()
	content := io.NewSectionReader(body, 0, sizeBytes)
	for left := sizeBytes; left > 0; left -= limits.BackupReadBytes {
		_, err := io.CopyN(sum, content, min(left, limits.BackupReadBytes))
		if err != nil || ctx.Err() != nil {
			return nil, fmt.Errorf("reading the content of %s/%s: %w", u, key, cmp.Or(err, context.Cause(ctx)))
		}
	}
	return sum.Sum(nil), nil
}
