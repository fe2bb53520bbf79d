package cache

import (
	"bytes"
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"kaas/internal/vfs"
	"kaas/meta"
)

// resourceCacheBytes is the largest cache file that a start reads. 10,000 topics take about 10 MB.
const resourceCacheBytes = 2 << 30

// This file has what the cache offers because several brokers share the volume.

// Departure is a topic whose resource this cache has seen go.
type Departure struct {
	Topic *meta.KafkaTopic // its last state; immutable
	At    time.Time
	// Deleted is set for a tombstone, Missing if a list without it is the only sign, and EmptyList if the
	// resources of all topics went at once.
	Deleted, Missing, EmptyList bool
}

// Departures returns the topics that are gone. Each stays until the volume has no data of it.
func (c *Cache) Departures() (departures []Departure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.gone {
		if topic, ok := e.object.(*meta.KafkaTopic); ok {
			departures = append(departures, Departure{topic, e.at, e.cause == causeDeleted, e.cause == causeMissing, e.cause == causeEmptyList})
		}
	}
	return departures
}

// Topic returns what List has for a Kafka name, or nil. The caller must not change it.
func (c *Cache) Topic(name string) *meta.KafkaTopic {
	c.mu.Lock()
	defer c.mu.Unlock()
	topic, _ := c.views[meta.KindTopic].objects[name].(*meta.KafkaTopic)
	return topic
}

// Topics returns what List has, in no order. The caller must not change them.
func (c *Cache) Topics() []*meta.KafkaTopic {
	c.mu.Lock()
	defer c.mu.Unlock()
	topics := make([]*meta.KafkaTopic, 0, len(c.views[meta.KindTopic].objects))
	for _, object := range c.views[meta.KindTopic].objects {
		topics = append(topics, object.(*meta.KafkaTopic))
	}
	return topics
}

// VolumeChanged makes the cache look again at the resources that it holds back. It does not block.
func (c *Cache) VolumeChanged() { c.recheck.Trigger() }

func (c *Cache) topicsChanged() {
	if c.options.TopicsChanged != nil {
		c.options.TopicsChanged()
	}
}

// Inherit copies the cache file of another directory, whose broker may be running, and these other
// files with it. It returns false if there is no usable cache file. Open checks namespace and cluster name.
func Inherit(fsys vfs.FS, dir, from string, others ...string) (bool, error) {
	content, err := vfs.ReadFile(fsys, filepath.Join(from, fileName), resourceCacheBytes)
	if err != nil || !intact(content) {
		return false, err
	}
	if err := vfs.MakeDir(fsys, dir); err != nil {
		return false, err
	}
	for _, name := range others {
		other, err := vfs.ReadFile(fsys, filepath.Join(from, name), resourceCacheBytes)
		if err == nil {
			err = writePrivate(fsys, dir, name, other)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
	}
	err = writePrivate(fsys, dir, fileName, content)
	return err == nil, err
}

func writePrivate(fsys vfs.FS, dir, name string, content []byte) error {
	path := filepath.Join(dir, name)
	file, err := (&cacheFile{fs: fsys}).openPrivate(path+".tmp", vfs.Create|vfs.Truncate)
	if err != nil {
		return err
	}
	options := vfs.ReplaceOptions{SyncDir: dir, Cleanup: vfs.RemoveIfIncomplete}
	return vfs.Replace(fsys, path+".tmp", path, options, func() error {
		return errors.Join(file.WriteSync(content, 0), file.Close())
	})
}

// intact reports whether only the last line, after the second, has a wrong checksum.
func intact(content []byte) bool {
	good, bad := 0, 0
	for line := range bytes.Lines(content) {
		if bad > 0 {
			return false
		}
		if _, ok := checkLine(line); ok {
			good++
		} else {
			bad++
		}
	}
	return good >= 2
}
