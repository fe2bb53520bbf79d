package kafkatools

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cmd/kaas/cli"
	"kaas/internal/boundedregex"
)

var topicsSyntax = syntax{
	switches: "list create describe alter delete if-exists if-not-exists exclude-internal " +
		"under-replicated-partitions unavailable-partitions",
	texts:   "topic",
	numbers: "partitions replication-factor",
	lists:   "config",
}

func runTopics(ctx context.Context, c *call) error {
	action, err := c.oneOf("list", "create", "describe", "alter", "delete")
	if err != nil {
		return err
	}
	forCreate := c.exclude(action, "config", "replication-factor", "if-not-exists")
	var command func(context.Context) error
	switch action {
	case "list":
		command = c.listTopics
		err = cmp.Or(forCreate, c.exclude(action, "partitions"))
	case "describe":
		command = c.describeTopics
		err = cmp.Or(forCreate, c.exclude(action, "partitions"))
	case "create":
		command = c.createTopic
		err = cmp.Or(c.require("topic"), c.exclude(action, "if-exists"))
	case "alter":
		command = c.alterTopics
		err = cmp.Or(forCreate, c.require("topic", "partitions"))
	case "delete":
		command = c.deleteTopics
		err = cmp.Or(forCreate, c.require("topic"), c.exclude(action, "partitions"))
	}
	if action != "describe" {
		err = cmp.Or(err, c.exclude(action, "under-replicated-partitions", "unavailable-partitions"))
	}
	if err != nil {
		return err
	}
	var cause error // administer keeps only its text
	err = c.administer(ctx, func(ctx context.Context) error {
		cause = command(ctx)
		return cause
	})
	if err != nil && !isUsageError(err) {
		c.printf("Error while executing topic command : %s", cli.Escape(cli.Reason(cmp.Or(cause, err))))
	}
	return err
}

// topicError is worded as by Kafka's tool, because scripts search the output for it.
type topicError string

func (e topicError) Error() string { return string(e) }

// topicPattern returns the regular expression that Kafka's tools make of a list of topics.
func topicPattern(list string) string {
	return strings.Trim(strings.NewReplacer(",", "|", " ", "").Replace(strings.TrimSpace(list)), `"'`)
}

// selectTopics returns the topics that --topic matches, or all without it.
func (c *call) selectTopics(ctx context.Context) ([]kadm.TopicDetail, error) {
	pattern, err := boundedregex.Compile(topicPattern(cmp.Or(c.value("topic"), ".*")))
	if err != nil {
		return nil, fmt.Errorf("--topic: %w", err)
	}
	all, err := c.admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, err
	}
	topics := slices.DeleteFunc(all.Sorted(), func(t kadm.TopicDetail) bool {
		return !pattern.MatchString(t.Topic) || t.IsInternal && c.has("exclude-internal")
	})
	if len(topics) == 0 && c.has("topic") && !c.has("if-exists") && !c.has("list") {
		return nil, topicError("Topic '" + c.value("topic") + "' does not exist as expected")
	}
	return topics, nil
}

func namesOf(topics []kadm.TopicDetail) (names []string) {
	for _, t := range topics {
		names = append(names, t.Topic)
	}
	return names
}

func (c *call) listTopics(ctx context.Context) error {
	topics, err := c.selectTopics(ctx)
	if err == nil {
		c.printf("%s", strings.Join(namesOf(topics), "\n"))
	}
	return err
}

func (c *call) createTopic(ctx context.Context) error {
	name := c.value("topic")
	if strings.ContainsAny(name, "._") {
		c.printf("WARNING: Due to limitations in metric names, topics with a period ('.') or underscore " +
			"('_') could collide. To avoid issues it is best to use either, but not both.")
	}
	partitions, replicas := c.numbers["partitions"], c.numbers["replication-factor"]
	if c.has("replication-factor") && (replicas < 1 || replicas > math.MaxInt16) {
		return topicError("The replication factor must be between 1 and 32767 inclusive")
	}
	if c.has("partitions") && partitions < 1 {
		return topicError("The partitions must be greater than 0")
	}
	err := c.session.CreateTopics(ctx, []string{name}, cli.TopicSpec{
		Partitions: cmp.Or(partitions, -1),
		Replicas:   int16(cmp.Or(replicas, -1)),
		Configs:    c.values["config"],
	})
	switch exists := errors.Is(err, kerr.TopicAlreadyExists); {
	case exists && c.has("if-not-exists"):
		return nil
	case exists: // scripts also search for the name of Java's exception
		return fmt.Errorf("TopicExistsException: %w", err)
	case err == nil:
		c.printf("Created topic %s.", name)
	}
	return err
}

func (c *call) alterTopics(ctx context.Context) error {
	topics, err := c.selectTopics(ctx)
	if err != nil {
		return err
	}
	count := c.numbers["partitions"]
	if count < 1 {
		return topicError("The partitions must be greater than 0")
	}
	if err := c.session.AlterTopics(ctx, namesOf(topics), cli.TopicSpec{Partitions: count}); err != nil {
		return err
	}
	// kaas topics alter accepts the number that a topic has, and Kafka's tool does not.
	if slices.ContainsFunc(topics, func(t kadm.TopicDetail) bool { return len(t.Partitions) == int(count) }) {
		return topicError(fmt.Sprintf("Topic already has %d partition(s).", count))
	}
	return nil
}

func (c *call) deleteTopics(ctx context.Context) error {
	topics, err := c.selectTopics(ctx)
	if err != nil || len(topics) == 0 {
		return err
	}
	return c.session.DeleteTopics(ctx, namesOf(topics), cli.TopicDeletion{IfExists: c.has("if-exists")})
}

func (c *call) describeTopics(ctx context.Context) error {
	topics, err := c.selectTopics(ctx)
	if err != nil {
		return err
	}
	underReplicated, unavailable := c.has("under-replicated-partitions"), c.has("unavailable-partitions")
	all := !underReplicated && !unavailable
	for _, t := range topics {
		if all {
			if err := c.printTopic(ctx, t); err != nil {
				return err
			}
		}
		for _, p := range t.Partitions.Sorted() {
			if all || underReplicated && len(p.ISR) < len(p.Replicas) || unavailable && p.Leader < 0 {
				c.printPartition(p)
			}
		}
	}
	return nil
}

func (c *call) printTopic(ctx context.Context, t kadm.TopicDetail) error {
	configs, err := c.session.Configs(ctx, cli.ConfigResource{Type: cli.TopicConfigs, Name: t.Topic})
	if err != nil {
		return err
	}
	var settings []string
	for _, config := range configs {
		if config.Source != kmsg.ConfigSourceDefaultConfig {
			settings = append(settings, settingText(config.Name, config.Value))
		}
	}
	c.printf("Topic: %s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s",
		t.Topic, base64.RawURLEncoding.EncodeToString(t.ID[:]), len(t.Partitions),
		t.Partitions.NumReplicas(), strings.Join(settings, ","))
	return nil
}

// printPartition lists no eligible leader replicas, because kaas has none.
func (c *call) printPartition(p kadm.PartitionDetail) {
	leader := "none"
	if p.Leader >= 0 {
		leader = fmt.Sprint(p.Leader)
	}
	c.printf("\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s\tElr: \tLastKnownElr: ",
		p.Topic, p.Partition, leader, idList(p.Replicas), idList(p.ISR))
}

func idList(ids []int32) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ",")
}
