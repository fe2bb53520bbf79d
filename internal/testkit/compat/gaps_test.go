//go:build compat

package compat

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/offsetgap"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
)

// The archive "gaps" has a restored volume in "data", and its own backup in "backup".
const (
	openGapTopic   = "open"   // has no record behind its gap
	passedGapTopic = "passed" // has one
	staleTopic     = "stale"  // is only in the backup, because it was deleted without a note
	// splitTopic is in "given-up/data". Its other partition was in a log directory that is given up.
	splitTopic = "split"
)

// releasesWithGaps also have kaas-dirty, summaries, kaas-damage, kaas-schema-ids, recorded settings
// and sets.
func releasesWithGaps(t *testing.T) []string {
	return slices.DeleteFunc(releasesWithRegistry(t), func(commit string) bool {
		return commit == sixthRelease
	})
}

func TestWriteReleasedGaps(t *testing.T) {
	binary := releaseToWrite(t)
	original, dir := t.TempDir(), t.TempDir()
	b := startBroker(t, binary, original)
	for _, topic := range []string{openGapTopic, passedGapTopic, staleTopic} {
		b.createTopic(topic, nil)
		b.produce(b.client(), topic, 0, "before", nil)
	}
	run(t, original, binary, "backup", "backup", "--override", "log.dirs=data")
	run(t, dir, binary, "restore", filepath.Join(original, "backup"), "--override", "log.dirs=data")

	b = startBroker(t, binary, dir)
	b.produce(b.client(), passedGapTopic, 0, "behind", nil)
	run(t, dir, binary, "backup", "backup", "--override", "log.dirs=data")
	contents := b.gapLines()
	b.makeStale(staleTopic)

	writeGivenUpDirectory(t, binary, filepath.Join(dir, "given-up"))
	pack(t, dir, "gaps", contents)
}

func writeGivenUpDirectory(t *testing.T, binary, dir string) {
	testutil.Must(t, os.Mkdir(dir, 0o755))
	b := startBroker(t, binary, dir, harness.Overrides("log.dirs=data,second")...)
	value(b.admin.CreateTopic(b.ctx, 2, 1, nil, splitTopic))(t)
	b.stop(syscall.SIGTERM)
	testutil.Must(t, os.RemoveAll(filepath.Join(dir, "second")))
	list := filepath.Join(dir, "data/kaas-log-directories")
	rest := regexp.MustCompile(`.*/second\n`).ReplaceAll(value(os.ReadFile(list))(t), nil)
	testutil.Must(t, os.WriteFile(list, rest, 0o644))
}

// gap asks as kaas groups does.
func (b *instance) gap(topic string) offsetgap.Range {
	b.t.Helper()
	latest := kmsg.ListOffsetsRequestTopicPartition{Timestamp: -1, CurrentLeaderEpoch: -1}
	latest.UnknownTags.Set(offsetgap.Tag, nil)
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{latest}},
	}
	partition := value(request.RequestWith(b.ctx, b.requests.SeedBrokers()[0]))(b.t).Topics[0].Partitions[0]
	testutil.Must(b.t, kerr.ErrorForCode(partition.ErrorCode))
	var gaps offsetgap.List
	partition.UnknownTags.Each(func(tag uint32, content []byte) {
		if tag == offsetgap.Tag {
			gaps = value(offsetgap.Decode(content))(b.t)
		}
	})
	if len(gaps) != 1 {
		b.t.Fatalf("%s has the gaps %v, want one", topic, gaps)
	}
	return gaps[0]
}

func (b *instance) gapLines() (lines []string) {
	for _, topic := range []string{openGapTopic, passedGapTopic} {
		lines = append(lines, fmt.Sprintf("%s has %q and the gap %v", topic, b.committedKeys(topic), b.gap(topic)))
	}
	return lines
}

// A broker that does not read kaas-gaps places a new gap, which ends elsewhere.
func TestReleasedGapsStay(t *testing.T) {
	t.Parallel()
	binary := program(t, "KAAS_BIN")
	for _, commit := range releasesWithGaps(t) {
		dir := unpack(t, commit, "gaps")
		b := startBroker(t, binary, dir)
		if got, want := b.gapLines(), storedContents(t, commit, "gaps"); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", commit, got, want)
		}
		want := b.gap(openGapTopic).To
		if got := b.produce(b.client(), openGapTopic, 0, "behind", nil).Offset; got != want {
			t.Errorf("%s: the first record behind the gap has offset %d, want %d", commit, got, want)
		}

		b = startBroker(t, binary, filepath.Join(dir, "given-up"))
		first, second := b.produce(b.client(), splitTopic, 0, "new", nil), b.produce(b.client(), splitTopic, 1, "new", nil)
		if min(first.Offset, second.Offset) != 0 || !offsetgap.MayFollow(max(first.Offset, second.Offset)) {
			t.Errorf("%s: the offsets are %d and %d, want one behind a gap", commit, first.Offset, second.Offset)
		}
	}
}

