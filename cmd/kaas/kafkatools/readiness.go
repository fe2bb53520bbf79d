package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cmd/kaas/cli"
	"kaas/internal/clock"
)

// This file has the tools of which health checks and wait loops use one command.

var (
	cubSyntax = syntax{
		hasOperands: true,
		aliases: map[string]string{
			"b": "bootstrap-server", "bootstrap_broker_list": "bootstrap-server",
			"c": "command-config", "config": "command-config",
		},
	}
	clusterSyntax = syntax{
		hasOperands: true,
		aliases:     map[string]string{"b": "bootstrap-server", "c": "command-config", "config": "command-config"},
	}
	quorumSyntax = syntax{switches: "status", hasOperands: true}
	groupsSyntax = syntax{switches: "list"}
)

func runCub(ctx context.Context, c *call) error {
	if len(c.operands) == 3 && c.operands[0] == "zk-ready" {
		fmt.Fprintln(c.Err, "cub: not waiting for ZooKeeper, because kaas does not use it")
		return nil
	}
	if len(c.operands) != 3 || c.operands[0] != "kafka-ready" {
		return usagef("expected kafka-ready -b HOST:PORT BROKERS SECONDS, got %q", c.operands)
	}
	wanted, countErr := strconv.Atoi(c.operands[1])
	seconds, secondsErr := strconv.ParseInt(c.operands[2], 10, 32)
	if cmp.Or(countErr, secondsErr) != nil || seconds < 1 {
		return usagef("kafka-ready takes a number of brokers, and of seconds from 1, got %q", c.operands[1:])
	}
	c.timeout = time.Duration(seconds) * time.Second
	deadline := time.Now().Add(c.timeout)
	return c.administer(ctx, func(ctx context.Context) error {
		const interval = 250 * time.Millisecond
		for {
			brokers, err := c.admin.ListBrokers(ctx)
			if err != nil || len(brokers) >= wanted {
				return err
			}
			if time.Until(deadline) < 2*interval || !clock.Sleep(ctx, interval) {
				return fmt.Errorf("expected %d brokers, but the cluster has %d", wanted, len(brokers))
			}
		}
	})
}

func runCluster(ctx context.Context, c *call) error {
	if !slices.Equal(c.operands, []string{"cluster-id"}) {
		return usagef("only cluster-id is supported, got %q", c.operands)
	}
	return c.administer(ctx, func(ctx context.Context) error {
		cluster, err := c.admin.BrokerMetadata(ctx)
		if err == nil {
			c.printf("Cluster ID: %s", cli.Escape(cluster.Cluster))
		}
		return err
	})
}

// runQuorum leaves out the lines about followers, which kaas does not have.
func runQuorum(ctx context.Context, c *call) error {
	if !slices.Equal(c.operands, []string{"describe"}) || !c.has("status") {
		return usagef("only describe --status is supported")
	}
	return c.administer(ctx, func(ctx context.Context) error {
		cluster, err := c.admin.BrokerMetadata(ctx)
		if err != nil {
			return err
		}
		request := kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{
			Topic:      "__cluster_metadata",
			Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: 0}},
		}}}
		response, err := request.RequestWith(ctx, c.session.Client())
		if err != nil {
			return err
		}
		if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
			return cmp.Or(kerr.ErrorForCode(response.ErrorCode), errors.New("the broker describes no quorum"))
		}
		quorum := response.Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(quorum.ErrorCode); err != nil {
			return err
		}
		c.printf("ClusterId:              %s", cli.Escape(cluster.Cluster))
		c.printf("LeaderId:               %d", quorum.LeaderID)
		c.printf("LeaderEpoch:            %d", quorum.LeaderEpoch)
		c.printf("HighWatermark:          %d", quorum.HighWatermark)
		return nil
	})
}

func runGroups(ctx context.Context, c *call) error {
	if err := c.require("list"); err != nil {
		return err
	}
	return c.administer(ctx, func(ctx context.Context) error {
		groups, err := c.admin.ListGroups(ctx)
		for _, group := range groups.Sorted() {
			if group.ProtocolType == "consumer" || group.ProtocolType == "" {
				c.printf("%s", cli.Escape(group.Group))
			}
		}
		return err
	})
}
