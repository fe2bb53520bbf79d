//go:build kubernetes

package brokers

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestLagCoversThePartitionsOfOtherBrokers(t *testing.T) {
	c := newCluster(t, 0, 1, 2)
	c.createTopic(partitions)
	c.settled()
	client := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	// Partition p has p+1 unread records, of which the first is p+1 hours old.
	var records []*kgo.Record
	offsets := kadm.Offsets{}
	for p := range int32(partitions) {
		offsets.AddOffset(topic, p, 0, -1)
		for range p + 1 {
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Timestamp: time.Now().Add(-time.Duration(p+1) * time.Hour)})
		}
	}
	must(t, client.ProduceSync(t.Context(), records...).FirstErr())
	must(t, kadm.NewClient(client).CommitAllOffsets(t.Context(), "readers", offsets))

	coordinator := int32(-1)
	reportedOnce := func() bool {
		var all strings.Builder
		for node := range c.Running {
			metrics := c.Node(node).Get("/metrics")
			if all.WriteString(metrics); strings.Contains(metrics, `group="readers"`) {
				coordinator = node
			}
		}
		sample := func(family string, p int) float64 {
			series := fmt.Sprintf(`%s{group="readers",topic=%q,partition="%d"} `, family, topic, p)
			found := regexp.MustCompile(regexp.QuoteMeta(series)+`(.*)`).FindAllStringSubmatch(all.String(), -1)
			if len(found) != 1 {
				return -1
			}
			value, err := strconv.ParseFloat(found[0][1], 64)
			must(t, err)
			return value
		}
		for p := range partitions {
			if int(sample("kaas_group_partition_lag_offsets", p)) != p+1 || int(sample("kaas_group_partition_lag_seconds", p)/3600) != p+1 {
				return false
			}
		}
		return true
	}
	eventually(t, "one broker reports the lag of every partition", reportedOnce)
	c.Kill(coordinator)
	eventually(t, "the next coordinator reports it", reportedOnce)
}
