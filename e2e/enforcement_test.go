//go:build e2e

package e2e

import (
	"fmt"
	"net"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/internal/testkit/harness"
)

// TestEnforcementMatrix sends every version of every API that kaas advertises to kaas and to Apache
// Kafka, as a user without rights, about resources that exist and that do not. The error codes
// and the lengths of all lists must be the same.
func TestEnforcementMatrix(t *testing.T) {
	t.Parallel()
	needJava(t)
	var brokers [2]*harness.Broker
	var conns [2]net.Conn
	var logins [2]string
	for side, start := range []func(testing.TB, ...string) *harness.Broker{startBrokerWithoutDisk, startReference} {
		logins[side] = freeAddress(t)
		brokers[side] = start(t, "listeners=PLAINTEXT://{address},SASL_PLAINTEXT://"+logins[side], "sasl.enabled.mechanisms=SCRAM-SHA-512",
			"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
			"super.users=User:ANONYMOUS", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
			"admin.compatibility=kafka", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")
	}
	p := newPair(t, brokers, guardedName, 1)
	for side, b := range brokers {
		prepareGuarded(t, b)
		conns[side] = loginWithoutRights(t, logins[side])
	}
	advertiseTelemetry(t, brokers[0])
	common, cells := servedByBoth(t, p), 0
	advertised := exchange(t, p.conns[0], kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse).ApiKeys
	for _, api := range advertised {
		name, versions := kmsg.NameForKey(api.ApiKey), common[api.ApiKey]
		row, ok := enforcementRows[kmsg.Key(api.ApiKey)]
		if !ok {
			t.Errorf("%s is advertised and has no row in enforcementRows", name)
			continue
		}
		if row.onlyKaas {
			if got := row.ask(t, conns[0], logins[0], row.request(api.ApiKey, api.MaxVersion, nil, guardedName, p.ids[0])); strings.Contains(got, "AUTHORIZATION_FAILED") == row.open {
				t.Errorf("%s: the row says open=%t, but kaas answers %s", name, row.open, got)
			}
			continue
		}
		denied := false
		for version := max(versions[0], row.minVersion); version <= versions[1]; version++ {
			for _, variant := range append([]fieldValues{nil}, row.variants...) {
				for resource, ids := range map[string][2][16]byte{guardedName: p.ids, "missing": {{1}, {1}}} {
					var got [2]string
					for side := range sides {
						got[side] = row.ask(t, conns[side], logins[side], row.request(api.ApiKey, version, variant, resource, ids[side]))
					}
					if cells++; got[0] != got[1] {
						t.Errorf("%s v%d %v about %q:\n kaas: %s\nKafka: %s", name, version, variant, resource, got[0], got[1])
					}
					denied = denied || strings.Contains(got[1], "AUTHORIZATION_FAILED")
				}
			}
		}
		if denied == row.open {
			t.Errorf("%s: the row says open=%t, but Kafka's denial=%t", name, row.open, denied)
		}
	}
	t.Logf("%d requests of %d APIs", cells, len(advertised))
}

// guardedName is that of a topic, a group and a transactional id that exist.
const guardedName = "guarded"

func prepareGuarded(t *testing.T, b *harness.Broker) {
	t.Helper()
	admin := b.Admin(t)
	users, err := admin.AlterUserSCRAMs(testContext(t), nil, []kadm.UpsertSCRAM{{User: "nobody", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "password"}})
	must(t, err)
	must(t, users.Error())
	var offsets kadm.Offsets
	offsets.AddOffset(guardedName, 0, 0, -1)
	eventually(t, time.Minute, func() error { return admin.CommitAllOffsets(testContext(t), guardedName, offsets) })
	client := b.Client(t)
	eventually(t, time.Minute, func() error {
		request := kmsg.NewPtrInitProducerIDRequest()
		request.TransactionalID, request.TransactionTimeoutMillis = ptr(guardedName), 60_000
		response, err := request.RequestWith(testContext(t), client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.ErrorCode)
	})
}

// loginWithoutRights retries, because Kafka applies a new credential after it has answered.
func loginWithoutRights(t *testing.T, address string) (conn net.Conn) {
	t.Helper()
	eventually(t, 30*time.Second, func() (err error) {
		conn, err = net.Dial("tcp", address)
		must(t, err)
		opened := conn
		t.Cleanup(func() { _ = opened.Close() })
		session, message, err := scram.Auth{User: "nobody", Pass: "password"}.AsSha512Mechanism().Authenticate(testContext(t), address)
		must(t, err)
		exchange(t, conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "SCRAM-SHA-512"})
		for done := false; !done && err == nil; {
			response := exchange(t, conn, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: message}).(*kmsg.SASLAuthenticateResponse)
			if err = kerr.ErrorForCode(response.ErrorCode); err == nil {
				done, message, err = session.Challenge(response.SASLAuthBytes)
			}
		}
		return err
	})
	return conn
}

func (row enforcementRow) ask(t *testing.T, conn net.Conn, address string, request kmsg.Request) string {
	t.Helper()
	if row.ownConnection {
		conn = loginWithoutRights(t, address)
	}
	return strings.Join(outline("", reflect.ValueOf(exchange(t, conn, request)).Elem()), " ")
}

// outline lists a response's error codes and the lengths of its lists, which show what it discloses.
func outline(path string, v reflect.Value) (parts []string) {
	for i := range v.NumField() {
		name, field := v.Type().Field(i).Name, v.Field(i)
		switch {
		case name == "ErrorCode" && field.Int() != 0:
			parts = append(parts, path+kerr.TypedErrorForCode(int16(field.Int())).Message)
		case strings.HasSuffix(name, "AuthorizedOperations"):
			parts = append(parts, fmt.Sprintf("%s%s=%d", path, name, field.Int()))
		case name == "ApiKeys": // kaas has fewer
		case field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.Struct:
			parts = append(parts, fmt.Sprintf("%s%s[%d]", path, name, field.Len()))
			for j := range field.Len() {
				parts = append(parts, outline(path+name+".", field.Index(j))...)
			}
		}
	}
	return parts
}
