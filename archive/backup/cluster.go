package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"kaas/auth"
	"kaas/cluster/assignment"
	"kaas/cluster/lifecycle"
	"kaas/cluster/sharedvolume"
	"kaas/cluster/trash"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/kube/cache"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/meta"
)

const scramKeysName = "scram-keys.json"

// cluster is the volumes that several brokers share.
type cluster struct {
	*scanner
	pool     *sharedvolume.Pool
	ownsPool bool

	// manifests are the resources as of the caches with these stamps and the topics of this state.
	manifests []file
	stamps    []stamp
	state     *assignment.State
}

func (c *cluster) clusterID() string { return c.pool.ClusterID() }

func (c *cluster) home() string { return c.pool.Home().Path }

func (c *cluster) close() error {
	if !c.ownsPool {
		return nil
	}
	return c.pool.Close()
}

// deleted lasts as long as the topic's tombstone. The controller writes a note before it removes that.
func (c *cluster) deleted(topicID meta.UUID) bool {
	topic := c.pool.Log().Current().Topics[topicID]
	return topic != nil && topic.Phase == assignment.Deleted
}

// locate finds each partition with its holder. Copies that deposed brokers have left do not count.
func (c *cluster) locate(ctx context.Context) (map[string]place, error) {
	state, err := c.pool.Log().Refresh(ctx)
	if err != nil {
		return nil, err
	}
	defer c.forgetUnused()
	places, held := map[string]place{}, map[assignment.IncarnationID]map[logKey]place{}
	for _, phase := range []assignment.TopicPhase{assignment.Active, assignment.Trashed} {
		for _, id := range slices.SortedFunc(maps.Keys(state.Topics), func(a, b meta.UUID) int { return slices.Compare(a[:], b[:]) }) {
			topic := state.Topics[id]
			for i, assigned := range topic.Partitions {
				if topic.Phase != phase || assigned.Holder == 0 {
					continue
				}
				if held[assigned.Holder] == nil {
					if held[assigned.Holder], err = c.scanHolder(assigned.Holder); err != nil {
						return nil, err
					}
				}
				p, found, err := c.find(held[assigned.Holder], topic, int32(i))
				if err != nil {
					return nil, err
				}
				if _, taken := places[p.name]; taken { // by a newer topic of the same name
					p.name = layout.AsideDir(topic.Name, p.index, topic.ID, layout.StrayDirSuffix)
				}
				if found {
					places[p.name] = p
				}
			}
		}
	}
	return places, nil
}

func (c *cluster) scanHolder(id assignment.IncarnationID) (map[logKey]place, error) {
	places := map[logKey]place{}
	for number, dir := range c.pool.Dirs(id) {
		found, _, err := c.scan(dir, number)
		if err != nil {
			return nil, err
		}
		for _, p := range found {
			key := logKey{p.topicID, p.index}
			if _, twice := places[key]; !twice || exists(p.path, layout.MovedName) || strings.HasSuffix(places[key].name, layout.StrayDirSuffix) {
				places[key] = p
			}
		}
	}
	return places, nil
}

func (c *cluster) find(held map[logKey]place, topic *assignment.Topic, index int32) (p place, found bool, err error) {
	assigned, name := topic.Partitions[index], layout.PartitionDir(topic.Name, index)
	if p, found = held[logKey{topic.ID, index}]; !found {
		p, found, err = c.findIncoming(assigned.Holder, layout.IncomingDir(topic.ID, index, assigned.Epoch))
	}
	if err == nil && !found && assigned.MoveTo != 0 {
		p, found, err = c.findIncoming(assigned.MoveTo, layout.IncomingDir(topic.ID, index, assigned.Epoch+1))
	}
	if err == nil && !found && assigned.Created {
		found, p.volume = true, vfs.Volume{FS: vfs.OS, Local: true}
		p.err = transient{fmt.Errorf("the directory of partition %s is not in incarnation %d on volume %q; are all volumes in log.dirs?", name, assigned.Holder, assigned.Volume)}
	}
	if p.topicID, p.index, p.epoch = topic.ID, index, assigned.Epoch; topic.Phase == assignment.Active || p.name == "" {
		p.name = name
	}
	if topic.Removal != nil {
		p.markers = slices.DeleteFunc(slices.Clone(topic.Removal.Markers), func(m assignment.Marker) bool { return m.Partition != index })
	}
	return p, found, err
}

func (c *cluster) findIncoming(id assignment.IncarnationID, name string) (p place, found bool, err error) {
	for number, dir := range c.pool.Dirs(id) {
		p = place{volume: logVolume(dir), logDir: number, checkpoints: recovery.Known{CleanedTo: -1}}
		p.path = filepath.Join(dir, layout.IncomingName, name)
		if found, err = p.volume.Exists(p.path); found || err != nil {
			break
		}
	}
	return p, found, whileReading(err)
}

