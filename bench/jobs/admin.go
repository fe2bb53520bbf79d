package jobs

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (r *run) alterTopic(topic, key, value string) {
	change := []kadm.AlterConfig{{Name: key, Value: &value}}
	check(must(r.admin.AlterTopicConfigs(r.ctx, change, topic))[0].Err)
}

// cycleTopics creates, alters and deletes topics one by one. Its cost should not depend on what
// else the broker has.
func (r *run) cycleTopics() {
	for _, name := range newNames(20) {
		must(r.admin.CreateTopic(r.ctx, 1, 1, nil, name))
		r.awaitServed(name)
		r.alterTopic(name, "retention.ms", "3600000")
		r.deleteTopics(name)
	}
}

func topics(r *run, n int) {
	names := newNames(n)
	r.step("create 3,000 topics, 100 a request", func() {
		for part := range slices.Chunk(names, 100) {
			check(must(r.admin.CreateTopics(r.ctx, 1, 1, nil, part...)).Error())
		}
		r.awaitServed(names...)
	})
	r.step("create, alter and delete 20 topics beside them", r.cycleTopics)
	client := r.client()
	defer client.Close()
	r.step("list them 100 times, and describe their configuration", func() {
		for range 100 {
			must(client.SeedBrokers()[0].Request(r.ctx, kmsg.NewPtrMetadataRequest()))
		}
		must(r.admin.DescribeTopicConfigs(r.ctx, names...))
	})
	r.step("delete them, 100 a request", func() {
		for part := range slices.Chunk(names, 100) {
			r.deleteTopics(part...)
		}
	})
}

const password = "job-password"

func (r *run) newUser() string {
	login := kadm.UpsertSCRAM{User: newName(), Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}
	check(must(r.admin.AlterUserSCRAMs(r.ctx, nil, []kadm.UpsertSCRAM{login})).Error())
	return login.User
}

func access(r *run, n int) {
	user, names := r.newUser(), newNames(n)
	reading := func(topics ...string) *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:" + user).AllowHosts().Topics(topics...).
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
	}
	r.step("add 1,000 ACLs to one user, one by one", func() {
		for _, name := range names {
			check(must(r.admin.CreateACLs(r.ctx, reading(name)))[0].Err)
		}
	})
	check(must(r.admin.DeleteACLs(r.ctx, reading()))[0].Err)

	alterQuotas := func(clients []string, op kadm.AlterClientQuotaOp) {
		var entries []kadm.AlterClientQuotaEntry
		for _, name := range clients {
			entries = append(entries, kadm.AlterClientQuotaEntry{
				Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &name}},
				Ops:    []kadm.AlterClientQuotaOp{op},
			})
		}
		for _, result := range must(r.admin.AlterClientQuotas(r.ctx, entries)) {
			check(result.Err)
		}
	}
	r.step("set quotas of 1,000 client ids, 10 a request", func() {
		for part := range slices.Chunk(names, 10) {
			alterQuotas(part, kadm.AlterClientQuotaOp{Key: "producer_byte_rate", Value: 1e6})
		}
	})
	alterQuotas(names, kadm.AlterClientQuotaOp{Key: "producer_byte_rate", Remove: true})
}
