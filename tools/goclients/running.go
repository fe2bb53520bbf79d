package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/Shopify/sarama"
	"github.com/segmentio/kafka-go"
)

// sendNumbers prints each number that was acknowledged, and never returns.
func sendNumbers(send func(value string) error) error {
	for n := 0; ; n++ {
		if err := send(fmt.Sprint(n)); err != nil {
			fmt.Fprintln(os.Stderr, err)
		} else {
			fmt.Println(n)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (c saramaClient) keepProducing() error {
	config := saramaConfig()
	config.Producer.Flush.Messages = 1
	producer, err := sarama.NewSyncProducer([]string{c.broker}, config)
	if err != nil {
		return err
	}
	return sendNumbers(func(value string) error {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: c.topic, Value: sarama.StringEncoder(value)})
		return err
	})
}

func (c saramaClient) keepConsuming(group string) error {
	config := saramaConfig()
	config.Consumer.Return.Errors = false
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.Retention = time.Hour // without it Sarama sends OffsetCommit v1, which Kafka 4 lacks
	consumer, err := sarama.NewConsumerGroup([]string{c.broker}, group, config)
	for err == nil { // Consume returns at each rebalance
		err = consumer.Consume(context.Background(), []string{c.topic}, offsetPrinter{})
	}
	return err
}

type offsetPrinter struct{}

func (offsetPrinter) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (offsetPrinter) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (offsetPrinter) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		fmt.Println(m.Offset)
		session.MarkMessage(m, "")
	}
	return nil
}

func (c kafkaGoClient) keepProducing() error {
	writer := &kafka.Writer{Addr: kafka.TCP(c.broker), Topic: c.topic, RequiredAcks: kafka.RequireAll, BatchSize: 1}
	return sendNumbers(func(value string) error {
		return writer.WriteMessages(context.Background(), kafka.Message{Value: []byte(value)})
	})
}

func (c kafkaGoClient) keepConsuming(group string) error {
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: []string{c.broker}, GroupID: group, Topic: c.topic, CommitInterval: time.Second,
	})
	for {
		m, err := reader.ReadMessage(context.Background())
		if err != nil {
			return err
		}
		fmt.Println(m.Offset)
	}
}
