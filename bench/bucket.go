package bench

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/bench/driver"
	"kaas/internal/parallel"
	"kaas/internal/testkit/s3env"
)

const bucketScenario = "bucket"

func bucketScenarios() []scenario {
	return []scenario{
		{"bucket-cuts", "continuous backup of 1,000 partitions with transactions: the age of the last cut, and requests per day", 200, 0, onBucket(cutAgeAndRequests)},
		{"bucket-produce", "produce at half of the bucket's rate, with continuous backup against without", 440, 0, onBucket(produceWithBackup)},
		{"bucket-read", "a sequential read of tiered segments against parallel ranged GETs, and a tail consumer beside it", 120, 0, onBucket(readFromBucket)},
		{"bucket-restore", "kaas restore to the first fetch, with 10 times the tiered bytes", 45, 0, onBucket(restoreToServing)},
		{"bucket-memory", "the broker's memory with 10,000 and 100,000 remote segments", 600, 0, onBucket(remoteSegmentMemory)},
	}
}

// bucket is a MinIO server behind a proxy that counts and delays requests.
type bucket struct {
	*s3env.Proxy
	server *s3env.Server
}

// onBucket keeps the objects in memory, because a real bucket does not share the broker's disk.
func onBucket(run func(options, bucket, io.Writer) ([]figure, error)) func(options, io.Writer) ([]figure, error) {
	return func(o options, out io.Writer) (_ []figure, err error) {
		dir, err := os.MkdirTemp("/dev/shm", "kaas-bench-bucket-")
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
		var b bucket
		if b.server, err = s3env.Start(s3env.MinIO, dir); err != nil {
			return nil, err
		}
		defer b.server.Stop()
		if b.Proxy, err = b.server.Proxy(); err != nil {
			return nil, err
		}
		defer b.Close()
		if err := s3env.Setenv(b.Endpoint); err != nil {
			return nil, err
		}
		return run(o, b, out)
	}
}

func bucketURL(prefix string) string { return "s3://" + s3env.Bucket + "/" + prefix }

// tieringSettings make a broker upload and evict within a second or two.
func tieringSettings(prefix string) []string {
	return []string{"object.storage.url=" + bucketURL(prefix), "object.storage.interval.ms=500", "remote.log.storage.system.enable=true",
		"log.retention.check.interval.ms=500", "log.initial.task.delay.ms=0", "log.segment.delete.delay.ms=0", "log.retention.ms=-1"}
}

// parallel sends requests on several connections, and returns the bytes of their bodies per second.
func (b bucket) parallel(connections, requests int, request func(i int) (*http.Request, error)) (float64, error) {
	transport := &http.Transport{MaxIdleConnsPerHost: connections}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport, Timeout: driver.Patience}
	before, began := b.Counts(), time.Now()
	failures := parallel.Map(connections, connections, func(c int) error {
		for i := c; i < requests; i += connections {
			r, err := request(i)
			if err != nil {
				return err
			}
			if err := send(client, r); err != nil {
				return err
			}
		}
		return nil
	})
	after := b.Counts()
	return float64(after.UpBytes+after.DownBytes-before.UpBytes-before.DownBytes) / time.Since(began).Seconds(), errors.Join(failures...)
}

func send(client *http.Client, r *http.Request) error {
	response, err := client.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("%s %s: %s", r.Method, r.URL.Path, response.Status)
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{io.Discard}, response.Body, make([]byte, 256<<10))
	return err
}

// awaitEviction returns when no partition of a topic has records on the volume.
func awaitEviction(o options, address, topic string, partitions int) (err error) {
	caller, err := driver.Dial(address)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, caller.Close()) }()
	const latest, earliestLocal = -1, -4
	for ; o.ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		end, endErr := sumOfOffsets(caller, topic, partitions, latest)
		local, err := sumOfOffsets(caller, topic, partitions, earliestLocal)
		if err := errors.Join(endErr, err); err != nil || local == end {
			return err
		}
	}
	return o.ctx.Err()
}

func sumOfOffsets(caller *driver.Caller, topic string, partitions int, timestamp int64) (sum int64, err error) {
	request := kmsg.NewPtrListOffsetsRequest()
	request.Version, request.Topics = 8, []kmsg.ListOffsetsRequestTopic{{Topic: topic}}
	for i := range int32(partitions) {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = i, timestamp
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, p)
	}
	response, err := caller.Ask(request, 0)
	if err != nil {
		return 0, err
	}
	for _, t := range response.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			sum, err = sum+p.Offset, errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return sum, err
}
