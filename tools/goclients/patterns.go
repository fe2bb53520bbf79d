package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/IBM/sarama"
)

// job is a clientJob of e2e/client_patterns_test.go, for the current release of Sarama.
type job struct {
	broker, action, topic, group string
	records                      int
	seconds                      float64

	began time.Time
	stop  context.CancelCauseFunc

	// copying is held during a transaction, since the partitions share the producer.
	copying  sync.Mutex
	producer sarama.AsyncProducer

	mu    sync.Mutex
	first time.Time
	count int
	busy  time.Duration
}

var errJobDone = errors.New("the job is done")

func runPattern(arguments []string) error {
	j := &job{began: time.Now()}
	_, err := fmt.Sscan(strings.Join(arguments, " "),
		&j.broker, &j.action, &j.topic, &j.group, &j.records, &j.seconds)
	if err != nil {
		return fmt.Errorf("pattern needs BOOTSTRAP ACTION TOPIC GROUP RECORDS SECONDS: %w", err)
	}
	if j.action == "write" {
		return j.write()
	}
	return j.consume()
}

// handle counts n records when work is done, and returns whether the job goes on.
func (j *job) handle(n int, work func()) bool {
	began := time.Now()
	work()
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.count == 0 {
		j.first = began
	}
	j.count += n
	j.busy += time.Since(began)
	return j.count < j.records && time.Since(j.first).Seconds() < j.seconds
}

func (j *job) report() {
	j.mu.Lock()
	defer j.mu.Unlock()
	fmt.Println(j.count, j.first.Sub(j.began).Seconds(), time.Since(j.first).Seconds(), j.busy.Seconds())
}

func (j *job) write() error {
	producer, err := sarama.NewAsyncProducer([]string{j.broker}, sarama.NewConfig())
	if err != nil {
		return err
	}
	value := make(sarama.ByteEncoder, 200)
	key := 0
	send := func() {
		key++
		message := &sarama.ProducerMessage{Topic: j.topic, Key: sarama.StringEncoder(strconv.Itoa(key)), Value: value}
		select {
		case producer.Input() <- message:
		case err = <-producer.Errors():
		}
	}
	for more := true; more && err == nil; {
		more = j.handle(1, send)
	}
	err = errors.Join(err, producer.Close())
	j.report()
	return err
}

func (j *job) consume() (err error) {
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Enable = j.action == "read" || j.action == "slow"
	if j.action == "copy" {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
		if j.producer, err = j.transactionalProducer(); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, j.producer.Close()) }()
	}
	consumer, err := sarama.NewConsumerGroup([]string{j.broker}, j.group, config)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancelCause(context.Background())
	defer stop(nil)
	report := sync.OnceFunc(j.report)
	j.stop = func(cause error) {
		report()
		stop(cause)
	}
	for err == nil && ctx.Err() == nil { // Consume returns at each rebalance
		err = consumer.Consume(ctx, []string{j.topic}, j)
	}
	if cause := context.Cause(ctx); !errors.Is(cause, errJobDone) {
		err = errors.Join(err, cause)
	}
	return errors.Join(err, consumer.Close())
}

func (j *job) transactionalProducer() (sarama.AsyncProducer, error) {
	config := sarama.NewConfig()
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Transaction.ID = j.group
	config.Producer.Transaction.Retry.Backoff = 10 * time.Millisecond
	config.Producer.Return.Errors = false // a failed record fails its transaction
	return sarama.NewAsyncProducer([]string{j.broker}, config)
}

func (*job) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*job) Cleanup(sarama.ConsumerGroupSession) error { return nil }

// ConsumeClaim runs on a goroutine for each partition.
func (j *job) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	var pending []*sarama.ConsumerMessage
	for message := range claim.Messages() {
		if session.Context().Err() != nil {
			break
		}
		more := true
		if j.action != "copy" {
			more = j.handle(1, func() { j.process(session, message) })
		} else if pending = append(pending, message); len(pending) == 100 ||
			message.Offset+1 == claim.HighWaterMarkOffset() {
			more = j.handle(len(pending), func() {
				if err := j.copy(pending); err != nil {
					j.stop(err)
				}
			})
			pending = nil
		}
		if !more {
			j.stop(errJobDone)
		}
	}
	return nil
}

func (j *job) process(session sarama.ConsumerGroupSession, message *sarama.ConsumerMessage) {
	if j.action == "slow" {
		time.Sleep(2 * time.Millisecond)
	}
	session.MarkMessage(message, "")
	if j.action == "commit" {
		session.Commit()
	}
}

func (j *job) copy(messages []*sarama.ConsumerMessage) error {
	j.copying.Lock()
	defer j.copying.Unlock()
	if err := j.producer.BeginTxn(); err != nil {
		return err
	}
	for _, m := range messages {
		j.producer.Input() <- &sarama.ProducerMessage{Topic: j.topic + "-copy", Value: sarama.ByteEncoder(m.Value)}
	}
	if err := j.producer.AddMessageToTxn(messages[len(messages)-1], j.group, nil); err != nil {
		return err
	}
	return j.producer.CommitTxn()
}
