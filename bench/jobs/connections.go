package jobs

import (
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/bench/driver"
)

func connections(r *run, n int) {
	r.step("10,000 connections with one request each, 20 at once", func() {
		concurrently(n, 20, func(int) {
			c := must(driver.Dial(r.Address))
			defer c.Close()
			must(c.Ask(&kmsg.ApiVersionsRequest{}, 0))
		})
	})
	login := scram.Auth{User: r.newUser(), Pass: password}.AsSha256Mechanism()
	logIn := func() error {
		client := r.client(kgo.SeedBrokers(r.LoginAddress), kgo.DialTLSConfig(r.TLS), kgo.SASL(login))
		defer client.Close()
		return client.Ping(r.ctx)
	}
	r.await(func() bool { return logIn() == nil }) // Kafka learns of a user after it has answered
	r.step("1,000 logins with TLS and SCRAM, 100 at once", func() {
		concurrently(n/10, 100, func(int) { check(logIn()) })
	})
}
