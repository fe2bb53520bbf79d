//go:build kubernetes

package brokers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestMirroredGroupsOutliveControllerAndCopy(t *testing.T) {
	c := newCluster(t)
	s := c.newSource()
	m := &mirror{fixture: c, there: s.client()}
	writeTwoOffsets := func() {
		writer := s.client(kgo.TransactionalID("writer"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		must(t, transact(t.Context(), writer, true))
		m.awaitStableSource()
	}
	writeTwoOffsets()
	m.commitEverywhere(m.there, "moved", 1)
	s.Kill()
	snapshot := t.TempDir()
	must(t, os.CopyFS(snapshot, os.DirFS(s.LogDir)))
	must(t, os.Remove(snapshot+"/kaas-origin")) // as a disk that is rolled back, which leaves no gap
	s.Start()
	writeTwoOffsets()
	c.Start(0, 1, 2)
	m.here = c.client()
	for _, group := range mirroredGroups {
		m.commitEverywhere(m.there, group, 4)
		m.awaitGroupAt(group, 4)
	}
	m.commitEverywhere(m.here, "moved", 2)
	m.commitEverywhere(m.here, "moved further", 4)

	c.Kill(m.controller())
	_, err := kadm.NewClient(m.there).DeleteGroup(t.Context(), mirroredGroups[0])
	must(t, err)
	for _, group := range mirroredGroups[1:] {
		m.commitEverywhere(m.there, group, 1)
	}
	c.settled()
	m.here = c.client() // the old one keeps dialling the dead coordinator
	m.awaitGroupAt(mirroredGroups[0], -1)
	for _, group := range mirroredGroups[1:] {
		m.awaitGroupAt(group, 1)
	}
	for offset := range int64(2) { // a whole round passes, which marks the groups that have moved
		m.commitEverywhere(m.there, "rounds", offset)
		m.awaitGroupAt("rounds", offset)
	}

	// The source keeps the topic's id, and gets other records from offset 2 on.
	s.Kill()
	must(t, os.RemoveAll(s.LogDir))
	must(t, os.CopyFS(s.LogDir, os.DirFS(snapshot)))
	s.Start()
	writeTwoOffsets()
	_, err = kadm.NewClient(m.here).DeleteTopic(t.Context(), topic)
	must(t, err)
	m.awaitSameTopic()
	m.commitEverywhere(m.there, "moved further", 3)
	m.awaitGroupAt("moved further", 3)
	m.awaitGroupAt("moved", 2)
}

func (m *mirror) commitEverywhere(client *kgo.Client, group string, offset int64) {
	m.t.Helper()
	var offsets kadm.Offsets
	for partition := range int32(mirroredPartitions) {
		offsets.AddOffset(topic, partition, offset, -1)
	}
	m.await(group+" commits", func(ctx context.Context) error {
		return kadm.NewClient(client).CommitAllOffsets(ctx, group, offsets)
	})
}

// awaitGroupAt waits for the offset in all partitions, or for none if it is -1.
func (m *mirror) awaitGroupAt(group string, offset int64) {
	m.t.Helper()
	m.await(fmt.Sprint(group, " is at ", offset), func(ctx context.Context) error {
		fetched, err := kadm.NewClient(m.here).FetchOffsets(ctx, group)
		if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return err
		}
		for partition := range int32(mirroredPartitions) {
			if got, found := fetched.Lookup(topic, partition); found != (offset >= 0) || found && got.At != offset {
				return fmt.Errorf("it has %+v", fetched)
			}
		}
		return nil
	})
}
