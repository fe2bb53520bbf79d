package kafkaimport

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"

	"kaas/codec/batch"
	"kaas/logstore/layout"
	"kaas/meta"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// record encodes a metadata record. A nil field is a null string, and []byte is copied as it is.
func record(key, version byte, fields ...any) []byte {
	b := []byte{1, key, version}
	for _, field := range fields {
		switch v := field.(type) {
		case nil:
			b = append(b, 0)
		case string:
			b = kbin.AppendCompactString(b, v)
		case int8:
			b = kbin.AppendInt8(b, v)
		case int:
			b = kbin.AppendInt32(b, int32(v))
		case int64:
			b = kbin.AppendInt64(b, v)
		case float64:
			b = kbin.AppendFloat64(b, v)
		case meta.UUID:
			b = append(b, v[:]...)
		case []byte:
			b = append(b, v...)
		case []int32:
			b = kbin.AppendCompactArrayLen(b, len(v))
			for _, n := range v {
				b = kbin.AppendInt32(b, n)
			}
		}
	}
	return append(b, 0)
}

var ordersID, otherID = meta.UUID{1: 1}, meta.UUID{1: 2}

func topicConfig(key string, value any) []byte { return record(4, 0, int8(2), "orders", key, value) }

func acl(resourceType int8, principal, host string, permission int8) []byte {
	return record(18, 0, otherID, resourceType, "orders", int8(3), principal, host, int8(3), permission)
}

// basics are node 7 with the topic orders, in the record versions of Kafka 3.0.
func basics() [][]byte {
	return [][]byte{record(0, 0, 7), record(2, 0, "orders", ordersID), record(3, 0, 0, ordersID, []int32{7}), record(15, 0, 7, int64(1), int64(3000))}
}

// batches puts each record into a batch of its own. A nil record is the footer of a snapshot.
func batches(t testing.TB, offset int64, records ...[]byte) (file []byte) {
	for i, value := range records {
		builder := batch.Builder{BaseOffset: offset + int64(i), Control: value == nil}
		if value == nil {
			builder.Append(1, []byte{0, 0, 0, 4}, []byte{0, 0, 0})
		} else {
			builder.Append(1, nil, value)
		}
		built, err := builder.Build(nil)
		must(t, err)
		file = append(file, built...)
	}
	return file
}

func write(t testing.TB, content []byte, path ...string) {
	t.Helper()
	name := filepath.Join(path...)
	must(t, os.MkdirAll(filepath.Dir(name), 0o755))
	must(t, os.WriteFile(name, content, 0o644))
}

func segment(offset int) string { return fmt.Sprintf("%s/%020d.log", layout.KafkaMetadataName, offset) }

func snapshot(offset int) string {
	return fmt.Sprintf("%s/%020d-0000000001.checkpoint", layout.KafkaMetadataName, offset)
}

func formatted(t testing.TB, names ...string) string {
	dir := t.TempDir()
	write(t, fmt.Appendf(nil, "version=1\nnode.id=7\ncluster.id=c\ndirectory.id=%s\n", meta.NewUUID()), dir, "meta.properties")
	for _, name := range names {
		write(t, nil, dir, name)
	}
	return dir
}

const ordersSegment = "orders-0/00000000000000000000.log"

// kafkaDir is a log directory whose metadata log has these records after the basics.
func kafkaDir(t testing.TB, records ...[]byte) string {
	dir := formatted(t, layout.RecoveryPointName, layout.CleanedToName, ordersSegment)
	write(t, batches(t, 0, append(basics(), records...)...), dir, segment(0))
	return dir
}

// contents returns the names and contents of everything below the directories, and only the names of locks.
func contents(t *testing.T, dirs ...string) string {
	var all strings.Builder
	for _, dir := range dirs {
		must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			var content []byte
			if err == nil && !entry.IsDir() && entry.Name() != layout.LockName {
				content, err = os.ReadFile(path)
			}
			fmt.Fprintf(&all, "%s\n%s\n", path[len(dir):], content)
			return err
		}))
	}
	return all.String()
}

// has checks that text contains each part, and none of those that begin with "!".
func has(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if part, absent := strings.CutPrefix(part, "!"); strings.Contains(text, part) == absent {
			t.Errorf("contains %q: %t, in\n%s", part, absent, text)
		}
	}
}
