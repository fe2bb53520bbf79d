package admin

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/admin/change"
	"kaas/auth/quota"
	"kaas/codec"
)

// The first versions that know THROTTLING_QUOTA_EXCEEDED (KIP-599).
const (
	createTopicsStrictVersion     = 6
	deleteTopicsStrictVersion     = 5
	createPartitionsStrictVersion = 3
)

// mutationQuota charges the partitions that one request creates or deletes to the client's
// controller_mutation_rate. While the client is in debt, new versions get an error for each topic.
// Old versions are carried out and throttled afterwards.
type mutationQuota struct {
	connection *quota.Connection
	strict     bool
	throttled  bool
}

func newMutationQuota(r *codec.Request, strictVersion int16) *mutationQuota {
	return &mutationQuota{connection: change.ClientOf(r).Quota(), strict: r.Version >= strictVersion}
}

func (m *mutationQuota) charge(partitions int) error {
	admitted := m.connection.AdmitMutations(partitions, m.strict)
	m.throttled = m.throttled || !admitted || !m.strict
	if !admitted {
		return fail(kerr.ThrottlingQuotaExceeded, "The throttling quota has been exceeded.")
	}
	return nil
}

// throttleMs mutes the connection for the time that it returns.
func (m *mutationQuota) throttleMs() int32 {
	if !m.throttled {
		return 0
	}
	return m.connection.MutationThrottleMs()
}
