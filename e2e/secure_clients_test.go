//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
)

// clientAttempt is one round trip of a client: it produces the records to Topic and reads them back.
type clientAttempt struct {
	clientLogin
	Topic      string            `json:"topic"`
	Properties map[string]string `json:"properties"` // the login in the client's own keys
	name       string
	owner      string         // the only principal with an ACL for Topic
	refusal    *regexp.Regexp // the error, if the attempt must fail
}

type clientOutcome struct{ Digest, Error string }

// clientRun is the work of one client.
type clientRun struct {
	*secureBroker
	attempts []clientAttempt
	records  []byte // one in each line
}

// TestSecureClients has five clients produce and consume through every kind of listener with every
// mechanism. Only the expected principal has an ACL for an attempt's topic.
func TestSecureClients(t *testing.T) {
	t.Parallel()
	s := startSecureBroker(t)
	// About 700 KB, in records both shorter and longer than a TLS record of 16 KiB.
	var records []byte
	source := testutil.Source(t)
	for size := 1; size < 200_000; size += size/3 + 1 {
		value := make([]byte, size)
		_, _ = source.Read(value) // it never fails
		records = append(append(records, base64URL(value)[:size]...), '\n')
	}
	attempts := s.attempts(t)
	for name, client := range map[string]func(clientRun, *testing.T) map[string]clientOutcome{
		"java": clientRun.java, "kcat": clientRun.kcat, "confluent-kafka": clientRun.confluent, "franz-go": clientRun.franz, "kafkajs": clientRun.kafkajs,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := clientRun{s, slices.Clone(attempts), records}
			if name == "kcat" {
				// Debian's kcat cannot be given a token. It can only make an unsigned one, which is refused.
				r.attempts = slices.DeleteFunc(r.attempts, func(a clientAttempt) bool { return a.Token != "" && a.refusal == nil })
			}
			if name == "kcat" && targetIsKafka() {
				// Kafka 4 refuses the SCRAM nonce of librdkafka before 2.6.1.
				r.attempts = slices.DeleteFunc(r.attempts, func(a clientAttempt) bool { return strings.HasPrefix(a.Mechanism, "SCRAM") })
			}
			r.createTopics(t, name)
			r.check(t, client(r, t))
		})
	}
}

func (s *secureBroker) attempts(t *testing.T) []clientAttempt {
	var attempts []clientAttempt
	add := func(name, listener string, c credentials, refusal string) {
		a := clientAttempt{clientLogin: s.login(listener, c), name: listener + " " + name, owner: c.User}
		if refusal != "" {
			a.refusal = regexp.MustCompile("(?i)" + refusal)
		}
		attempts = append(attempts, a)
	}
	// With TLS 1.3 the client has finished its handshake when it is refused, so it may see only the close.
	const badCertificate = "ssl|tls|certificate|closed|reset|disconnect|broken pipe|EPIPE"
	// kafkajs ignores the challenge that refuses a token, so its next request ends the connection.
	const badToken = "authenticat|unexpected data in oauth|SASL state|closed connection"
	anonymous := credentials{User: "ANONYMOUS"}
	add("anonymous", "PLAINTEXT", anonymous, "")
	add("anonymous", "SSL", anonymous, "")
	add("certificate", "MTLS", credentials{User: "carol", Keystore: s.ca.issue(t, "carol", time.Hour)}, "")
	add("foreign certificate", "MTLS", credentials{User: "carol", Keystore: newCertificateAuthority(t).issue(t, "carol", time.Hour)}, badCertificate)
	forged := newTokenIssuer(t).token(t, "olivia", nil, nil)
	for _, c := range []credentials{
		{Mechanism: "PLAIN", User: "plain", Password: "plain-secret"},
		{Mechanism: "PLAIN", User: "scram512", Password: "scram512-secret"},
		{Mechanism: "SCRAM-SHA-256", User: "scram256", Password: "scram256-secret"},
		{Mechanism: "SCRAM-SHA-512", User: "scram512", Password: "scram512-secret"},
		{Mechanism: "OAUTHBEARER", User: "olivia", Token: s.issuer.token(t, "olivia", nil, nil)},
	} {
		if targetIsKafka() && c.Mechanism == "PLAIN" && c.User != "plain" {
			continue // Kafka does not check PLAIN passwords against SCRAM keys.
		}
		name := c.Mechanism + " " + c.User
		add(name, "SASL_PLAINTEXT", c, "")
		add(name, "SASL_SSL", c, "")
		refusal := "authenticat"
		if c.Password = "wrong"; c.Token != "" {
			c.Token, refusal = forged, badToken
		}
		add(name+" wrong credentials", "SASL_SSL", c, refusal)
	}
	add("topic of another user", "SASL_SSL", credentials{Mechanism: "PLAIN", User: "plain", Password: "plain-secret"}, "authoriz")
	attempts[len(attempts)-1].owner = "carol"
	return attempts
}

