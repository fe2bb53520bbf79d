package server

import (
	"context"
	"errors"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/objstore"
	"kaas/internal/vfs"
)

// bucketCheckTimeout is how long a start on a volume with data waits for the bucket. Without an
// answer the broker serves, and the archiver makes the same comparison before it writes anything.
const bucketCheckTimeout = 2 * time.Second

// bucketMoveTimeout replaces bucketCheckTimeout when tiering has a new prefix. That check looks for
// every object, and a broker that serves without it may lack tiered records.
const bucketMoveTimeout = 30 * time.Second

// bucketPlace is the volume's record of its claims. The log store is open.
func (s *Server) bucketPlace() bucket.Place {
	return bucket.PlaceAt(vfs.OS, s.home(), s.store.ClusterID())
}

// compareWithBucket stops a start on a volume that is older than the bucket, or with tiering on a
// prefix other than the volume's. It returns any other refusal as doubt. confirmed says that
// Kubernetes knows the volume as the current one, which outranks the bucket: a drill or a clone that
// has taken the prefix must not keep production from starting.
func (s *Server) compareWithBucket(ctx context.Context, place bucket.Place, confirmed bool) (doubt, err error) {
	if s.bucket == nil {
		return nil, nil
	}
	if err := s.resolveUnchecked(ctx, place); err != nil {
		return nil, err
	}
	terms, err := place.Terms()
	if err != nil || len(terms) == 0 { // it has never used a bucket, like a drill's volume
		return nil, err
	}
	var required bucket.LastCut
	if s.config.RemoteLogStorageSystemEnable {
		if required, err = place.LastCut(); err != nil {
			return nil, err
		}
	}
	moved := required.Elsewhere(s.bucket)
	if confirmed && !moved {
		return nil, nil
	}
	timeout := bucketCheckTimeout
	if moved {
		timeout = bucketMoveTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err = bucket.Check(ctx, s.bucket, place, required)
	switch {
	case errors.Is(err, bucket.ErrOlderVolume):
		return nil, err
	case moved && (errors.Is(err, bucket.ErrRefused) || errors.Is(err, objstore.ErrSetup)):
		return nil, err
	case errors.Is(err, bucket.ErrOtherCopy):
		return err, nil
	}
	return nil, nil // the archiver meets the same failure, and reports it
}

// compareStandalone has no Kubernetes to ask. After another copy of the volume has written to the
// prefix, an old snapshot looks the same as production after a drill. So the broker serves, but is
// not ready until somebody has decided.
func (s *Server) compareStandalone(ctx context.Context) error {
	if s.bucket == nil || s.incarnation != nil {
		return nil
	}
	place := s.bucketPlace()
	doubt, err := s.compareWithBucket(ctx, place, false)
	if err != nil {
		return err
	}
	s.health.Probe("backup", func() string {
		replaced := doubt
		if archiver := s.archiver.Load(); archiver != nil {
			if status := archiver.Status(); status.Claimed || status.Replaced != nil {
				replaced = status.Replaced
			}
		}
		if replaced == nil {
			return ""
		}
		return replaced.Error()
	})
	return nil
}
