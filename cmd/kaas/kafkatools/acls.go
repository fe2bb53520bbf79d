package kafkatools

import (
	"cmp"
	"context"
	"strings"

	"kaas/cmd/kaas/cli"
)

var aclsSyntax = syntax{
	switches: "add list cluster producer consumer force",
	texts:    "resource-pattern-type allow-host deny-host",
	lists:    "allow-principal deny-principal principal operation topic group transactional-id",
}

// runACLs prints the tables of kaas acls.
func runACLs(ctx context.Context, c *call) error {
	action, err := c.oneOf("add", "list")
	if err != nil {
		return err
	}
	pattern := strings.ToLower(cmp.Or(c.value("resource-pattern-type"), "literal"))
	if pattern != "literal" && pattern != "prefixed" {
		return usagef("--resource-pattern-type %s is not supported, only literal and prefixed", pattern)
	}
	named := cli.ACLs{
		Principals:       c.values["principal"],
		Topics:           c.values["topic"],
		Groups:           c.values["group"],
		TransactionalIDs: c.values["transactional-id"],
		Cluster:          c.has("cluster"),
		Prefixed:         pattern == "prefixed",
	}
	if action == "list" {
		return c.administer(ctx, func(ctx context.Context) error {
			c.session.Out = &c.output
			return c.session.ListACLs(ctx, named)
		})
	}
	return c.addACLs(ctx, named)
}

func (c *call) addACLs(ctx context.Context, named cli.ACLs) error {
	option, err := c.oneOf("allow-principal", "deny-principal")
	err = cmp.Or(err, c.exclude("add", "principal"),
		c.exclude("allow-principal", "deny-host"),
		c.exclude("deny-principal", "allow-host", "producer", "consumer"),
		c.exclude("operation", "producer", "consumer"))
	if c.has("producer") {
		err = cmp.Or(err, c.require("topic"))
	}
	if c.has("consumer") {
		err = cmp.Or(err, c.require("topic", "group"))
	}
	if err != nil {
		return err
	}
	return c.administer(ctx, func(ctx context.Context) error {
		c.session.Out = &c.output
		for _, acls := range c.operationsOn(named) {
			acls.Principals = c.values[option]
			acls.Deny = option == "deny-principal"
			acls.Host = cmp.Or(c.value("allow-host"), c.value("deny-host"), "*")
			acls.Prefixed = named.Prefixed
			if err := c.session.CreateACLs(ctx, acls); err != nil {
				return err
			}
		}
		return nil
	})
}

// operationsOn pairs the resources with the operations of --producer, --consumer or --operation.
func (c *call) operationsOn(named cli.ACLs) (sets []cli.ACLs) {
	if c.has("producer") {
		sets = append(sets, cli.ACLs{Topics: named.Topics, Operations: []string{"write", "describe", "create"}})
		if ids := named.TransactionalIDs; len(ids) > 0 {
			sets = append(sets, cli.ACLs{TransactionalIDs: ids, Operations: []string{"write", "describe"}})
		}
	}
	if c.has("consumer") {
		sets = append(sets,
			cli.ACLs{Topics: named.Topics, Operations: []string{"read", "describe"}},
			cli.ACLs{Groups: named.Groups, Operations: []string{"read"}})
	}
	if len(sets) > 0 {
		return sets
	}
	named.Operations = c.values["operation"]
	if len(named.Operations) == 0 {
		named.Operations = []string{"all"}
	}
	return []cli.ACLs{named}
}