// createTopics gives each attempt a topic, and its owner the right to that topic and to a group of the same name.
func (r clientRun) createTopics(t *testing.T, client string) {
	byOwner := map[string][]string{}
	for i := range r.attempts {
		a := &r.attempts[i]
		a.Topic = fmt.Sprintf("%s-%d", client, i)
		byOwner[a.owner] = append(byOwner[a.owner], a.Topic)
	}
	for owner, topics := range byOwner {
		acls, err := r.superUser.CreateACLs(testContext(t), kadm.NewACLs().Allow("User:"+owner).AllowHosts("*").Topics(topics...).Groups(topics...).
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll))
		must(t, err)
		for _, acl := range acls {
			must(t, acl.Err)
		}
		created, err := r.superUser.CreateTopics(testContext(t), 1, 1, nil, topics...)
		must(t, err)
		must(t, created.Error())
	}
}

func (r clientRun) check(t *testing.T, outcomes map[string]clientOutcome) {
	for _, a := range r.attempts {
		got := outcomes[a.Topic]
		if a.refusal == nil {
			if got != outcomeOf(r.records, nil) {
				t.Errorf("%s: the records did not come back: %+v", a.name, got)
			}
			continue
		}
		if !a.refusal.MatchString(got.Error) {
			t.Errorf("%s: got %+v, want an error that matches %s", a.name, got, a.refusal)
		}
		ends, err := r.superUser.ListEndOffsets(testContext(t), a.Topic)
		must(t, err)
		if end, found := ends.Lookup(a.Topic, 0); !found || end.Offset != 0 {
			t.Errorf("%s: the topic should be empty: %+v", a.name, end)
		}
	}
}

func outcomeOf(consumed []byte, err error) clientOutcome {
	if err != nil {
		return clientOutcome{Error: err.Error()}
	}
	return clientOutcome{Digest: fmt.Sprintf("%x", sha256.Sum256(consumed))}
}

// runProgram runs all attempts in one process.
func (r clientRun) runProgram(t *testing.T, command ...string) (outcomes map[string]clientOutcome) {
	attempts, err := json.Marshal(r.attempts)
	must(t, err)
	output := run(t, attempts, command[0], append(command[1:], secretFile(t, r.records))...)
	must(t, json.Unmarshal([]byte(output), &outcomes))
	return outcomes
}

func javaProperties(t *testing.T, a clientLogin) map[string]string {
	p := map[string]string{"bootstrap.servers": a.Address, "security.protocol": a.Protocol, "fetch.max.wait.ms": "50", "max.block.ms": "30000"}
	if a.usesTLS() {
		p["ssl.truststore.type"], p["ssl.truststore.location"] = "PEM", a.CA
	}
	if a.Keystore != "" {
		p["ssl.keystore.type"], p["ssl.keystore.location"] = "PEM", a.Keystore
	}
	if a.Mechanism != "" {
		p["sasl.mechanism"] = a.Mechanism
	}
	switch password := fmt.Sprintf(" required username=%q password=%q;", a.User, a.Password); a.Mechanism {
	case "PLAIN":
		p["sasl.jaas.config"] = jaasModules + "plain.PlainLoginModule" + password
	case "SCRAM-SHA-256", "SCRAM-SHA-512":
		p["sasl.jaas.config"] = jaasModules + "scram.ScramLoginModule" + password
	case "OAUTHBEARER":
		p["sasl.jaas.config"] = jaasModules + "oauthbearer.OAuthBearerLoginModule required;"
		p["sasl.login.callback.handler.class"] = jaasModules + "oauthbearer.OAuthBearerLoginCallbackHandler"
		p["sasl.oauthbearer.token.endpoint.url"] = "file:" + secretFile(t, []byte(a.Token))
	}
	return p
}

