package main

import (
	"context"
	"errors"
	"time"

	"github.com/Shopify/sarama"
)

type saramaClient struct{ broker, topic string }

func saramaConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Version = sarama.V2_8_0_0
	config.Producer.RequiredAcks, config.Producer.Return.Successes = sarama.WaitForAll, true
	config.Producer.Flush.Messages, config.Producer.Flush.Frequency = batchRecords, time.Second
	config.Consumer.Return.Errors, config.Consumer.MaxWaitTime = true, 100*time.Millisecond
	return config
}

func (c saramaClient) write(_ context.Context, codec string, batches [][]record) (err error) {
	config := saramaConfig()
	if err := config.Producer.Compression.UnmarshalText([]byte(codec)); err != nil {
		return err
	}
	producer, err := sarama.NewSyncProducer([]string{c.broker}, config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, producer.Close()) }()
	for _, batch := range batches {
		var messages []*sarama.ProducerMessage
		for _, r := range batch {
			messages = append(messages, &sarama.ProducerMessage{Topic: c.topic, Timestamp: r.time, Key: sarama.StringEncoder(r.key), Value: sarama.StringEncoder(r.value)})
		}
		if err := producer.SendMessages(messages); err != nil {
			return err
		}
	}
	return nil
}

func (c saramaClient) read(ctx context.Context, since time.Time, visit func(record) bool) (err error) {
	client, err := sarama.NewClient([]string{c.broker}, saramaConfig())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	offset, err := client.GetOffset(c.topic, 0, since.UnixMilli())
	if err != nil {
		return err
	}
	if offset < 0 {
		return errors.New("the lookup by time found no record")
	}
	consumer, err := sarama.NewConsumerFromClient(client)
	if err != nil {
		return err
	}
	partition, err := consumer.ConsumePartition(c.topic, 0, offset)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, partition.Close()) }()
	for {
		select {
		case m := <-partition.Messages():
			if !visit(record{m.Offset, m.Timestamp, string(m.Key), string(m.Value)}) {
				return nil
			}
		case err := <-partition.Errors():
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
