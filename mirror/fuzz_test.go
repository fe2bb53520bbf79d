package mirror

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/mirror/report"
	"kaas/obs"
)

func FuzzPeerRequest(f *testing.F) {
	for key, version := range testutil.Sorted(versions) {
		request := key.Request()
		request.SetVersion(version)
		f.Add(request.AppendTo([]byte{0, byte(key), 0, byte(version)}))
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		c := Cluster{Local: func(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
			if _, known := versions[kmsg.Key(request.Key())]; !known {
				t.Errorf("a request with the key %d is run", request.Key())
			}
			return request.ResponseKind(), nil
		}}
		if response, err := c.servePeer(message); err != nil && response != nil {
			t.Errorf("a response with the error %v", err)
		}
	})
}

func batchAtOffset(offset int64, records []byte) []byte {
	batch.View(records).SetBaseOffset(offset)
	batch.View(records).SetPartitionLeaderEpoch(0)
	return records
}

// copyOfOneRecord returns a partition that has copied offset 0.
func copyOfOneRecord(t *testing.T) route {
	files := vfs.NewMem()
	store, err := logstore.Open(t.Context(), logstore.Options{Dirs: []string{"/data"}, FS: files})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, errors.Join(store.Close(context.Background()), files.Close())) })
	settings := logstore.DefaultConfig()
	settings.MirrorFollowing, settings.RetentionMs = true, -1
	id := [16]byte{1}
	log, err := store.Ensure("t", id, 0, settings)
	testutil.Must(t, err)
	testutil.Must(t, log.Mirrored().Follow("source", id, 0))
	testutil.Must(t, log.Mirrored().Append(0, batchAtOffset(0, testutil.SampleBatch())))
	return route{partition: newPartition(log, obs.Discard()), topicID: id}
}

// Whatever a source says about a partition, the copy stays a log that can be read to its end.
// The offsets are bytes, because the fuzzer changes integers only in small steps.
func FuzzSourceFetch(f *testing.F) {
	seed := func(records []byte, code int16, compare bool, offsets ...int64) {
		encoded, err := binary.Append(nil, binary.BigEndian, offsets)
		testutil.Must(f, err)
		f.Add(records, encoded, code, compare)
	}
	data := func(offset int64) []byte { return batchAtOffset(offset, testutil.SampleBatch()) }
	marker := batchAtOffset(3, batch.EndTxnMarker(nil, 7, 0, false, 0, 5))
	seed(slices.Concat(data(1), data(2), marker), 0, false, 4, 0)
	seed(slices.Concat(batch.AppendEmpty(nil, data(1)), data(9)), 0, false, 10, 0, 2, 9)
	seed(data(0), 0, true, 1, 0)
	seed(nil, kerr.OffsetOutOfRange.Code, false, 9, 5, 0, 5, 1)
	f.Fuzz(func(t *testing.T, records, offsets []byte, code int16, compare bool) {
		r := copyOfOneRecord(t)
		if !compare {
			r.update(func(k *progress) { k.checkedOn = 1 })
		}
		numbers := kbin.Reader{Src: offsets}
		got := kmsg.NewFetchResponseTopicPartition()
		got.ErrorCode, got.RecordBatches = code, testutil.RepairBatches(records)
		got.HighWatermark, got.LogStartOffset = numbers.Int64(), numbers.Int64()
		at := newPosition(r, 0, time.Now(), 1)
		at.got = &got
		at.start = &knownStart{offset: got.LogStartOffset, lost: checkpoint.Lost{
			Ranges:    []checkpoint.LostRange{{From: numbers.Int64(), To: numbers.Int64()}},
			DeletedTo: numbers.Int64(),
		}}
		at.compaction = at.findCompaction()
		at.compaction.retentionMs = neverCompacted
		problem := at.apply(1)

		testutil.Must(t, r.log.Err())
		end := r.log.LogEndOffset()
		if end < 1 || compare && code == 0 && end != 1 {
			t.Fatalf("the copy ends at %d: %v", end, problem)
		}
		for offset := r.log.LogStartOffset(); offset < end; {
			header, err := headerAt(r.log, offset)
			testutil.Must(t, err)
			if header == nil {
				t.Fatalf("no batch at %d of %d: %v", offset, end, problem)
			}
			offset = header.LastOffset() + 1
		}
	})
}