// readResources turns the brokers' resource caches into manifests, and the trash into entries.
func (c *cluster) readResources(ctx context.Context, m *manifest) error {
	state, err := c.pool.Log().Refresh(ctx)
	if err != nil {
		return err
	}
	if err := c.updateManifests(state); err != nil {
		return err
	}
	m.NodeID, m.NextProducerID, m.Files = -1, state.NextProducerID, slices.Clone(c.manifests)
	entries, err := lifecycle.TrashEntries(state, trash.Dir{FS: vfs.OS, Path: filepath.Join(c.pool.Home().Path, layout.TrashName)})
	if err != nil {
		return err
	}
	for _, e := range entries {
		content, err := json.Marshal(e)
		if err != nil {
			return err
		}
		m.Files = append(m.Files, file{filepath.Join(layout.TrashName, e.FileName()), 0o644, content})
	}
	if err := readSchemaIDs(c.home(), &m.Files); err != nil {
		return err
	}
	return readSettings(c.home(), &m.Files)
}

// updateManifests reads the caches only if they or the topics have changed, because YAML is slow to write.
func (c *cluster) updateManifests(state *assignment.State) error {
	home := place{volume: vfs.VolumeAt(vfs.OS, c.home())}
	dirs, err := c.cacheDirs(state, home.volume)
	if err != nil {
		return err
	}
	var stamps []stamp
	for _, dir := range dirs {
		stamps = append(stamps, stampOf(home.volume, filepath.Join(dir, "resources")), stampOf(home.volume, filepath.Join(dir, scramKeysName)))
	}
	samePhase := func(a, b *assignment.Topic) bool { return a.Phase == b.Phase }
	if c.state != nil && slices.Equal(stamps, c.stamps) && maps.EqualFunc(state.Topics, c.state.Topics, samePhase) {
		return nil
	}
	objects, err := c.cachedResources(state, home, dirs)
	if err != nil {
		return err
	}
	files := make([]file, len(objects))
	for i, object := range objects {
		if files[i], err = manifestFile(object); err != nil {
			return err
		}
	}
	c.manifests, c.stamps, c.state = files, stamps, state
	return nil
}

// cacheDirs returns the resource caches: those of brokers that are not dead first, and of these the
// one that was written last.
func (c *cluster) cacheDirs(state *assignment.State, v vfs.Volume) (dirs []string, err error) {
	rank := map[string]int64{}
	for id := range state.Incarnations {
		dir, _ := c.pool.Dir("", id)
		dir = filepath.Join(dir, layout.KubernetesName)
		path := filepath.Join(dir, "resources")
		v.Revalidate(path)
		e, err := v.FS.Stat(path)
		if vfs.IsAbsent(err) {
			continue
		} else if err != nil {
			return nil, err
		}
		if rank[dir] = e.ModifiedMs; state.IsDead(id) {
			rank[dir] -= 1 << 60
		}
		dirs = append(dirs, dir)
	}
	if len(dirs) == 0 {
		return nil, transient{errors.New("no broker has saved its resources on the volume; wait until one is ready")}
	}
	slices.SortFunc(dirs, func(a, b string) int { return cmp.Or(cmp.Compare(rank[b], rank[a]), cmp.Compare(a, b)) })
	return dirs, nil
}

// cachedResources takes the newest cache. The assignment decides which topics exist, so the other
// caches supply those that it has yet to learn of.
func (c *cluster) cachedResources(state *assignment.State, home place, dirs []string) (objects []meta.Object, err error) {
	topics := map[string]*meta.KafkaTopic{}
	for i, dir := range dirs {
		cached, err := cache.ReadObjects(home.fs(), dir)
		if err != nil {
			return nil, transient{err}
		}
		for _, object := range cached {
			topic, ok := object.(*meta.KafkaTopic)
			if !ok {
				if i == 0 {
					objects = append(objects, object)
				}
				continue
			}
			assigned, other := state.Topics[topic.Status.TopicID], topics[topic.Status.TopicName]
			if assigned == nil && i == 0 || assigned != nil && assigned.Phase == assignment.Active &&
				(other == nil || other.Status.TopicID != assigned.ID || other.Status.PartitionCount < topic.Status.PartitionCount) {
				topics[topic.Status.TopicName] = topic
			}
		}
	}
	for _, t := range state.Topics {
		if t.Phase == assignment.Active && topics[t.Name] == nil {
			c.logger.Warn("no broker has a resource for this topic; its records are copied without one", "topic", t.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		objects = append(objects, topics[name])
	}
	path := filepath.Join(dirs[0], scramKeysName)
	keys, err := home.volume.ReadFile(path, limits.BackupFileBytes)
	if err == nil {
		err = auth.EmbedKeys(keys, objects)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return objects, nil
}

// manifestFile returns a resource as a file that a standalone broker reads and kubectl applies.
func manifestFile(object meta.Object) (file, error) {
	m := object.Meta()
	name := strings.ToLower(string(object.ResourceKind())) + "-" + m.Name
	if len(name) > 200 || strings.Contains(name, "/") {
		name = fmt.Sprintf("%s-%x", strings.ToLower(string(object.ResourceKind())), sha256.Sum256([]byte(m.Name)))
	}
	delete(m.Annotations, "kubectl.kubernetes.io/last-applied-configuration")
	*m = meta.ObjectMeta{Name: m.Name, Labels: m.Labels, Annotations: m.Annotations}
	content, err := yaml.Marshal(object)
	return file{filepath.Join(layout.ResourcesName, name+".yaml"), 0o600, content}, err
}
