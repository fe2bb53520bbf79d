package doctor

import (
	"errors"
	"fmt"
	"path/filepath"

	"kaas/archive/bucket"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/remotelog"
)

// doctorFindingsPerFile bounds the report of a file that is damaged all over.
const doctorFindingsPerFile = 100

// This file checks the remote segments of a partition, and rebuilds their list from the bucket.

const (
	remedyGiveUp  = "kafka-delete-records.sh gives these offsets up, with all before them."
	remedyRemote  = "A broker with object.storage.url rebuilds the file if the bucket has these segments. Otherwise stop the broker and run kaas doctor --repair --from s3://BUCKET/PREFIX (or azblob://CONTAINER/PREFIX)."
	remedyRelist  = "Stop the broker and run kaas doctor --repair --bucket s3://BUCKET/PREFIX (or azblob://CONTAINER/PREFIX). No records are lost."
	remedyObject  = "Consumers stop at this segment. Put the object back, such as from an earlier version in the bucket. " + remedyGiveUp
	remedyUnnamed = "Check that this is the bucket of the brokers. A restore would lack these records, and their object may be deleted. " + remedyGiveUp
)

// Remote describes the records of a partition that are only in the bucket.
type Remote struct {
	Partition   string `json:"partition"`
	FirstOffset int64  `json:"firstOffset"`
	LastOffset  int64  `json:"lastOffset"`
	Segments    int    `json:"segments"`
	SizeBytes   int64  `json:"bytes"`
	// Checked is "list" without a bucket, "sizes" with one, and "checksums" if the objects were read.
	Checked string `json:"checked"`
}

func (c *partitionCheck) checkRemote() error {
	if !c.plan.Tiered {
		return nil
	}
	name := remotelog.Path(c.path)
	if err := c.plan.RemoteErr; errors.Is(err, remotelog.ErrNewerFormat) {
		c.add(Unchecked, kindRead, name, "Use that release.", "%v", err)
		return nil
	} else if err != nil && !remotelog.IsLost(err) {
		return err
	}
	f, err := c.plan.ReadRemote()
	if errors.Is(err, recovery.ErrRemoteLost) {
		c.add(Fault, kindRemote, name, remedyRemote, "%v", err).Offset = c.plan.LogStart
		c.relist = c.archived(c.partition) != nil
		return nil
	}
	if f == nil || len(f.Segments) == 0 {
		return err
	}
	guard := filepath.Join(c.path, layout.RemoteGuardName)
	if _, err := c.fs.Stat(guard); isMissing(err) {
		c.add(Fault, kindRemote, guard, remedyRebuild, "the file is missing, so a release without tiering would give up the remote segments")
	}
	s := f.Summary()
	c.remote = &Remote{c.path, s.LogStart, s.EndOffset - 1, s.Segments, s.SizeBytes, "list"}
	if p := c.archived(c.partition); p != nil {
		c.compareRemote(f, p)
	}
	return c.openRemoteTransactions()
}

// compareRemote checks the segments against the newest cut and their objects.
func (c *partitionCheck) compareRemote(f *remotelog.File, p *bucket.Partition) {
	name, faults := remotelog.Path(c.path), 0
	for _, g := range f.Segments {
		if g.EndOffset <= p.LogStart { // the checkpoints were read before retention passed it
			continue
		}
		remedy, err := remedyObject, error(nil)
		if named := p.Segment(g.BaseOffset); named == nil {
			remedy, err = remedyUnnamed, errors.New("the newest manifest lacks it")
		} else if theirs, _ := named.Remote(); theirs.Locator != g.Locator || theirs.EndOffset != g.EndOffset || theirs.LastHeaderSum != g.LastHeaderSum {
			remedy, err = remedyUnnamed, errors.New("the newest manifest has another one in its place")
			if c.covers(p) {
				remedy, c.relist = remedyRelist, true
			}
		} else if err = c.checkObject(g); err != nil && !errors.Is(err, bucket.ErrDamaged) {
			c.add(Unchecked, kindRemote, name, "", "%v", err)
			return
		}
		if err == nil {
			continue
		}
		if faults++; faults <= doctorFindingsPerFile {
			c.add(Fault, kindRemote, name, remedy, "the remote segment with the offsets %d to %d: %v", g.BaseOffset, g.EndOffset-1, err).Offset = g.BaseOffset
		}
	}
	if faults > doctorFindingsPerFile {
		c.add(Fault, kindRemote, name, "", "%d more remote segments have faults", faults-doctorFindingsPerFile)
	}
	if c.remote.Checked = "sizes"; c.readObjects {
		c.remote.Checked = "checksums"
	}
}