// The responses that describe a source's topics, settings and groups.
func FuzzSourceDescription(f *testing.F) {
	var entries []kmsg.DescribeConfigsResponseResourceConfig
	for name, value := range testutil.Sorted(map[string]string{
		"cleanup.policy": "compact", "delete.retention.ms": "5", "mirror.state": "promoted",
		"message.timestamp.difference.max.ms": "7", report.PathKey: `{"sites":[{}]}`,
	}) {
		entries = append(entries, kmsg.DescribeConfigsResponseResourceConfig{
			Name: name, Value: &value, Source: kmsg.ConfigSourceDynamicTopicConfig,
		})
	}
	seeds := []kmsg.Response{
		&kmsg.MetadataResponse{Version: 12, Topics: []kmsg.MetadataResponseTopic{
			{Topic: new("t"), Partitions: make([]kmsg.MetadataResponseTopicPartition, 2)},
		}},
		&kmsg.DescribeConfigsResponse{Version: 4, Resources: []kmsg.DescribeConfigsResponseResource{
			{Configs: entries},
		}},
		&kmsg.OffsetFetchResponse{Version: 8, Groups: []kmsg.OffsetFetchResponseGroup{
			{Topics: []kmsg.OffsetFetchResponseGroupTopic{
				{Topic: "t", Partitions: make([]kmsg.OffsetFetchResponseGroupTopicPartition, 2)},
			}},
		}},
	}
	for kind, seed := range seeds {
		f.Add(uint8(kind), uint8(seed.GetVersion()), seed.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, kind, version uint8, body []byte) {
		response := kmsg.ResponseForKey(seeds[int(kind)%len(seeds)].Key())
		response.SetVersion(int16(version) % (response.MaxVersion() + 1))
		if response.ReadFrom(body) != nil {
			return
		}
		switch r := response.(type) {
		case *kmsg.MetadataResponse:
			checkSourceMetadata(t, indexMetadata(r))
		case *kmsg.DescribeConfigsResponse:
			for _, resource := range r.Resources {
				checkSourceSettings(t, resource.Configs)
			}
		case *kmsg.OffsetFetchResponse:
			for i := range r.Groups {
				checkSourceOffsets(t, &r.Groups[i])
			}
		}
	})
}

func checkSourceMetadata(t *testing.T, m sourceMetadata) {
	for key := range m.partitions {
		if m.topics[key.topic] == nil {
			t.Errorf("%v has no topic", key)
		}
	}
	for name, topic := range m.topics {
		if topic.ErrorCode != 0 && describeCode(topic.ErrorCode, nil) == "" {
			t.Errorf("the error of %q has no text", name)
		}
	}
}

func checkSourceSettings(t *testing.T, entries []kmsg.DescribeConfigsResponseResourceConfig) {
	describedRetentionMs(entries)
	if !maps.Equal(portableSettings(entries), portableSettings(neededEntries(entries))) {
		t.Error("the cached entries give other settings")
	}
	if _, copied := portableSettings(entries)["mirror.state"]; copied {
		t.Error("the source sets mirror.state")
	}
	if sites, err := sitesIn(entries); err == nil && len(sites) > maxPathSites {
		t.Errorf("a path of %d sites", len(sites))
	}
}

func checkSourceOffsets(t *testing.T, fetched *kmsg.OffsetFetchResponseGroup) {
	var g group
	err := g.readSourceOffsets(fetched)
	for key, c := range g.theirs {
		if err != nil || c.offset < 0 {
			t.Errorf("%v gets the offset %d: %v", key, c.offset, err)
		}
	}
}
