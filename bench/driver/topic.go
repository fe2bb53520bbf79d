package driver

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// CreateTopic makes the load's topic and waits until every partition has a
// leader and takes a fetch.
func (d *Driver) CreateTopic(configs [][2]string) error {
	c, err := Dial(d.address)
	if err != nil {
		return err
	}
	defer c.Close()
	topic := kmsg.CreateTopicsRequestTopic{Topic: d.Topic, NumPartitions: int32(d.Partitions), ReplicationFactor: 1}
	// The batches' time is fixed and long ago: retention would take them.
	for _, config := range append(slices.Clone(configs), [2]string{"retention.ms", "-1"}) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: config[0], Value: &config[1]})
	}
	request := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: adminTimeoutMs}
	request.Topics = append(request.Topics, topic)
	for deadline := time.Now().Add(Patience); ; time.Sleep(50 * time.Millisecond) {
		answer, err := c.Ask(request, 0)
		if err != nil {
			return err
		}
		err = kerr.ErrorForCode(answer.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
		if err == nil {
			break
		}
		// A controller has too few brokers while its own has no lease, as at its start.
		if !errors.Is(err, kerr.InvalidReplicationFactor) || time.Now().After(deadline) {
			return fmt.Errorf("create topic %s: %w", d.Topic, err)
		}
	}
	if err := c.awaitLed([]string{d.Topic}, d.Partitions, false, time.Millisecond); err != nil {
		return err
	}
	return d.awaitServed(c.conn, c.answer)
}

const adminTimeoutMs = 30_000

// DeleteTopic removes the load's topic; the broker may take its time for the files.
func (d *Driver) DeleteTopic() error {
	c, err := Dial(d.address)
	if err != nil {
		return err
	}
	defer c.Close()
	request := &kmsg.DeleteTopicsRequest{Version: 3, TopicNames: []string{d.Topic}, TimeoutMillis: adminTimeoutMs}
	answer, err := c.Ask(request, 0)
	if err != nil {
		return err
	}
	if code := answer.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode; code != 0 {
		return fmt.Errorf("delete topic %s: error %s", d.Topic, codeName(code))
	}
	return nil
}

// awaitServed fetches from all partitions until none answers with an error:
// Kafka's metadata name a leader before it has taken its place.
func (d *Driver) awaitServed(conn net.Conn, answer []byte) error {
	request, _ := FetchFrame(d.Topic, dealt(d.Partitions, 1, 0), 1, 0)
	binary.BigEndian.PutUint32(request[14+len(clientID)+4:], 0) // answer at once
	for deadline := time.Now().Add(Patience); ; {
		if _, err := conn.Write(request); err != nil {
			return err
		}
		var err error
		if answer, err = ReadAnswer(conn, answer); err != nil {
			return err
		}
		if err = d.checkFetch(answer, d.next[0]); err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("topic %s is created and not served: %w", d.Topic, err)
		}
		time.Sleep(5 * time.Millisecond)
	}
}