// makeStale deletes a topic, stops the broker, and takes a backup without the note of that deletion.
func (b *instance) makeStale(topic string) {
	b.t.Helper()
	value(b.admin.DeleteTopic(b.ctx, topic))(b.t)
	b.stop(syscall.SIGTERM)
	testutil.Must(b.t, os.RemoveAll(filepath.Join(b.Dir, "data/kaas-bucket/purged")))
	backup := exec.Command(b.Binary, "backup", "backup", "--override", "log.dirs=data")
	backup.Dir = b.Dir
	out, err := backup.CombinedOutput()
	if _, partitions := readManifest(b.t, b.Dir); partitions[topic+"-0"].StaleSinceMs == 0 {
		b.t.Fatalf("the backup ended with %v, and %s is not stale:\n%s", err, topic, out)
	}
}

// backedUp has the fields that a partition of a directory's backup shares with a bucket's.
type backedUp struct {
	Name, StaleReason                       string
	LeaderEpoch, Acknowledged, StaleSinceMs int64
}

// readManifest returns the JSON text of a backup's manifest, and its partitions by name.
func readManifest(t *testing.T, dir string) (text []byte, partitions map[string]backedUp) {
	_, text, _ = bytes.Cut(value(os.ReadFile(filepath.Join(dir, "backup/manifest")))(t), []byte("\n"))
	var manifest struct{ Partitions []backedUp }
	testutil.Must(t, json.Unmarshal(text, &manifest))
	partitions = map[string]backedUp{}
	for _, p := range manifest.Partitions {
		partitions[p.Name] = p
	}
	return text, partitions
}

// The fields of a stale partition can only come from the backup before.
func TestReleasedBackupKeepsStalePartitions(t *testing.T) {
	t.Parallel()
	const stale, passed = staleTopic + "-0", passedGapTopic + "-0"
	binary := program(t, "KAAS_BIN")
	for _, commit := range releasesWithGaps(t) {
		dir := unpack(t, commit, "gaps")
		_, before := readManifest(t, dir)
		if before[stale].StaleReason == "" || before[passed].Acknowledged == 0 {
			t.Fatalf("%s: the test data has %+v", commit, before)
		}
		out, err := exec.Command(binary, "restore", filepath.Join(dir, "backup"), "--verify-only").CombinedOutput()
		if err == nil || !strings.Contains(string(out), before[stale].StaleReason) {
			t.Errorf("%s: the check ended with %v, want %q:\n%s", commit, err, before[stale].StaleReason, out)
		}

		startBroker(t, binary, dir).makeStale(passedGapTopic)
		_, after := readManifest(t, dir)
		if after[stale].StaleSinceMs != before[stale].StaleSinceMs || after[passed].Acknowledged != before[passed].Acknowledged {
			t.Errorf("%s: the next backup has %+v, and the release's had %+v", commit, after, before)
		}
	}
}

// A restore raises epochs to the clock, so the test multiplies a stored one to get ahead of that.
func TestReleasedBackupGivesLeaderEpochs(t *testing.T) {
	t.Parallel()
	for _, commit := range releasesWithGaps(t) {
		dir := unpack(t, commit, "cluster-stopped")
		text, _ := readManifest(t, dir)
		text = bytes.Replace(text, []byte(`"leaderEpoch":1`), []byte(`"leaderEpoch":1000000000`), 1)
		manifest := fmt.Appendf(nil, "kaas-backup 1 %08x\n%s", crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli)), text)
		testutil.Must(t, os.WriteFile(filepath.Join(dir, "backup/manifest"), manifest, 0o600))
		run(t, dir, program(t, "KAAS_BIN"), "restore", "backup", "--override", "log.dirs=restored")

		_, partitions := readManifest(t, dir)
		raised := slices.MaxFunc(slices.Collect(maps.Values(partitions)), func(a, b backedUp) int {
			return cmp.Compare(a.LeaderEpoch, b.LeaderEpoch)
		})
		var epochs checkpoint.Epochs
		testutil.Must(t, epochs.Load(vfs.OS, filepath.Join(dir, "restored", raised.Name)))
		if got := int64(epochs.Latest()); raised.LeaderEpoch < 1e9 || got <= raised.LeaderEpoch {
			t.Errorf("%s: %+v is restored in epoch %d", commit, raised, got)
		}
	}
}
