package broker

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/internal/bufpool"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

// networkVolume is a file system in memory that claims to be on the network. A hook sees each read of a file.
type networkVolume struct {
	vfs.FS
	beforeRead atomic.Pointer[func(name string) error]
	afterRead  atomic.Pointer[func(read []byte)]
}

type networkFile struct {
	vfs.File
	volume *networkVolume
	name   string
}

func (*networkVolume) OnNetwork(string) bool { return true }

func (v *networkVolume) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := v.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	return &networkFile{f, v, name}, nil
}

func (f *networkFile) ReadAt(p []byte, off int64) (int, error) {
	if before := f.volume.beforeRead.Load(); before != nil {
		if err := (*before)(f.name); err != nil {
			return 0, err
		}
	}
	n, err := f.File.ReadAt(p, off)
	if after := f.volume.afterRead.Load(); after != nil {
		(*after)(p[:n])
	}
	return n, err
}

// onNetwork is a broker whose topic t has a large, a small and another large record in its three partitions.
func onNetwork(t *testing.T) (b *Broker, volume *networkVolume, values []string, all fetchSpec) {
	memory := vfs.NewMem()
	t.Cleanup(func() {
		if err := memory.Close(); err != nil {
			t.Error(err)
		}
	})
	volume = &networkVolume{FS: memory}
	b = newDataBrokerOn(t, volume, testTopics{"t": 3})
	values = []string{strings.Repeat("a", 100_000), "b", strings.Repeat("c", 5000)}
	for i, value := range values {
		put(t, b, "t", int32(i), value)
	}
	return b, volume, values, fetchSpec{version: 12, epoch: -1, minBytes: 1, topic: "t", partitions: map[int32]int64{0: 0, 1: 0, 2: 0}}
}

func TestFetchFromANetworkVolumeIsCopiedOffTheLoop(t *testing.T) {
	t.Parallel()
	b, volume, values, all := onNetwork(t)
	handled := make(chan struct{})
	before := func(name string) error {
		<-handled // a read by the handler would wait for itself
		if strings.Contains(name, "/t-1/") {
			return syscall.EIO
		}
		return nil
	}
	volume.beforeRead.Store(&before)
	request := fetchOf(t, b, all)
	sink := send(t, b, testConnection(), request)
	close(handled)
	for i, p := range receive[*kmsg.FetchResponse](t, request, sink).Topics[0].Partitions {
		got, _ := valuesOf(t, p.RecordBatches)
		if i == 1 && (p.ErrorCode != kerr.KafkaStorageError.Code || len(got) > 0) || i != 1 && !slices.Equal(got, values[i:i+1]) {
			t.Errorf("partition %d: error code %d, %d bytes", i, p.ErrorCode, len(p.RecordBatches))
		}
	}
	if len(sink.cold) > 0 {
		t.Errorf("the response has %d file ranges", len(sink.cold))
	}
	volume.beforeRead.Store(nil)
	if got, _ := valuesOf(t, fetchNow(t, b, all).Topics[0].Partitions[1].RecordBatches); !slices.Equal(got, values[1:2]) {
		t.Errorf("the small record came as %q", got)
	}
}

func TestDamagedBatchesAreNotCopiedIntoAResponse(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(second []byte){
		"a dropped page":  func(b []byte) { clear(b[1000:5096]) },
		"only zeros":      func(b []byte) { clear(b) },
		"a flipped bit":   func(b []byte) { b[len(b)-2] ^= 1 },
		"the base offset": func(b []byte) { b[3] ^= 1 },
	} {
		b, volume, values, all := onNetwork(t)
		logs := new(bytes.Buffer)
		b.Logger = slog.New(slog.NewTextHandler(logs, nil))
		second := strings.Repeat("z", 9000)
		put(t, b, "t", 0, second)
		after := func(read []byte) {
			if bytes.Contains(read, []byte(second)) {
				damage(read[len(read)-len(testBatch(second)):])
			}
		}
		volume.afterRead.Store(&after)
		for _, offset := range []int64{0, 1} {
			all.partitions[0] = offset
			for i, p := range fetchNow(t, b, all).Topics[0].Partitions {
				want, code := values[i:i+1], int16(0)
				if i == 0 && offset == 1 {
					want, code = nil, kerr.CorruptMessage.Code
				}
				if got, _ := valuesOf(t, p.RecordBatches); !slices.Equal(got, want) || p.ErrorCode != code {
					t.Errorf("%s, from offset %d: partition %d has error code %d and %d records", name, offset, i, p.ErrorCode, len(got))
				}
			}
		}
		if !strings.Contains(logs.String(), "topic=t partition=0 offset=1") {
			t.Errorf("%s: the log has %q", name, logs)
		}
	}
}

func TestCopiedRecordsCountAgainstTheMemoryForResponses(t *testing.T) {
	t.Parallel()
	b, _, _, all := onNetwork(t)
	all.maxWait = 10
	budget := &codec.AnswerBudget{LimitBytes: 1 << 20}
	fetch := func() (bytes int) {
		request, sink := fetchOf(t, b, all), newReplySink()
		r := testRequest(t, b, request, sink)
		r.Answers = budget
		b.handleFetch(r)
		waitFor(t, sink)
		return len(sink.reply)
	}
	var held []*bufpool.Buf
	for other := otherRequest(budget); budget.UsedBytes() < budget.LimitBytes; {
		held = append(held, other.CountedBuffer(128<<10))
	}
	if bytes := fetch(); bytes == 0 || bytes > 1000 {
		t.Errorf("without memory the response has %d bytes", bytes)
	}
	for _, buf := range held {
		buf.Release()
	}
	if bytes := fetch(); bytes < 105_000 {
		t.Errorf("with memory the response has %d bytes", bytes)
	}
	testutil.Eventually(t, func() error {
		if used := budget.UsedBytes(); used != 0 {
			return fmt.Errorf("%d bytes are still counted", used)
		}
		return nil
	})
}