func (r clientRun) java(t *testing.T) map[string]clientOutcome {
	for i, a := range r.attempts {
		r.attempts[i].Properties = javaProperties(t, a.clientLogin)
	}
	return r.runProgram(t, javaCommand(t, javaClassPath(t), "-Xmx256m", "SecureClients").Args...)
}

func librdkafkaProperties(l clientLogin) map[string]string {
	p := map[string]string{"bootstrap.servers": l.Address, "security.protocol": l.Protocol}
	if l.usesTLS() {
		p["ssl.ca.location"] = l.CA
	}
	if l.Keystore != "" {
		p["ssl.certificate.location"], p["ssl.key.location"] = l.Keystore, l.Keystore
	}
	if l.Mechanism != "" {
		p["sasl.mechanism"] = l.Mechanism
	}
	if l.Mechanism != "" && l.Token == "" {
		p["sasl.username"], p["sasl.password"] = l.User, l.Password
	}
	return p
}

// installedClients is the directory with confluent-kafka and kafkajs.
func installedClients(t testing.TB) string {
	return strings.TrimSpace(run(t, nil, fromRoot(t, "e2e/clients/fetch")))
}

func (r clientRun) confluent(t *testing.T) map[string]clientOutcome {
	for i, a := range r.attempts {
		r.attempts[i].Properties = librdkafkaProperties(a.clientLogin)
	}
	return r.runProgram(t, installedClients(t)+"/venv/bin/python", fromRoot(t, "e2e/clients/confluent.py"))
}

func (r clientRun) kafkajs(t *testing.T) map[string]clientOutcome {
	node := needProgram(t, "node", "micromamba install nodejs=26")
	return r.runProgram(t, "env", "NODE_PATH="+installedClients(t)+"/node_modules", node, fromRoot(t, "e2e/clients/kafkajs.js"))
}

func (r clientRun) kcat(t *testing.T) map[string]clientOutcome {
	kcat, records := needKcat(t), secretFile(t, r.records)
	outcomes := map[string]clientOutcome{}
	for _, a := range r.attempts {
		// librdkafka 2.0 cannot match an IP address with a certificate.
		common := []string{"-b", a.Address, "-t", a.Topic, "-p", "0", "-X", "ssl.endpoint.identification.algorithm=none"}
		for key, value := range librdkafkaProperties(a.clientLogin) {
			common = append(common, "-X", key+"="+value)
		}
		if a.Token != "" {
			common = append(common, "-X", "enable.sasl.oauthbearer.unsecure.jwt=true", "-X", "sasl.oauthbearer.config=principal="+a.User)
		}
		consumed, stderr, err := try(t, nil, kcat, append(common, "-P", "-l", records, "-X", "message.timeout.ms=30000")...)
		if err == nil {
			count := strconv.Itoa(bytes.Count(r.records, []byte("\n")))
			consumed, stderr, err = try(t, nil, kcat, append(common, "-C", "-o", "0", "-c", count, "-X", "fetch.wait.max.ms=50")...)
		}
		if _, failed := err.(*exec.ExitError); failed {
			err = fmt.Errorf("%w: %s", err, stderr)
		}
		outcomes[a.Topic] = outcomeOf([]byte(consumed), err)
	}
	return outcomes
}

func (r clientRun) franz(t *testing.T) map[string]clientOutcome {
	outcomes := map[string]clientOutcome{}
	for _, a := range r.attempts {
		outcomes[a.Topic] = outcomeOf(r.roundTrip(t, a.clientLogin, a.Topic, r.records))
	}
	return outcomes
}

// roundTrip produces lines to an empty topic with franz-go and returns what it reads back.
func (s *secureBroker) roundTrip(t *testing.T, l clientLogin, topic string, lines []byte) (consumed []byte, err error) {
	if err := s.tryLogin(t, l); err != nil {
		return nil, err
	}
	client := s.connect(t, l, kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(0), kgo.RecordRetries(3))
	defer client.Close()
	ctx, cancel := context.WithTimeout(testContext(t), time.Minute)
	defer cancel()
	if _, err := kadm.NewClient(client).Metadata(ctx, topic); err != nil {
		return nil, err
	}
	var records []*kgo.Record
	for line := range bytes.Lines(lines) {
		records = append(records, kgo.SliceRecord(line))
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return nil, err
	}
	client.AddConsumeTopics(topic)
	for len(consumed) < len(lines) {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		fetches.EachRecord(func(record *kgo.Record) { consumed = append(consumed, record.Value...) })
	}
	return consumed, nil
}
