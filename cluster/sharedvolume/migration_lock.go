package sharedvolume

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

const (
	// migrationHeartbeat is how often a migrating broker shows that it is alive on a network volume,
	// and migrationTimeout how long the others wait for that before they take over.
	migrationHeartbeat = 500 * time.Millisecond
	migrationTimeout   = 15 * time.Second
)

// claimPrefix and a number name the file with which a broker claims a migration on a network volume,
// where locks may reach no further than one machine. The highest number counts.
const claimPrefix = "kaas-migration."

// migration remembers, from one attempt to the next, whom a start has been waiting for.
type migration struct {
	Options
	// movesIn is the cluster id of a standalone directory that may replace the expected cluster.
	movesIn  string
	obstacle string
	since    time.Time
}

// blockedFor returns how long the obstacle has been the same.
func (m *migration) blockedFor(obstacle string) time.Duration {
	if obstacle != m.obstacle {
		m.obstacle, m.since = obstacle, time.Now()
	}
	return time.Since(m.since)
}

func formattedOf(mounts []mount) []mount {
	return slices.DeleteFunc(slices.Clone(mounts), func(m mount) bool { return !m.formatted })
}

// locked calls do with the directories that have a meta.properties, as they are under their locks.
func (m *migration) locked(ctx context.Context, seen []mount, do func(context.Context, []mount) error) (err error) {
	seen = formattedOf(seen)
	also := func(other error) {
		if other != nil && errors.Is(err, errLookAgain) {
			err = nil
		}
		err = errors.Join(err, other)
	}
	for _, mount := range seen {
		lock, err := m.fs.Lock(mount.join(layout.LockName))
		if errors.As(err, new(*vfs.LockedError)) {
			err = fmt.Errorf("log directory %s is in use: %w", mount.Path, err)
			if !seen[0].properties.plain || m.blockedFor(mount.Path) < m.lockWait {
				err = waitError{err}
			}
		}
		if err != nil {
			return err
		}
		defer func() { also(lock.Unlock()) }()
	}
	if home := seen[0].Volume; !home.Local {
		var release func() error
		if ctx, release, err = m.claim(ctx, home); err != nil {
			return err
		}
		defer func() { also(release()) }()
	}
	mounts, err := lookAtAll(m.Options)
	if err != nil {
		return err
	}
	if mounts = formattedOf(mounts); !slices.EqualFunc(mounts, seen, func(a, b mount) bool { return a.Path == b.Path }) {
		return errLookAgain
	}
	return do(ctx, mounts)
}

func claimName(v Volume, number int) string { return v.join(claimPrefix + strconv.Itoa(number)) }

func newestClaim(v Volume) (newest int, err error) {
	entries, err := v.files.List(v.Path)
	for _, e := range entries {
		if text, ok := strings.CutPrefix(e.Name, claimPrefix); ok {
			number, _ := strconv.Atoi(text) // 0 for a temporary file
			newest = max(newest, number)
		}
	}
	return newest, err
}

// claim takes the migration unless another broker's heartbeat goes on. The context ends if the claim is lost.
func (m *migration) claim(ctx context.Context, home Volume) (_ context.Context, release func() error, err error) {
	busy := waitFor("another broker is migrating %s", home.Path)
	number, err := newestClaim(home)
	if err != nil {
		return nil, nil, err
	}
	if number > 0 {
		beat, err := home.files.ReadFile(claimName(home, number), vfs.BlockBytes)
		if err != nil && !vfs.IsAbsent(err) {
			return nil, nil, err
		}
		if m.blockedFor(string(beat)) < m.migrationTimeout || err != nil {
			return nil, nil, busy
		}
	}
	number++
	name, own := claimName(home, number), rand.Text()
	if err := home.files.PutIfAbsent(name, []byte(own), 0o640); err != nil {
		return nil, nil, err
	}
	if found, err := home.files.ReadFile(name, vfs.BlockBytes); err != nil && !vfs.IsAbsent(err) {
		return nil, nil, err
	} else if string(found) != own {
		return nil, nil, busy
	}
	ctx, cancel := context.WithCancel(ctx)
	var beating sync.WaitGroup
	beating.Go(func() {
		if err := heartbeat(ctx, home, number); err != nil {
			m.Logger.Error("this broker has lost its claim to the migration", "error", err)
			cancel()
		}
	})
	return ctx, func() (err error) {
		cancel()
		beating.Wait()
		for n := 1; n <= number; n++ {
			err = errors.Join(err, home.files.Remove(claimName(home, n)))
		}
		return err
	}, nil
}

func heartbeat(ctx context.Context, home Volume, number int) error {
	ticker := time.NewTicker(migrationHeartbeat)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		if err := home.files.WriteSynced(claimName(home, number), 0, []byte(rand.Text())); err != nil {
			return err
		}
		if newest, err := newestClaim(home); err != nil {
			return err
		} else if newest > number {
			return errors.New("another broker has taken over")
		}
	}
}