// covers reports whether a cut has segment objects for all offsets that kaas-remote lists.
func (c *partitionCheck) covers(p *bucket.Partition) bool {
	s := p.Remote(c.plan.LocalStart()).Summary()
	return s.Segments > 0 && s.LogStart <= c.plan.LogStart && s.EndOffset == c.plan.LocalStart()
}

// openRemoteTransactions lets the check follow the transactions that began in remote segments.
func (c *partitionCheck) openRemoteTransactions() error {
	states, err := c.readSnapshot(c.plan.LocalStart())
	if err != nil { // checkSmallFiles reports it
		states, _, err = c.plan.RemoteState()
	}
	if states == nil {
		return err
	}
	for _, p := range states.Producers() {
		if p.TxnFirstOffset >= 0 {
			c.txns.open[p.ID] = &transaction{producerID: p.ID, firstOffset: p.TxnFirstOffset, epoch: p.Epoch}
		}
	}
	return nil
}

// relistRemote writes kaas-remote from the newest cut. If the segment objects end before the first local segment, an
// empty segment at their end turns the rest into an ordinary gap. The check is out of date afterwards.
func (c *partitionCheck) relistRemote(fsys vfs.FS, report *Report) error {
	p, local := c.archived(c.partition), c.plan.LocalStart()
	f := p.Remote(local).From(c.plan.LogStart)
	s := f.Summary()
	why := ""
	switch {
	case len(p.Segments) == 0:
		why = "the bucket lacks this partition"
	case s.LogStart > f.LogStart || s.EndOffset < c.plan.Remote.EndOffset && s.EndOffset < local:
		why = "the bucket lacks some of its remote segments"
	case s.EndOffset < min(local, p.End()) && c.backup == nil:
		why = fmt.Sprintf("the offsets from %d on are missing on the volume too; run the repair with --from %s", s.EndOffset, c.bucket)
	}
	if why != "" {
		report.Warnings = append(report.Warnings, c.path+": "+layout.RemoteName+" is not rebuilt: "+why)
		return nil
	}
	if err := c.fetchSnapshot(fsys, f); err != nil {
		return err
	}
	if s.LogStart > c.plan.LogStart { // without segments no kaas-remote keeps it
		if err := c.writeLogStart(fsys, min(s.LogStart, local)); err != nil {
			return err
		}
	}
	if s.Segments > 0 && s.EndOffset < local {
		if err := vfs.WriteFileAtomic(fsys, c.file(s.EndOffset, layout.LogSuffix), c.path, nil); err != nil {
			return err
		}
	}
	return remotelog.Write(fsys, c.path, f)
}

// fetchSnapshot gets the producer snapshot at the end of the remote segments from the last one's object, unless it is there.
func (c *partitionCheck) fetchSnapshot(fsys vfs.FS, f *remotelog.File) error {
	if len(f.Segments) == 0 {
		return nil
	}
	last := f.Segments[len(f.Segments)-1]
	if _, err := c.readSnapshot(last.EndOffset); err == nil {
		return nil
	}
	l, err := bucket.ParseLocator([]byte(last.Locator))
	if err != nil {
		return err
	}
	_, snapshot, err := bucket.ReadTrailer(c.ctx, c.bucket, l)
	if err != nil || len(snapshot) == 0 {
		return err
	}
	return vfs.WriteFileAtomic(fsys, c.file(last.EndOffset, layout.SnapshotSuffix), c.path, snapshot)
}
