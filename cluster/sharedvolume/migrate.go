package sharedvolume

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/volume"
	"kaas/meta"
)

// migrated is the incarnation that a plain log directory becomes.
const migrated assignment.IncarnationID = 1

// toCluster turns plain log directories into a pool with one Stopped incarnation. Each step can be
// repeated, so a start after a crash runs all of them again. It returns errLookAgain when it is done.
func (m *migration) toCluster(ctx context.Context, seen []mount) error {
	return m.locked(ctx, seen, func(ctx context.Context, mounts []mount) error {
		home := &mounts[0]
		if !home.properties.plain && home.properties.migration != toCluster {
			return errLookAgain
		}
		if err := checkPlain(mounts); err != nil {
			return err
		}
		m.Logger.Info("migrating log directories to the layout of cluster mode", "home", home.Path, "node.id", home.properties.nodeID)
		var volumes []Volume
		for i := range mounts {
			if err := mark(mounts, i); err != nil {
				return err
			}
			volumes = append(volumes, mounts[i].Volume)
		}
		for _, v := range volumes {
			if err := moveLogDir(ctx, v, v.Path, v.dir(migrated), movesIn); err != nil {
				return err
			}
		}
		state, err := m.recoverState(ctx, volumes, home.properties)
		if err != nil {
			return fmt.Errorf("migration of %s: %w; correct that, or go back with --standalone", home.Path, err)
		}
		if err := errors.Join(ctx.Err(), makeDirs(volumes, migrated)); err != nil {
			return err
		}
		if err := createFence(home.Volume, migrated); err != nil {
			return err
		}
		if err := assignment.Create(home.files, home.join(clusterName), state); err != nil {
			return err
		}
		home.properties.migration = ""
		if err := home.properties.replace(home.Volume); err != nil {
			return err
		}
		return errLookAgain
	})
}

// checkPlain finds what would stop the migration, before anything is changed.
func checkPlain(mounts []mount) error {
	home := mounts[0]
	for _, m := range mounts {
		if m.properties.plain && m.properties.nodeID != home.properties.nodeID {
			return fmt.Errorf("%s belongs to node.id %d and %s to node.id %d; only the directories of one broker can become a cluster's",
				home.Path, home.properties.nodeID, m.Path, m.properties.nodeID)
		}
		for _, e := range m.entries {
			if e.Link && e.Dir && movesIn(e) {
				return fmt.Errorf("%s is a symbolic link, which cannot move between brokers; replace it with its directory, or add --standalone", m.join(e.Name))
			}
		}
		if m.properties.plain {
			if err := checkOnlyLogFiles(m); err != nil {
				return err
			}
			// An interrupted start may have left the copy of meta.properties, and nothing else.
			others, err := m.files.List(m.join(incarnationsName))
			own, ownErr := m.files.List(m.dir(migrated))
			if err = errors.Join(err, ownErr); err != nil {
				return err
			}
			if slices.ContainsFunc(others, func(e vfs.Entry) bool { return m.join(incarnationsName, e.Name) != m.dir(migrated) }) ||
				slices.ContainsFunc(own, func(e vfs.Entry) bool { return !strings.HasPrefix(e.Name, checkpoint.MetaName) }) {
				return fmt.Errorf("%s is a standalone broker's, but %s holds a cluster's data; restore the cluster's %s, or move that data away",
					m.Path, m.join(incarnationsName), checkpoint.MetaName)
			}
		}
	}
	return checkComplete(mounts)
}

// checkOnlyLogFiles refuses a user's own directory named like the assignment log's, which mark would remove.
func checkOnlyLogFiles(m mount) error {
	entries, err := m.files.List(m.join(clusterName))
	if err != nil {
		return fmt.Errorf("cluster mode needs the name %s; move it away: %w", m.join(clusterName), err)
	}
	own := regexp.MustCompile(`^(\d{20}\..*|head|reserve[-.0-9a-f]*(\.tmp)?|` + nodeLocksName + `|` + peerKeyName + `(\..*)?)$`)
	for _, e := range entries {
		if e.Dir || !own.MatchString(e.Name) {
			return fmt.Errorf("cluster mode needs the name %s, which holds %q; move it away. Nothing was changed", m.join(clusterName), e.Name)
		}
	}
	return nil
}

// checkComplete waits until every directory in the home's list of log directories is there.
func checkComplete(mounts []mount) error {
	home := mounts[0]
	name := home.join(layout.KnownDirsName)
	if !home.has(layout.KnownDirsName) {
		name = filepath.Join(home.dir(migrated), layout.KnownDirsName)
	}
	content, err := home.files.ReadFile(name, limits.StoreFileBytes)
	if err != nil && !vfs.IsAbsent(err) {
		return err
	}
	for line := range strings.Lines(string(content)) {
		id, path, _ := strings.Cut(strings.TrimSpace(line), " ")
		if id != "" && id[0] != '#' && !slices.ContainsFunc(mounts, func(m mount) bool { return m.ID == id }) {
			return waitFor("log directory %s (directory.id %s) is missing; mount it and name it in log.dirs. Only if it is lost for good, delete its line in %s", path, id, name)
		}
	}
	return nil
}

