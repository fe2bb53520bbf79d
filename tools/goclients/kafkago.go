package main

import (
	"context"
	"errors"
	"time"

	"github.com/segmentio/kafka-go"
)

type kafkaGoClient struct{ broker, topic string }

func (c kafkaGoClient) write(ctx context.Context, codec string, batches [][]record) (err error) {
	writer := &kafka.Writer{Addr: kafka.TCP(c.broker), Topic: c.topic, RequiredAcks: kafka.RequireAll, BatchSize: batchRecords}
	if err := writer.Compression.UnmarshalText([]byte(codec)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, writer.Close()) }()
	for _, batch := range batches {
		var messages []kafka.Message
		for _, r := range batch {
			messages = append(messages, kafka.Message{Time: r.time, Key: []byte(r.key), Value: []byte(r.value)})
		}
		if err := writer.WriteMessages(ctx, messages...); err != nil {
			return err
		}
	}
	return nil
}

func (c kafkaGoClient) read(ctx context.Context, since time.Time, visit func(record) bool) (err error) {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{c.broker}, Topic: c.topic, MaxWait: 500 * time.Millisecond})
	defer func() { err = errors.Join(err, reader.Close()) }()
	if err := reader.SetOffsetAt(ctx, since); err != nil {
		return err
	}
	for {
		m, err := reader.ReadMessage(ctx)
		if err != nil {
			return err
		}
		if !visit(record{m.Offset, m.Time, string(m.Key), string(m.Value)}) {
			return nil
		}
	}
}
