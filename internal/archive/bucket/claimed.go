package bucket

import (
	"context"

	"kaas/internal/archive/objstore"
)

// Claimed reports whether a cluster uses the bucket or has used it. It needs one request.
func Claimed(ctx context.Context, s objstore.Store) (bool, error) {
	claims, err := listClaims(ctx, s)
	return len(claims) > 0, err
}