// mark replaces the meta.properties of one directory, which keeps standalone brokers out. The old one
// goes into the incarnation first.
func mark(mounts []mount, i int) error {
	m, old := &mounts[i], mounts[i].properties
	if !old.plain {
		return nil
	}
	// A first start in cluster mode that was interrupted may have left a log without topics.
	if err := m.files.FS.RemoveAll(m.join(clusterName)); err != nil {
		return err
	}
	if err := errors.Join(m.files.MakeDir(m.join(incarnationsName)), m.files.MakeDir(m.dir(migrated))); err != nil {
		return err
	}
	err := checkpoint.WriteMeta(m.files.FS, m.dir(migrated), checkpoint.MetaProperties{ClusterID: old.clusterID, NodeID: old.nodeID, DirectoryID: m.ID})
	if err != nil {
		return err
	}
	var taken []string
	for _, other := range mounts {
		taken = append(taken, other.Name)
	}
	m.Name = uniqueName(m.Path, taken)
	m.properties = properties{clusterID: old.clusterID, volumeID: m.ID, volumeName: m.Name, homeID: mounts[0].ID}
	if i == 0 {
		m.properties.migration, m.properties.nodeID, m.properties.incarnation = toCluster, old.nodeID, migrated
	}
	return m.properties.replace(m.Volume)
}

// moveLogDir moves a plain directory into its incarnation, or back. The lock file stays behind, so the mark
// of a commit journal is moved by itself.
func moveLogDir(ctx context.Context, v Volume, from, to string, moves func(vfs.Entry) bool) error {
	return journal.MoveMark(v.files.FS, from, to, func() error { return moveEntries(ctx, v, from, to, moves) })
}

// movesIn reports whether an entry of a plain directory belongs to its incarnation. What kaas does not know stays.
func movesIn(e vfs.Entry) bool {
	switch strings.TrimSuffix(e.Name, layout.TemporarySuffix) {
	case checkpoint.MetaName, layout.LockName, layout.ResourcesName, layout.LocalResourcesName, layout.TrashName, layout.FenceName, layout.IncomingName, layout.SizesName:
		return false
	case vfs.MarkName: // it belongs to the lock file
		return false
	case layout.SupersedesName, layout.SettingsName, layout.RestoreNoteName, layout.SchemaIDsName: // they are about the whole volume
		return false
	}
	return isStoreFile(e) || isPartition(e) || e.Dir && slices.ContainsFunc(
		[]string{layout.StrayDirSuffix, layout.DeleteDirSuffix, layout.FutureDirSuffix},
		func(suffix string) bool { return layout.IsAsideDir(e.Name, suffix) })
}

