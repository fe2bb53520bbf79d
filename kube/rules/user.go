package rules

import (
	"errors"
	"strings"

	"kaas/auth"
	"kaas/internal/limits"
	"kaas/meta"
)

var userRules = []rule{userNameIsFree, userSpecIsValid, aclsFit, passwordIsItsOwn, noteFlaws}

func userNameIsFree(d *decision) *Refusal {
	if refusal := hasItsName(d); refusal != nil {
		return refusal
	}
	if d.Before != nil {
		was := meta.ReadyCondition(d.Before)
		if was != nil && was.Reason != UserNameTaken.Reason() && was.Reason != NameReserved.Reason() {
			return nil
		}
	}
	return isNotReserved(d)
}

// userSpecIsValid lets a request pass, because it must be able to replace the password of a user
// whose ACLs have a fault. A request checks the part that it writes.
func userSpecIsValid(d *decision) *Refusal {
	if d.Source == Request {
		return nil
	}
	if refusal := isResolved(d); refusal != nil {
		return refusal
	}
	parse := d.ParseUser
	if parse == nil {
		parse = auth.ParseUser
	}
	var err error
	d.user, err = parse(As[*meta.KafkaUser](d.After))
	return because(InvalidSpec, err)
}

// aclsFit lets a user that is too large already keep its size.
func aclsFit(d *decision) *Refusal {
	if d.Source != Apply || len(d.user.ACLs) <= limits.ACLsPerUser {
		return nil
	}
	before, after := As[*meta.KafkaUser](d.Before), As[*meta.KafkaUser](d.After)
	if before != nil && len(after.Spec.Authorization) <= len(before.Spec.Authorization) {
		return nil
	}
	return &Refusal{Rule: TooManyACLs, Want: int64(len(d.user.ACLs)), Limit: limits.ACLsPerUser}
}

// noteFlaws refuses a manifest that would not become Ready, as long as it is not stored.
func noteFlaws(d *decision) *Refusal {
	if d.user == nil {
		return nil
	}
	_, err := auth.ParseQuotaOverride(As[*meta.KafkaUser](d.After))
	if err != nil && d.Source == File { // an override is not the manifest's
		d.Flaws = append(d.Flaws, because(InvalidQuotaOverride, err))
	}
	if err := d.user.CheckHosts(); err != nil {
		rule := UnmatchedACLHost
		if errors.Is(err, auth.ErrMalformedSubnet) {
			rule = InvalidACLHost
		}
		d.Flaws = append(d.Flaws, because(rule, errors.New(strings.ReplaceAll(err.Error(), "\n", "; "))))
	}
	if d.Facts.Config != nil && !d.Facts.Config.EnforcesACLs() {
		if err := d.user.WithoutAuthorizer(); err != nil {
			d.Flaws = append(d.Flaws, because(NoAuthorizer, err))
		}
	}
	for _, flaw := range d.Flaws {
		if d.Source == Apply && flaw.Rule != UnmatchedACLHost {
			return flaw
		}
	}
	return nil
}
