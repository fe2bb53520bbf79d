package kafkatools

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"kaas/cmd/kaas/cli"
)

// This file is the part of kafka-configs for SCRAM credentials.

var mechanisms = map[string]kadm.ScramMechanism{
	"SCRAM-SHA-256": kadm.ScramSha256,
	"SCRAM-SHA-512": kadm.ScramSha512,
}

type credential struct {
	mechanism, password string
	iterations          int32
}

// parseCredential takes MECHANISM=iterations=N,password=TEXT, where the iterations are optional.
func parseCredential(setting string) (credential, error) {
	mechanism, rest, _ := strings.Cut(setting, "=")
	count := "4096"
	if after, given := strings.CutPrefix(rest, "iterations="); given {
		count, rest, _ = strings.Cut(after, ",")
	}
	iterations, err := strconv.ParseInt(count, 10, 32)
	password, found := strings.CutPrefix(rest, "password=")
	if err != nil || !found || password == "" {
		return credential{}, usagef("%s takes [password=TEXT] or [iterations=NUMBER,password=TEXT]", mechanism)
	}
	return credential{mechanism, password, int32(iterations)}, nil
}

// alterUser takes both mechanisms at once, as Kafka did with ZooKeeper.
func (c *call) alterUser(ctx context.Context, user string, settings, removed []string) error {
	for i, setting := range slices.Concat(settings, removed) {
		key, _, _ := strings.Cut(setting, "=")
		if _, known := mechanisms[key]; !known {
			if i > 0 { // without brackets, it can be the rest of a password
				key = fmt.Sprintf("setting %d", i+1)
			}
			return usagef("%s is not supported for users, only SCRAM-SHA-256 and SCRAM-SHA-512; "+
				"kaas quotas sets quotas", key)
		}
	}
	var credentials []credential
	for _, setting := range settings {
		parsed, err := parseCredential(setting)
		if err != nil {
			return err
		}
		credentials = append(credentials, parsed)
	}
	return c.administer(ctx, func(ctx context.Context) error {
		for _, one := range credentials {
			if err := c.session.SetPassword(ctx, user, one.mechanism, one.password, one.iterations); err != nil {
				return err
			}
		}
		for _, key := range removed {
			if err := c.session.DeleteCredential(ctx, user, mechanisms[key]); err != nil {
				return err
			}
		}
		return nil
	})
}

// describeUsers describes all users if name is empty.
func (c *call) describeUsers(ctx context.Context, name string) error {
	users, err := c.admin.DescribeUserSCRAMs(ctx)
	if err != nil {
		return err
	}
	for _, user := range users.Sorted() {
		if name != "" && user.User != name {
			continue
		}
		if user.Err != nil {
			return fmt.Errorf("user %s: %w", user.User, user.Err)
		}
		var credentials []string
		for _, info := range user.CredInfos {
			credentials = append(credentials, fmt.Sprintf("%v=iterations=%d", info.Mechanism, info.Iterations))
		}
		c.printf("SCRAM credential configs for user-principal '%s' are %s",
			cli.Escape(user.User), strings.Join(credentials, ", "))
	}
	return nil
}
