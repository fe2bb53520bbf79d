//go:build power && kernels

package power

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/e2e/process"
	"kaas/internal/testkit/clouddisk"
	"kaas/internal/testkit/testutil"
)

// An index entry ends with the position of its batch, which is the size of the log before it.
func TestKernelsKeepAnIndexOverAFailedWrite(t *testing.T) {
	testutil.Nightly(t, "it boots four guests")
	forEachKernel(t, func(t *testing.T, g *guest) {
		const files = "/volume/data/" + trialTopic + "-0/00000000000000000000"
		r := newTrial(t, g)
		r.createTopic(trialTopic, 1, "retention.ms", "-1")
		r.put(smallBytes)
		position, err := strconv.ParseUint(g.run("stat -c %s "+files+".log"), 10, 32)
		must(t, err)
		entry := binary.BigEndian.AppendUint64(nil, 1<<32|position)
		block := append(entry, make([]byte, 4096-len(entry))...)
		must(t, r.volume.SetFault(clouddisk.Fault{With: block, Times: 1}))
		r.put(smallBytes)
		r.awaitLog("partition left out of the checkpoint")
		g.stopBroker("TERM")
		g.remount()
		if got := g.run("xxd -p " + files + ".index"); got != hex.EncodeToString(entry) {
			t.Errorf("the index holds %s, want %x", got, entry)
		}
	})
}

// A topic's name is in its manifest, the resource journal, the list of partitions, the checkpoints
// and the file system's own metadata. The first writes of each kind fail in turn.
func TestKernelsKeepRecordsOverFailedMetadata(t *testing.T) {
	testutil.Nightly(t, "it boots four guests")
	kinds := []struct {
		name, content string
		writes        int
	}{
		{"manifest or file system", trialTopic, 8},
		{"checkpoint", trialTopic + " 0 ", 3},
		{"resource journal", `"name":"` + trialTopic, 1},
	}
	forEachKernel(t, func(t *testing.T, g *guest) {
		for _, kind := range kinds {
			for skip := range kind.writes {
				t.Run(fmt.Sprint(kind.name, " ", skip), func(t *testing.T) {
					failMetadata(newTrial(t, g), kind.content, skip)
				})
			}
		}
	})
}

func failMetadata(r *trial, content string, skip int) {
	t, g := r.t, r.guest
	fault := clouddisk.Fault{
		With: []byte(content), Without: []byte(journalMagic), Skip: skip, Times: 1,
	}
	must(t, r.volume.SetFault(fault))
	// A file system whose own journal has failed takes no write until it is mounted again.
	remountIfDown := func() {
		if r.hasFailed() && !g.holds("{ mkdir /volume/probe && rmdir /volume/probe && sync /volume; }") {
			t.Log("the file system has shut down")
			g.stopBroker("KILL")
			g.remount()
			r.start()
		}
	}
	admin := kadm.NewClient(r.producer)
	admin.SetTimeoutMillis(3000)
	process.Eventually(t, "the topic is created", func() bool {
		_, err := admin.CreateTopic(t.Context(), 1, 1, nil, trialTopic)
		remountIfDown()
		return err == nil || errors.Is(err, kerr.TopicAlreadyExists)
	})
	process.Eventually(t, "a write fails", func() bool {
		failedBefore := r.hasFailed()
		await := r.send(1000)
		process.Eventually(t, "the record is answered", func() bool {
			remountIfDown()
			return r.producer.BufferedProduceRecords() == 0
		})
		await()
		g.run("sync") // the broker leaves some of these files to the kernel
		return failedBefore
	})
	t.Log(g.run(`grep -m 1 -o '"msg".*input/output' /tmp/log || echo the broker has seen no error`))
	remountIfDown()
	r.finish()
}
