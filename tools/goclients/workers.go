package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/Shopify/sarama"
)

// handlerTime is how long a handler waits for each record, as for a database.
const handlerTime = 2 * time.Millisecond

// work consumes the topic in a new group until it has handled so many records.
func (c saramaClient) work(ctx context.Context, records int) error {
	config := sarama.NewConfig()
	config.Version = sarama.V2_8_0_0
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	consumer, err := sarama.NewConsumerGroup([]string{c.broker}, fmt.Sprint("sarama-", time.Now().UnixNano()), config)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	w := &workers{left: records, stop: stop}
	for err == nil && ctx.Err() == nil { // Consume returns at each rebalance
		err = consumer.Consume(ctx, []string{c.topic}, w)
	}
	if w.left > 0 {
		err = errors.Join(err, fmt.Errorf("%d records were not handled in time", w.left))
	}
	return errors.Join(err, consumer.Close())
}

// workers handles each partition on a goroutine of its own.
type workers struct {
	offsetPrinter // for Setup and Cleanup
	stop          func()

	mu    sync.Mutex
	left  int
	first time.Time
	busy  time.Duration
}

func (w *workers) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for range claim.Messages() {
		if session.Context().Err() != nil {
			break
		}
		began := time.Now()
		time.Sleep(handlerTime)
		w.handled(began)
	}
	return nil
}

func (w *workers) handled(began time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.first.IsZero() {
		w.first = began
	}
	w.busy += time.Since(began)
	w.left--
	if w.left == 0 {
		fmt.Println(time.Since(w.first).Seconds(), w.busy.Seconds())
		w.stop()
	}
}