func moveEntries(ctx context.Context, v Volume, from, to string, moves func(vfs.Entry) bool) error {
	entries, err := v.files.List(from)
	if err != nil || len(entries) == 0 {
		return err
	}
	for _, e := range entries {
		if !moves(e) {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		source := filepath.Join(from, e.Name)
		if err := v.files.Retry(source, func() error { return v.files.FS.Rename(source, filepath.Join(to, e.Name)) }); err != nil {
			return err
		}
	}
	return errors.Join(v.files.FS.SyncDir(to), v.files.FS.SyncDir(from))
}

// recoverState starts and stops a log store on the moved directories, and returns the first state of
// the log. A takeover cannot read what a standalone broker leaves after a crash, because that broker's
// journal does not name all acknowledged records.
func (m *migration) recoverState(ctx context.Context, volumes []Volume, home properties) (*assignment.State, error) {
	store, err := logstore.Open(ctx, logstore.Options{
		Dirs: dirsOf(volumes, migrated), FS: m.fs, Logger: m.Logger, BrokerID: home.nodeID, ClusterID: home.clusterID,
		// The configuration is not known here, so nothing may expire, be compacted or move.
		ProducerIDExpirationMs: math.MaxInt32, Cleaner: logstore.CleanerOptions{Disabled: true}, MoveMaxBytesPerSecond: 1, ProbeIntervalMs: -1,
	})
	if err != nil {
		return nil, err
	}
	c := assignment.NewChange(assignment.NewState(home.clusterID))
	c.Version, c.Volumes = 1, map[string]string{}
	c.AddIncarnation(assignment.Incarnation{NodeID: home.nodeID, Phase: assignment.Stopped, Volumes: namesOf(volumes)})
	b := census{change: c, node: home.nodeID, epochs: map[checkpoint.Key]int32{}, inPlace: map[partitionKey]string{}}
	m.recreateLost(store)
	for _, p := range store.All() {
		b.epochs[checkpoint.Key{Topic: p.Topic, Partition: p.ID}] = p.LeaderEpoch()
	}
	c.NextProducerID, err = store.NextProducerID()
	if missing := store.Known().Missing(); len(missing) > 0 {
		err = errors.Join(err, fmt.Errorf("log directory %s cannot be used", strings.Join(missing, ", ")))
	}
	if err = errors.Join(err, store.Close(ctx)); err != nil {
		return nil, err
	}
	for _, v := range volumes {
		c.Volumes[v.Name] = v.ID
		if err := b.addVolume(m, v); err != nil {
			return nil, err
		}
	}
	return c.State, b.addTrash(volumes[0])
}

// recreateLost lets the store continue the partitions whose directories are gone at their known end
// offsets. Any other broker would create them at offset 0.
func (m *migration) recreateLost(store *logstore.Store) {
	for _, dir := range store.Dirs() {
		for key, listed := range volume.ReadListed(m.fs, m.Logger, dir) {
			if listed.TopicID == [16]byte{} || store.Get(key.Topic, key.Partition) != nil {
				continue
			}
			config := layout.DefaultConfig()
			config.RetentionMs, config.RetentionBytes = -1, -1
			if _, err := store.Ensure(key.Topic, listed.TopicID, key.Partition, config); err != nil {
				m.Logger.Error("a partition cannot be opened and is migrated as it is", "error", err)
			}
		}
	}
}

// census enters the partitions of the migrated incarnation into a state.
type census struct {
	change  *assignment.Change
	node    int32
	epochs  map[checkpoint.Key]int32 // of the partitions that were recovered
	inPlace map[partitionKey]string
}

func (b *census) addVolume(m *migration, v Volume) error {
	entries, err := v.files.List(v.dir(migrated))
	if err != nil {
		return err
	}
	for _, e := range entries {
		if topic, index, ok := layout.ParseFutureDir(e.Name); ok {
			// The recovery has finished the moves that were complete. The others are cancelled.
			if _, recovered := b.epochs[checkpoint.Key{Topic: topic, Partition: index}]; recovered {
				err = v.files.FS.RemoveAll(filepath.Join(v.dir(migrated), e.Name))
			}
		}
		d, ok, readErr := readPartitionDir(v, v.dir(migrated), e)
		switch err = errors.Join(err, readErr); {
		case err != nil || !ok:
		case d.key.topic.IsZero() || d.key.index >= limits.AssignmentTopicPartitions:
			m.Logger.Warn("a partition without a valid topic id and number is kept, but cannot move to another broker", "dir", d.path)
		default:
			err = b.add(v, d)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *census) add(v Volume, d partitionDir) error {
	if other, twice := b.inPlace[d.key]; twice && d.stray {
		return nil
	} else if twice {
		return fmt.Errorf("%s and %s are the same partition, and one of them must be moved away", other, d.path)
	}
	topic := b.change.Topics[d.key.topic]
	if topic == nil {
		topic = &assignment.Topic{ID: d.key.topic, Name: d.name, Phase: assignment.Trashed}
		b.change.PutTopic(topic)
	}
	epoch, recovered := b.epochs[checkpoint.Key{Topic: d.name, Partition: d.key.index}]
	if d.stray || !recovered {
		var epochs checkpoint.Epochs
		_ = epochs.Load(v.files.FS, d.path) // a partition that has had only epoch 0 may have no such file
		epoch = epochs.Latest()
	}
	if !d.stray {
		topic.Name, topic.Phase, b.inPlace[d.key] = d.name, assignment.Active, d.path
	}
	// A partition below it that is not found is created again, as a standalone broker would.
	absent := assignment.Partition{Holder: migrated, Target: b.node, Preferred: b.node, Volume: v.Name}
	for len(topic.Partitions) <= int(d.key.index) {
		topic.Partitions = append(topic.Partitions, absent)
	}
	present := absent
	present.Created, present.Epoch = true, max(epoch, 0)
	topic.Partitions[d.key.index] = present
	return nil
}

// addTrash marks the topics in the trash. Some of their partitions may not have been set aside yet.
func (b *census) addTrash(home Volume) error {
	entries, err := home.files.List(home.join(layout.TrashName))
	for _, e := range entries {
		text, suffix, _ := strings.Cut(e.Name, ".")
		id, _ := meta.ParseUUID(text) // no topic has the zero id
		topic := b.change.Topics[id]
		if topic == nil || suffix != "json" && suffix != "purging" {
			continue
		}
		topic.Phase = assignment.Trashed
		// The entry has the full name. One that cannot be read is reported by the trash.
		var entry struct{ Topic meta.KafkaTopic }
		content, readErr := home.files.ReadFile(home.join(layout.TrashName, e.Name), limits.StoreFileBytes)
		if readErr == nil && json.Unmarshal(content, &entry) == nil && strings.HasPrefix(entry.Topic.Status.TopicName, topic.Name) {
			topic.Name = entry.Topic.Status.TopicName
		}
	}
	return err
}
