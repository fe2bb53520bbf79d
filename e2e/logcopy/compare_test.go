package logcopy

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// logOf has one batch for each letter, which is its key. A capital is aborted, and a dot is a gap.
func logOf(keys string) *Log {
	log := &Log{Stable: int64(len(keys)), End: int64(len(keys))}
	for i, key := range []byte(keys) {
		offset, lower := int64(i), key|0x20
		if key == '.' {
			continue
		}
		log.Batches = append(log.Batches, Batch{offset, offset, []byte{byte(i), lower}})
		if key == lower {
			log.Committed = append(log.Committed, &kgo.Record{Offset: offset, Key: []byte{key}})
		}
	}
	return log
}

func TestDifferencesAreFound(t *testing.T) {
	for _, c := range []struct {
		copied, source    string
		prefix, compacted bool
	}{
		{"abc", "abc", true, true},
		{"aB", "aBc", true, true},
		{"abc", "ab", false, false},
		{"abd", "abc", false, false},
		{"a.c", "abc", false, false},
		{"ab.", "abc", false, false},
		{"abc", "aBc", false, false},
		{".ba", "aba", false, true},
		{"ab", ".ba", false, true},
		{".b", "aba", false, false},
	} {
		copied, source := logOf(c.copied), logOf(c.source)
		if err := copied.PrefixOf(source); (err == nil) != c.prefix {
			t.Errorf("%s as a prefix of %s: %v", c.copied, c.source, err)
		}
		if err := copied.CompactedPrefixOf(source); (err == nil) != c.compacted {
			t.Errorf("%s as a compacted prefix of %s: %v", c.copied, c.source, err)
		}
	}
}
