package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/meta/config"
	"kaas/meta/settingsfile"
)

// settingsRetry is the pause between two attempts to record the settings, as on a full volume.
const settingsRetry = 2 * time.Second

// keepsData is false for a broker that has nothing to lose.
func (s *Server) keepsData() bool { return !s.config.Dev && !s.config.Ephemeral }

// home is the directory of what belongs to no partition and to no broker. The log store is open.
func (s *Server) home() string {
	if s.incarnation != nil {
		return s.incarnation.pool.Home().Path
	}
	return s.store.Known().Home()
}

// checkSettingsEarly refuses a start before it changes a log directory. Only the log store or the
// pool can tell which directory is the home and which has failed, so unclear cases wait for
// checkSettingsOfHome.
func (s *Server) checkSettingsEarly(context.Context) error {
	if !s.keepsData() {
		return nil
	}
	var refusals []error
	for _, dir := range s.config.LogDirs {
		last, err := settingsfile.Read(vfs.VolumeAt(vfs.OS, dir), dir)
		if errors.Is(err, settingsfile.ErrDamaged) {
			refusals = append(refusals, err)
		} else if last != nil {
			refusals = append(refusals, s.refuseWeakerEarly(dir, last))
		}
	}
	if len(refusals) != 1 {
		return nil
	}
	return refusals[0]
}

// checkSettingsOfHome comes before the resources are opened.
func (s *Server) checkSettingsOfHome(context.Context) error {
	if !s.keepsData() {
		return nil
	}
	last, err := settingsfile.Read(vfs.VolumeAt(vfs.OS, s.home()), s.home())
	return cmp.Or(err, s.refuseWeakerEarly(s.home(), last))
}

// refuseWeakerEarly waits for checkSettings if a KafkaBrokerConfig may hold every setting that is absent.
func (s *Server) refuseWeakerEarly(dir string, last settingsfile.Record) error {
	for _, line := range weakenedSettings(last, s.config) {
		name, _, _ := strings.Cut(line, "=")
		if key := config.BrokerKey(name); key == nil || !key.Changeable() {
			return s.refuseWeaker(dir, last)
		}
	}
	return nil
}

// checkSettings comes when the dynamic configuration is known. No topic has its configuration yet, so
// nothing has expired.
func (s *Server) checkSettings(context.Context) error {
	if !s.keepsData() {
		return nil
	}
	_, err := s.acceptedSettings(s.home())
	return err
}

// acceptedSettings returns the record of the home directory, unless it forbids the start.
func (s *Server) acceptedSettings(home string) (settingsfile.Record, error) {
	last, err := settingsfile.Read(vfs.VolumeAt(vfs.OS, home), home)
	if err != nil {
		return nil, err
	}
	return last, s.refuseWeaker(home, last)
}

func (s *Server) refuseWeaker(dir string, last settingsfile.Record) error {
	keep := weakenedSettings(last, s.config)
	if len(keep) == 0 {
		return nil
	}
	where := "server.properties, as a KAFKA_ variable or with --override"
	if _, cluster := s.mode.(*clusterMode); cluster {
		where += " (Helm: in the values authorization, objectStorage or config)"
	}
	return fmt.Errorf("%s was last used with settings that this configuration lacks, so the broker "+
		"could delete data, let everybody in or stop its backup. Set each key in %s. "+
		"Any value confirms a change; an empty one turns an authorizer, HTTP users or a bucket off. "+
		"To keep the settings, add:\n%s", dir, where, strings.Join(keep, "\n"))
}

// recordSettings comes after the checks of the bucket and the users, so that a configuration that
// they refuse is not recorded, and before the first client can write.
func (s *Server) recordSettings(context.Context) error {
	if !s.keepsData() {
		return nil
	}
	last, err := s.acceptedSettings(s.home()) // another broker may have started meanwhile
	if err != nil {
		return err
	}
	next := nextSettings(last, s.config)
	if maps.Equal(last, next) {
		return nil
	}
	err = s.writeSettings(next)
	if err == nil {
		return nil
	}
	// A broker must start on a full volume, or nobody could delete a topic.
	s.logger.Warn("the settings cannot be recorded yet; trying again in the background", "error", err)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for clock.Sleep(ctx, settingsRetry) {
			if s.writeSettings(next) == nil {
				s.logger.Info("the settings are recorded")
				return
			}
		}
	})
	s.onStop("the record of the settings", bounded(limits.StopStepTimeout, func() error {
		cancel()
		running.Wait()
		return nil
	}))
	return nil
}

// writeSettings makes its temporary file in the broker's own directory, because the brokers of a
// cluster may start at once.
func (s *Server) writeSettings(record settingsfile.Record) error {
	home := s.home()
	own := home
	if s.incarnation != nil {
		own = s.incarnation.Dirs[0]
	}
	volume := vfs.VolumeAt(vfs.OS, home)
	name := filepath.Join(home, layout.SettingsName)
	temporary := filepath.Join(own, layout.SettingsName+layout.TemporarySuffix)
	volume.Revalidate(name)
	return vfs.Replace(volume.FS, temporary, name, vfs.ReplaceOptions{SyncDir: home}, func() error {
		return volume.WriteSynced(temporary, vfs.Create|vfs.Truncate, record.Encode())
	})
}
