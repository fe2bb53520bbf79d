package cli

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The client library drops the broker's message, and max.message.bytes is never the cause.
func TestRecordListTooLargeNamesTheMemoryLimit(t *testing.T) {
	text := partitionFailure("t", 0, kerr.RecordListTooLarge).Error()
	if !strings.Contains(text, "memory limit") || strings.Contains(text, "max.message.bytes") {
		t.Error(text)
	}
}
