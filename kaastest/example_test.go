//go:build linux

package kaastest_test

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/kaastest"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// An example has no *testing.T, so it calls New and Close. A test calls Start(t, ...) instead.
func Example() {
	broker, err := kaastest.New(kaastest.WithTopic("orders", 3))
	check(err)
	defer broker.Close()

	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Address()),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	check(err)
	defer client.Close()

	ctx := context.Background()
	check(client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("one book")}).FirstErr())
	fmt.Println(string(client.PollFetches(ctx).Records()[0].Value))
	// Output: one book
}

func ExampleBroker_Restart() {
	broker, err := kaastest.New(kaastest.WithTopic("orders", 1))
	check(err)
	defer broker.Close()

	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Address()), kgo.DefaultProduceTopic("orders"))
	check(err)
	defer client.Close()

	for range 2 {
		record, err := client.ProduceSync(context.Background(), kgo.StringRecord("one book")).First()
		check(err)
		fmt.Println("offset", record.Offset)
		check(broker.Restart())
	}
	// Output:
	// offset 0
	// offset 1
}

func ExampleWithUser() {
	broker, err := kaastest.New(
		kaastest.WithTopic("orders", 1),
		kaastest.WithUser("admin", "admin-secret"),
		kaastest.WithUser("guest", "guest-secret"),
		kaastest.WithConfig("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		kaastest.WithConfig("super.users", "User:admin"),
	)
	check(err)
	defer broker.Close()

	for _, user := range []string{"admin", "guest"} {
		login := scram.Auth{User: user, Pass: user + "-secret"}.AsSha512Mechanism()
		client, err := kgo.NewClient(kgo.SeedBrokers(broker.Address()), kgo.SASL(login))
		check(err)
		err = client.ProduceSync(context.Background(), &kgo.Record{Topic: "orders"}).FirstErr()
		fmt.Println(user, "may write:", err == nil)
		client.Close()
	}
	// Output:
	// admin may write: true
	// guest may write: false
}
