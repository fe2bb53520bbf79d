//go:build linux

package gitops

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
	"kaas/meta"
)

func annotated(manifest, annotations string) string {
	return strings.Replace(manifest, "metadata: {", "metadata: {annotations: {"+annotations+"}, ", 1)
}

func TestSetAdoptsAndTakesOver(t *testing.T) {
	withRig(t, func(r *rig) {
		a, stays := topic("a", ""), topic("stays", "")
		r.mustApply(Options{}, a, stays)
		r.produce("a")
		expectText(t, r.mustApply(everything, a, stays), "update: 2,", "the set test adopts it")
		r.mustRefuse(Options{Set: "next"}, "add --take-over test", a)
		expectText(t, r.mustApply(Options{Set: "next", TakeOver: "test"}, a), "takes it over from the set test")
		expectText(t, r.mustApply(everything, stays), "prune: 0,")
		expectText(t, r.mustApply(Options{}, a), "unchanged: 1,")

		r.mustApply(Options{Set: "next", Prune: true, AllowDataLoss: true}, topic("b", ""))
		r.mustRefuse(everything, "add --take-over next", a, stays)
		expectText(t, r.mustApply(Options{Set: "test", TakeOver: "next"}, a), "restore KafkaTopic a")
		r.expectRecords("a", 1)
	})
}

func TestSetAdoptsARegisteredSubject(t *testing.T) {
	testutil.SkipIfShort(t)
	withRig(t, func(r *rig) {
		schema := manifest("KafkaSchema", "s", `schema: '"int"'`)
		r.mustApply(everything, schema)
		expectText(t, r.mustApply(everything, topic("a", "")), "prune KafkaSchema s")
		expectText(t, r.mustApply(Options{}, schema), "create: 0,")
		expectText(t, r.mustApply(Options{Set: "next"}, schema), "create KafkaSchema s")
		r.mustRefuse(everything, "add --take-over next", topic("a", ""), schema)
	}, kaastest.WithSchemaRegistry())
}

func TestSecretGoesAndStaysWithItsUser(t *testing.T) {
	withRig(t, func(r *rig) {
		user := manifest("KafkaUser", "u", "authentication: {type: scram-sha-512, password: {name: login}}")
		a, login := topic("a", ""), secret("login", "first")
		r.mustApply(everything, a, user, login)
		expectText(t, r.mustApply(everything, a, login), "prune: 2,")
		r.mustApply(everything, a, annotated(user, "helm.sh/resource-policy: keep"), login)
		expectText(t, r.mustApply(everything, a), "prune: 0,")
	})
}

func TestMarksAgainstPruning(t *testing.T) {
	for _, mark := range []string{
		`argocd.argoproj.io/sync-options: "Replace=true,Prune=false"`, "kustomize.toolkit.fluxcd.io/prune: disabled",
		"helm.sh/resource-policy: keep",
	} {
		t.Run(mark, func(t *testing.T) {
			withRig(t, func(r *rig) {
				a, other := topic("a", ""), topic("other", "")
				r.mustApply(everything, annotated(a, mark), other)
				expectText(t, r.mustApply(everything, other), "prune: 0,", "protects it from pruning")
				expectText(t, r.mustApply(everything, a, other), "-     annotations.")
				expectText(t, r.mustApply(everything, other), "prune: 1,")
			})
		})
	}
}

func TestQuotasOfARequestOutliveAnApply(t *testing.T) {
	withRig(t, func(r *rig) {
		set := func(rate string) []string {
			return []string{
				manifest("KafkaUser", "u", "quotas: {producerByteRate: "+rate+"}"),
				manifest("KafkaQuota", "q", "name: clients/u, config: {producerByteRate: "+rate+"}"),
			}
		}
		expectRates := func(want float64) {
			t.Helper()
			described, err := r.admin.DescribeClientQuotas(t.Context(), false, nil)
			testutil.Must(t, err)
			if len(described) != 2 || described[0].Values[0].Value != want || described[1].Values[0].Value != want {
				t.Errorf("got %v, want twice %v", described, want)
			}
		}
		r.mustApply(everything, set("9000")...)
		for _, kind := range []string{"user", "client-id"} {
			altered, err := r.admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
				Entity: kadm.ClientQuotaEntity{{Type: kind, Name: new("u")}},
				Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}},
			}})
			testutil.Must(t, errors.Join(err, altered[0].Err))
		}
		expectText(t, r.mustApply(everything, set("9000")...), "update: 0,", "KafkaUser u: the quotas", "KafkaQuota clients/u: the producer")
		expectText(t, r.mustApply(everything, set("8000")...), "quotas (overridden).producer_byte_rate: 8000")
		expectRates(1000)
		r.mustApply(everything, set("1000")...) // git has caught up
		r.mustApply(everything, set("7000")...)
		expectRates(7000)
	})
}

func TestOnlyNeededSecretsAreSent(t *testing.T) {
	withRig(t, func(r *rig) {
		user := manifest("KafkaUser", "u", "authentication: {type: scram-sha-512, password: {name: login}}")
		r.mustApply(Options{}, user, secret("login", "first"), secret("database", "!ENV DB"), secret("vault", "'${UNFILLED}'"))
		expectText(t, r.mustApply(Options{}, secret("login", "second"), secret("database", "x")), "update Secret login")
		r.mustRefuse(Options{}, "unfilled placeholder", secret("login", "'${UNFILLED}'"))
		secrets, err := r.Resources(t.Context(), meta.KindSecret)
		if testutil.Must(t, err); len(secrets) != 1 {
			t.Errorf("the broker has %d Secrets", len(secrets))
		}
	})
}
