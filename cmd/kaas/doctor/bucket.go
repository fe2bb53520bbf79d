package doctor

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"kaas/archive/bucket"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/remotelog"
	"kaas/meta"
)

// archive is what the bucket has at the time of one look. It is read when the first partition with remote segments asks.
type archive struct {
	once       sync.Once
	place      func() (bucket.Place, error)
	partitions map[partitionID]*bucket.Partition
	err        error

	mu sync.Mutex
	// +checklocks:mu
	sizes map[string]map[string]int64 // of the objects, by the prefix that was listed and by key
}

type partitionID struct {
	topic meta.UUID
	index int32
}

// place finds the volume's record of its terms, which tells its own cuts from those of a restored cluster.
func (r *run) place(s *survey) (bucket.Place, error) {
	for _, root := range r.roots {
		p := bucket.PlaceAt(r.fs, root, "")
		if _, err := r.fs.Stat(p.Dir); isMissing(err) {
			continue
		} else if err != nil {
			return p, err
		}
		if s.cluster != nil {
			p.ClusterID = s.cluster.State.ClusterID
			return p, nil
		}
		m, _, err := checkpoint.ReadMeta(r.fs, root)
		p.ClusterID = m.ClusterID
		return p, err
	}
	return bucket.Place{}, fmt.Errorf("none of the directories has %s, so nothing shows that the bucket is theirs; name all directories of log.dirs", layout.BucketName)
}

func (r *run) loadArchive() error {
	a := r.archive
	place, err := a.place()
	if err != nil {
		return err
	}
	cut, err := bucket.NewFollower(r.bucket, place).Poll(r.ctx)
	if cut == nil && err == nil { // the newest claim has no manifest yet
		cut, err = bucket.Load(r.ctx, r.bucket, time.Time{})
	}
	if err != nil {
		return err
	}
	a.partitions = map[partitionID]*bucket.Partition{}
	for _, p := range cut.Partitions {
		a.partitions[partitionID{p.TopicID, p.Index}] = p
	}
	return nil
}

// archived returns the partition in the newest cut, which is empty if the cut lacks it. It returns nil without a
// bucket, and after an error, which the look reports once.
func (r *run) archived(p *partition) *bucket.Partition {
	if r.bucket == nil {
		return nil
	}
	a := r.archive
	if a.once.Do(func() { a.err = r.loadArchive() }); a.err != nil {
		return nil
	}
	if found := a.partitions[partitionID{p.topicID, p.key.Partition}]; found != nil {
		return found
	}
	return new(bucket.Partition)
}

// objectSize returns -1 for a missing object. One listing serves all objects of a term.
func (r *run) objectSize(key string) (int64, error) {
	a, prefix := r.archive, key[:strings.LastIndexByte(key, '/')+1]
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.sizes[prefix] == nil {
		objects, err := r.bucket.List(r.ctx, prefix, "")
		if err != nil {
			return 0, err
		}
		sizes := make(map[string]int64, len(objects))
		for _, o := range objects {
			sizes[o.Key] = o.SizeBytes
		}
		a.sizes[prefix] = sizes
	}
	if size, found := a.sizes[prefix][key]; found {
		return size, nil
	}
	return -1, nil
}

// checkObject returns an ErrDamaged if the object of a segment is missing or wrong.
func (c *partitionCheck) checkObject(g remotelog.Segment) error {
	l, err := bucket.ParseLocator([]byte(g.Locator))
	if err != nil {
		return fmt.Errorf("%w: %w", bucket.ErrDamaged, err)
	}
	size, err := c.objectSize(l.Object.Key())
	switch want := l.SizeBytes + int64(l.TableBytes); {
	case err != nil:
		return err
	case size < 0:
		return fmt.Errorf("%s/%s is %w: it is missing", c.bucket, l.Object.Key(), bucket.ErrDamaged)
	case size < want:
		return fmt.Errorf("%s/%s is %w: it has %d bytes, and its records and block table take %d", c.bucket, l.Object.Key(), bucket.ErrDamaged, size, want)
	case !c.readObjects:
		return nil
	}
	table, err := bucket.ReadTable(c.ctx, c.bucket, l)
	if err != nil {
		return err
	}
	// The topic id is not compared, because kaas restore --topic gives the same objects a new one.
	if table.Index != c.key.Partition || table.Base != g.BaseOffset || table.End != g.EndOffset {
		return fmt.Errorf("%s/%s is %w: it holds another segment", c.bucket, l.Object.Key(), bucket.ErrDamaged)
	}
	for _, b := range table.Blocks {
		if err := bucket.ReadBlock(c.ctx, c.bucket, l, b, io.Discard); err != nil {
			return err
		}
		c.progress.readBytes.Add(b.SizeBytes)
	}
	_, _, err = bucket.ReadTrailer(c.ctx, c.bucket, l)
	return err
}
