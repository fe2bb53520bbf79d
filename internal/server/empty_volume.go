package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kaas/internal/archive/bucket"
	"kaas/internal/archive/objstore"
	"kaas/internal/base/limits"
	"kaas/internal/base/uncached"
	"kaas/internal/base/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// emptyVolumeCheckTimeout is how long the first start on a volume waits to learn whether its bucket
// is in use. It is enough for one request with a new connection and new credentials. If the answer
// comes later, it takes the broker's readiness away instead of stopping the start.
const emptyVolumeCheckTimeout = time.Second

// An empty volume beside a bucket that is in use means that a volume was lost or is not mounted. A new
// cluster must not take the old one's place unnoticed, but the start must not depend on the bucket either.
//
// So a start on an empty volume asks the bucket once, briefly, and stops before it has written anything if
// the bucket is in use or denies access. Without an answer, the broker starts and notes the open question on the volume.
// Every broker that finds the note keeps asking, and is not ready while the bucket is another volume's.

// uncheckedName is that note, in layout.BucketName. It holds the URL.
const uncheckedName = "unchecked"

func (s *Server) volumeIsEmpty() bool {
	return !slices.ContainsFunc(s.config.LogDirs, func(dir string) bool {
		_, metaErr := os.Stat(filepath.Join(dir, checkpoint.MetaName))
		_, placeErr := os.Stat(filepath.Join(dir, layout.BucketName))
		return !errors.Is(metaErr, fs.ErrNotExist) || !errors.Is(placeErr, fs.ErrNotExist)
	})
}

// refuseEmptyVolume comes before anything is written to the log directories.
func (s *Server) refuseEmptyVolume(ctx context.Context) error {
	// A process that has replaced itself waits for its mount.
	if cluster, ok := s.mode.(*clusterMode); s.bucket == nil || ok && cluster.restarted || !s.volumeIsEmpty() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, emptyVolumeCheckTimeout)
	defer cancel()
	claimed, err := bucket.Claimed(ctx, s.bucket)
	if errors.Is(err, objstore.ErrDenied) && s.volumeIsEmpty() { // unlike an outage, this does not end by itself
		return fmt.Errorf("log.dirs (%s) holds no cluster, and the bucket may hold the backup of one: %w", strings.Join(s.config.LogDirs, ","), err)
	}
	s.bucketUnchecked = err != nil    // the archiver reports the cause
	if claimed && s.volumeIsEmpty() { // another broker may have made the cluster meanwhile
		return fmt.Errorf("log.dirs (%s) holds no cluster, but %s holds the backup of one. If the volume is not mounted, mount it. "+
			"If it is lost, run kaas restore %[2]s with this configuration. For a new cluster, set object.storage.url to a prefix of its own",
			strings.Join(s.config.LogDirs, ","), s.bucket)
	}
	return nil
}

// bucketPlace is the volume's record of its claims. The log store is open.
func (s *Server) bucketPlace() bucket.Place {
	var home string
	if s.incarnation != nil {
		home = s.incarnation.pool.Home().Path
	} else {
		home = s.store.Known().Home()
	}
	return bucket.PlaceAt(vfs.OS, home, s.store.ClusterID())
}

// watchUncheckedBucket continues refuseEmptyVolume, also after a restart.
func (s *Server) watchUncheckedBucket(context.Context) error {
	if s.bucket == nil {
		return nil
	}
	place := s.bucketPlace()
	note := filepath.Join(place.Dir, uncheckedName)
	if s.bucketUnchecked {
		if err := errors.Join(place.Volume.MakeDir(place.Dir), place.Volume.PutIfAbsent(note, []byte(s.bucket.String()), 0o644)); err != nil {
			return fmt.Errorf("cannot note that %s has not been checked: %w", s.bucket, err)
		}
	}
	switch url, err := place.Volume.ReadFile(note, limits.BucketNameBytes); {
	case uncached.IsAbsent(err):
		return nil
	case err != nil:
		return err
	case string(url) != s.bucket.String(): // the operator has chosen another prefix
		return place.Volume.Remove(note)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if s.awaitOwnBucket(ctx, place) {
			if err := place.Volume.Remove(note); err != nil {
				s.logger.Warn("cannot remove a file; the next start checks the bucket again", "error", err)
			}
		}
	}()
	s.onStop("the check of the bucket", bounded(limits.StopStepTimeout, func() error { cancel(); <-done; return nil }))
	return nil
}

// awaitOwnBucket returns true when the bucket is unused or this volume has claimed it, and false when ctx ends.
func (s *Server) awaitOwnBucket(ctx context.Context, place bucket.Place) bool {
	reason := fmt.Sprintf("this cluster began on an empty volume while its bucket did not answer, and %s holds the backup of another. "+
		"To bring that back, stop the brokers, empty log.dirs and run kaas restore %[1]s. That discards what clients have written to this cluster, "+
		"which still accepts writes. To keep this cluster, set object.storage.url to a prefix of its own", s.bucket)
	for reported := false; ; {
		claimed, err := bucket.Claimed(ctx, s.bucket)
		var terms []bucket.Term
		if claimed {
			terms, err = place.Terms() // a term is recorded before it is claimed
		}
		switch {
		case err != nil: // the archiver meets the same failure, and reports it
		case !claimed || len(terms) > 0:
			s.health.Ready("backup")
			return true
		case !reported:
			reported = true
			s.health.NotReady("backup", reason)
			s.logger.Error("not ready: " + reason)
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(min(s.backupInterval(), backupGrace)):
		}
	}
}
