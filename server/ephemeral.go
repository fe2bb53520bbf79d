package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"kaas/meta/config"
)

// ephemeralPrefix begins the name of each directory of an ephemeral broker. It does not end with a
// dash, or a normal broker would take a directory that was left behind for a partition.
const ephemeralPrefix = "kaas-ephemeral."

// EphemeralDirs are the log directories of an ephemeral broker. They are always new, so that
// removing them cannot destroy anything that the broker did not write itself.
type EphemeralDirs []string

// MakeEphemeralDirs makes a directory in each of log.dirs, or without that key one in $TMPDIR. It
// returns the configuration that uses them.
func MakeEphemeralDirs(cfg *config.Broker) (*config.Broker, EphemeralDirs, error) {
	parents := []string{os.TempDir()}
	if cfg.IsSet("log.dirs") || cfg.IsSet("log.dir") {
		parents = cfg.LogDirs
		if err := prepareEphemeralParents(parents); err != nil {
			return nil, nil, err
		}
	}
	var dirs EphemeralDirs
	for _, parent := range parents {
		dir, err := os.MkdirTemp(parent, ephemeralPrefix)
		if err != nil {
			err = fmt.Errorf("cannot make a temporary directory in %s; "+
				"set TMPDIR or log.dirs to a writable directory: %w", parent, err)
			return nil, nil, errors.Join(err, dirs.Remove())
		}
		dirs = append(dirs, dir)
	}
	return cfg.WithLogDirs(dirs), dirs, nil
}

// prepareEphemeralParents refuses a directory with data. Whoever named it expects that data to be
// served, or new data to be kept.
func prepareEphemeralParents(parents []string) error {
	for _, parent := range parents {
		entries, err := os.ReadDir(parent)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("log.dirs: %w", err)
		}
		for _, entry := range entries {
			if name := entry.Name(); name != "lost+found" && !strings.HasPrefix(name, ephemeralPrefix) {
				return fmt.Errorf("the log directory %s holds data (%q), and an ephemeral broker keeps "+
					"nothing; set log.dirs to an empty directory, or run a normal broker", parent, name)
			}
		}
	}
	for _, parent := range parents {
		if err := os.MkdirAll(parent, 0o750); err != nil {
			return fmt.Errorf("log.dirs: %w", err)
		}
	}
	return nil
}

// Remove deletes the directories with all that they hold. It may be called again.
func (dirs EphemeralDirs) Remove() error {
	var errs []error
	for _, dir := range dirs {
		if err := os.RemoveAll(dir); err != nil {
			errs = append(errs, fmt.Errorf("remove the temporary directory %s: %w", dir, err))
		}
	}
	return errors.Join(errs...)
}
