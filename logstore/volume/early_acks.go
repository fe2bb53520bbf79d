package volume

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// With acks=1 a producer learns an offset before its record is durable, and with flush.messages
// above 1 consumers do too. A failover or a power failure can lose such records without a trace in
// the log. So a log directory durably lists each topic before its first early acknowledgement.
// Whoever opens it after such a failure leaves a gap in those topics, and in no others. A clean
// stop removes the list.

const earlyAcksVersion = 1

// maxEarlyAckTopics bounds the writes of the list in one run. One more topic stands for all.
const maxEarlyAckTopics = 64

// EarlyAcks is the content of kaas-early-acks. The zero value lists no topic.
type EarlyAcks struct {
	Version int `json:"version"`
	// Boot is the boot id of the writer's kernel, or "" if that is unknown.
	Boot   string   `json:"boot"`
	All    bool     `json:"all"`
	Topics []string `json:"topics"` // sorted
}

var bootID = sync.OnceValue(func() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "" // each crash then counts as a power failure
	}
	return strings.TrimSpace(string(id))
})

// Has reports whether offsets of the topic may have been given out before their commit.
func (e *EarlyAcks) Has(topic string) bool {
	_, listed := slices.BinarySearch(e.Topics, topic)
	return listed || e.All
}

// SameBoot reports whether the page cache of the writer still exists.
func (e *EarlyAcks) SameBoot() bool { return e.Boot != "" && e.Boot == bootID() }

// With returns the list of this process with one more topic.
func (e *EarlyAcks) With(topic string) *EarlyAcks {
	if e.All || len(e.Topics) >= maxEarlyAckTopics {
		return &EarlyAcks{Version: earlyAcksVersion, Boot: bootID(), All: true}
	}
	topics := append(slices.Clone(e.Topics), topic)
	slices.Sort(topics)
	return &EarlyAcks{Version: earlyAcksVersion, Boot: bootID(), Topics: topics}
}

// Write durably replaces the list of a log directory.
func (e *EarlyAcks) Write(fsys vfs.FS, dir string) error {
	content, err := json.Marshal(e)
	if err == nil {
		err = vfs.WriteFileAtomic(fsys, filepath.Join(dir, layout.EarlyAcksName), dir, content)
	}
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", layout.EarlyAcksName, err)
	}
	return nil
}

// ReadEarlyAcks returns nil if the log directory has no list. A damaged one lists all topics.
func ReadEarlyAcks(fsys vfs.FS, dir string) (*EarlyAcks, error) {
	content, err := vfs.ReadFile(fsys, filepath.Join(dir, layout.EarlyAcksName), limits.StoreFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	e := new(EarlyAcks)
	if json.Unmarshal(content, e) != nil || e.Version != earlyAcksVersion || len(e.Topics) == 0 && !e.All {
		e = &EarlyAcks{All: true}
	}
	return e, nil
}
