//go:build linux

package filestore

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"kaas/meta"
)

// LastBrokerConfigs returns the KafkaBrokerConfig resources that had values in effect when a store
// last used dir. It reads the journal and changes nothing.
func LastBrokerConfigs(dir string) ([]*meta.KafkaBrokerConfig, error) {
	content, err := os.ReadFile(filepath.Join(dir, journalDir, journalFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	configs := map[string]*meta.KafkaBrokerConfig{}
	for line := range bytes.Lines(content) {
		var entry journalEntry
		if json.Unmarshal(line, &entry) != nil || entry.Kind != meta.KindBrokerConfig {
			continue // Open skips unreadable lines too
		}
		delete(configs, entry.Name)
		config := meta.NewKafkaBrokerConfig(nil)
		config.Metadata.Name = entry.Name
		if !entry.Deleted && entry.LostSince.IsZero() && json.Unmarshal(entry.Status, &config.Status) == nil && len(config.Status.Config) > 0 {
			configs[entry.Name] = config
		}
	}
	return slices.Collect(maps.Values(configs)), err
}
