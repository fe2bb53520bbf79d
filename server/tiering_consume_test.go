package server

import (
	"bufio"
	"context"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cmd/kaas/cli"
	"kaas/internal/testkit/testutil"
)

func TestEachWayToConsumeNamesTheMissingBucket(t *testing.T) {
	testutil.Nightly(t, "waits for the consumers' periodic checks")
	b := startTiered(t)
	b.produceAndEvict(20)
	b.down.Store(true)
	var consumers sync.WaitGroup
	for _, options := range []cli.Consume{
		{}, {Exit: true}, {Group: "a"}, {ShareGroup: "b"}, {ShareGroup: "c", Exit: true},
	} {
		options.Topics = []string{"orders"}
		if options.ShareGroup == "" {
			options.Offset = new(int64(0))
		} else {
			b.startShareGroupAtEarliest(options.ShareGroup)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
		notices, stderr := io.Pipe()
		consumers.Go(func() {
			o := cli.Options{Bootstrap: b.Addr("PLAINTEXT").String(), Timeout: patience, Out: io.Discard, Err: stderr}
			stderr.CloseWithError(cli.Run(ctx, o, func(ctx context.Context, s *cli.Session) error {
				return s.Consume(ctx, options)
			}))
		})
		consumers.Go(func() {
			defer notices.Close()
			defer cancel()
			lines := bufio.NewScanner(notices)
			for lines.Scan() {
				if strings.Contains(lines.Text(), "offset 0: waiting for tiered records") {
					return
				}
			}
			t.Errorf("%+v ended without the notice: %v", options, lines.Err())
		})
	}
	consumers.Wait()
}

func (b *tieredBroker) startShareGroupAtEarliest(group string) {
	resource := kmsg.AlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}
	request := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{resource}}
	if code := ask[*kmsg.AlterConfigsResponse](b.configured, request).Resources[0].ErrorCode; code != 0 {
		b.t.Errorf("error code %d for the group's configuration", code)
	}
}
