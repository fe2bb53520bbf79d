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

	"kaas/archive/bucket"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/objstore"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/obs"
)

// An empty volume beside a bucket that is in use means that a volume was lost or is not mounted. A
// new cluster must not take the old one's place, because the restore would discard its writes. So
// the first start waits for the bucket, and writes nothing until then.

const (
	// The pause between two questions to the bucket grows from the first to the second.
	emptyVolumeFirstPause = 100 * time.Millisecond
	emptyVolumeMaxPause   = 5 * time.Second
	// uncheckedName is a note in layout.BucketName with the bucket's URL. v0.3.0 writes it when it
	// starts on an empty volume without an answer.
	uncheckedName = "unchecked"
)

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
	err := s.awaitBucket(ctx, bucket.PlaceAt(vfs.OS, s.config.LogDirs[0], ""))
	if err == nil || ctx.Err() == nil && !s.volumeIsEmpty() { // another broker may have made the cluster
		return nil
	}
	return fmt.Errorf("log.dirs (%s) holds no cluster: %w", strings.Join(s.config.LogDirs, ","), err)
}

// awaitBucket asks until the bucket accepts the volume, or until waiting cannot help.
func (s *Server) awaitBucket(ctx context.Context, place bucket.Place) error {
	reason := fmt.Sprintf("waiting for %s: this volume is new, and the bucket may hold the backup "+
		"of a cluster. To start without it, turn tiering off and remove object.storage.url", s.bucket)
	s.health.NotReady("bucket", reason)
	defer s.health.Ready("bucket")
	// A request to a silent server takes long to fail.
	slow := time.AfterFunc(bucketCheckTimeout, func() { s.logger.Info(reason) })
	defer slow.Stop()
	warnings := obs.Limited{Every: time.Minute}
	backoff := clock.Backoff{First: emptyVolumeFirstPause, Max: emptyVolumeMaxPause}
	for {
		err := bucket.Check(ctx, s.bucket, place, bucket.LastCut{})
		slow.Stop()
		if err == nil || errors.Is(err, bucket.ErrRefused) {
			return err
		}
		if errors.Is(err, objstore.ErrDenied) || errors.Is(err, bucket.ErrDamaged) {
			return fmt.Errorf("the bucket may hold the backup of one, for kaas restore: %w", err)
		}
		if ctx.Err() == nil {
			s.health.NotReady("bucket", fmt.Sprintf("%s. The last error: %v", reason, err))
			warnings.Warn(s.logger, reason, "error", err)
		}
		if !clock.Sleep(ctx, backoff.Next()) {
			return ctx.Err()
		}
	}
}

// resolveUnchecked asks the question that a start of v0.3.0 has left open.
func (s *Server) resolveUnchecked(ctx context.Context, place bucket.Place) error {
	note := filepath.Join(place.Dir, uncheckedName)
	url, err := place.Volume.ReadFile(note, limits.BucketNameBytes)
	if vfs.IsAbsent(err) {
		return nil
	}
	if err == nil && string(url) == s.bucket.String() {
		err = s.awaitBucket(ctx, place)
	}
	if err != nil {
		return fmt.Errorf("this cluster began on an empty volume while its bucket was away: %w", err)
	}
	return place.Volume.Remove(note)
}
