//go:build compat

package compat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/internal/testkit/testutil"
)

func TestReleasedDataOpensWhole(t *testing.T) {
	t.Parallel()
	binary := program(t, "KAAS_BIN")
	for _, commit := range releases(t) {
		for _, c := range []struct {
			name, archive string
			lostPages     bool
		}{{"stopped", "stopped", false}, {"killed", "killed", false}, {"power failure", "killed", true}} {
			t.Run(commit+"/"+c.name, func(t *testing.T) {
				t.Parallel()
				dir := unpack(t, commit, c.archive)
				if c.lostPages { // This file was never synced, so its record must come from the commit journal.
					testutil.Must(t, os.Truncate(dir+"/data/recent-0/00000000000000000000.log", 0))
				}
				want := storedContents(t, commit, c.archive)

				b := startBroker(t, binary, dir)
				b.checkWhole(commit, want)
				if record := b.produce(b.client(), "recent", 0, "key", []byte("new")); record.Offset != 1 {
					t.Errorf("a new record got offset %d, want 1", record.Offset)
				}
				// What the first start migrated must open, too.
				want = b.contents()
				b.stop(syscall.SIGTERM)
				startBroker(t, binary, dir).mustHold(want)
			})
		}
	}
}

const (
	firstRelease  = "f4f0cdf"
	secondRelease = "90e5285"
	thirdRelease  = "e7d57c8c"
	fourthRelease = "ca74473b"
	fifthRelease  = "a77b2171"
	sixthRelease  = "f5eb18c5"
)

// laterReleases are those with a trash, backups and cluster mode.
func laterReleases(t *testing.T) []string {
	return slices.DeleteFunc(releases(t), func(commit string) bool { return commit == firstRelease })
}

// beforeThirdRelease says that a release lacks the bucket, tiering, share groups and streams groups.
func beforeThirdRelease(commit string) bool {
	return commit == firstRelease || commit == secondRelease
}

func releasesWithBucket(t *testing.T) []string {
	return slices.DeleteFunc(releases(t), beforeThirdRelease)
}

func TestReleasedTrashRestores(t *testing.T) {
	t.Parallel()
	for _, commit := range laterReleases(t) {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			startBroker(t, program(t, "KAAS_BIN"), unpack(t, commit, "trash")).checkRemoved()
		})
	}
}

func TestReleasedBackupRestores(t *testing.T) {
	t.Parallel()
	binary := program(t, "KAAS_BIN")
	for _, commit := range laterReleases(t) {
		for _, archive := range []string{"stopped", "cluster-stopped"} {
			t.Run(commit+"/"+archive, func(t *testing.T) {
				t.Parallel()
				dir, source := t.TempDir(), unpack(t, commit, archive)
				run(t, dir, binary, "restore", filepath.Join(source, "backup"), "--override", "log.dirs=data")
				b := startBroker(t, binary, dir)
				b.checkWhole(commit, storedContents(t, commit, archive))
				if archive == "cluster-stopped" {
					testutil.Must(t, b.login(storedPassword(t, source)))
				}
			})
		}
	}
}

func unpack(t *testing.T, commit, archive string) (dir string) {
	return unpackInto(t, t.TempDir(), commit, archive)
}

func unpackInto(t *testing.T, dir, commit, archive string) string {
	run(t, ".", "tar", "-xzf", filepath.Join("testdata", commit, archive+".tar.gz"), "--no-same-owner", "-C", dir)
	return dir
}

func storedContents(t *testing.T, commit, archive string) []string {
	text := value(os.ReadFile(filepath.Join("testdata", commit, archive+".txt")))(t)
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// checkRemoved restores what writeRemoved has left in the trash.
func (b *instance) checkRemoved() {
	b.t.Helper()
	b.trash("restore", "removed")
	testutil.Await(b.t, "the topic and its committed offset are back", func() bool {
		offsets, _ := b.admin.FetchOffsets(b.ctx, "of-removed")
		ends, _ := b.admin.ListEndOffsets(b.ctx, "removed")
		return offsets["removed"][0].At == 1 && ends["removed"][0].Offset == 1
	})
	if records := b.records("removed", kgo.ReadUncommitted()); len(records) != 1 || string(records[0].Value) != "in the trash" {
		b.t.Errorf("the restored topic has %v", records)
	}
}

// awaitLines waits until all partitions are served and the contents have these lines.
func (b *instance) awaitLines(want []string) {
	b.t.Helper()
	testutil.Eventually(b.t, func() error {
		for _, topic := range value(b.admin.Metadata(b.ctx))(b.t).Topics {
			for _, partition := range topic.Partitions {
				if partition.Err != nil {
					return partition.Err
				}
			}
		}
		got := b.contents()
		if missing := slices.DeleteFunc(slices.Clone(want), func(line string) bool { return slices.Contains(got, line) }); len(missing) > 0 {
			return fmt.Errorf("missing: %q", missing)
		}
		return nil
	})
}

// login logs in as the user app, whose password is generated.
func (b *instance) login(password string) error {
	client := b.client(kgo.SeedBrokers(b.SASLAddress), kgo.SASL(scram.Auth{User: "app", Pass: password}.AsSha512Mechanism()))
	defer client.Close()
	return client.Ping(b.ctx)
}

// checkWhole compares the contents, and then goes on with what writeEverything has left.
func (b *instance) checkWhole(commit string, want []string) {
	b.t.Helper()
	b.mustHold(want)
	b.checkLogin()
	b.checkTransactions()
	b.checkGroups(commit)
}

func (b *instance) checkGroups(commit string) {
	b.t.Helper()
	if !beforeThirdRelease(commit) {
		b.checkShareGroup()
		b.checkStreamsGroup()
	}
}

func (b *instance) mustHold(want []string) {
	b.t.Helper()
	got := b.contents()
	for _, line := range want {
		if !slices.Contains(got, line) {
			b.t.Errorf("missing: %s", line)
		}
	}
	for _, line := range got {
		if !slices.Contains(want, line) {
			b.t.Errorf("unexpected: %s", line)
		}
	}
}

func (b *instance) checkLogin() {
	b.t.Helper()
	user := b.client(kgo.SeedBrokers(b.SASLAddress), kgo.SASL(scram.Auth{User: "billing", Pass: testPassword}.AsSha512Mechanism()), kgo.ConsumeTopics("orders"))
	testutil.Must(b.t, user.PollRecords(b.ctx, 1).Err())
	if err := user.ProduceSync(b.ctx, &kgo.Record{Topic: "Ledger_1"}).FirstErr(); !errors.Is(err, kerr.TopicAuthorizationFailed) && !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		b.t.Errorf("a write that an ACL denies: %v", err)
	}
	user.Close()
}

// checkTransactions fences the producer of the open transaction, which aborts it.
func (b *instance) checkTransactions() {
	b.t.Helper()
	successor := b.client(kgo.TransactionalID(transactionalID))
	testutil.Must(b.t, successor.BeginTransaction())
	b.produce(successor, "Ledger_1", 0, "key", []byte("successor"))
	testutil.Must(b.t, successor.EndTransaction(b.ctx, kgo.TryCommit))
	var got []string
	for _, record := range b.records("Ledger_1", kgo.ReadCommitted()) {
		got = append(got, string(record.Value))
	}
	if want := []string{"committed", "committed", "successor"}; !slices.Equal(got, want) {
		b.t.Errorf("read_committed gives %q, want %q", got, want)
	}
}
