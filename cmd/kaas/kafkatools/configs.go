package kafkatools

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cmd/kaas/cli"
)

var configsSyntax = syntax{
	switches: "alter describe all entity-default",
	texts:    "entity-type entity-name topic user broker add-config",
	lists:    "delete-config",
}

// entity is a topic, a user or a broker. Without a name it is all of its kind, or their default.
type entity struct{ kind, name string }

func (e entity) resource() cli.ConfigResource {
	if e.kind == "broker" {
		return cli.ConfigResource{Type: cli.BrokerConfigs, Name: e.name}
	}
	return cli.ConfigResource{Type: cli.TopicConfigs, Name: e.name}
}

func (e entity) checkName() error {
	if _, err := strconv.ParseInt(e.name, 10, 32); err != nil && e.kind == "broker" && e.name != "" {
		return usagef("a broker is named by its id, which is a number, got %q", e.name)
	}
	return nil
}

func runConfigs(ctx context.Context, c *call) error {
	action, err := c.oneOf("alter", "describe")
	if err != nil {
		return err
	}
	e, err := c.entity()
	err = cmp.Or(err, e.checkName(), c.exclude("describe", "add-config", "delete-config"))
	switch {
	case err != nil:
		return err
	case action == "alter":
		return c.alterEntity(ctx, e)
	}
	return c.administer(ctx, func(ctx context.Context) error { return c.describeEntities(ctx, e) })
}

func (c *call) entity() (entity, error) {
	option, err := c.oneOf("entity-type", "topic", "user", "broker")
	if err != nil {
		return entity{}, err
	}
	given := c.value(option)
	switch {
	case option != "entity-type":
		return entity{option, given}, c.exclude(option, "entity-name", "entity-default")
	case !slices.Contains([]string{"topics", "users", "brokers"}, given):
		return entity{}, usagef("--entity-type %s is not supported, only topics, users and brokers", given)
	case c.has("entity-default") && given != "brokers":
		return entity{}, usagef("--entity-default is supported only for brokers")
	}
	e := entity{strings.TrimSuffix(given, "s"), c.value("entity-name")}
	return e, c.exclude("entity-default", "entity-name")
}

// splitSettings turns a=1,b=[2,3] into a=1 and b=2,3.
func splitSettings(list string) (settings []string, _ error) {
	for rest := list; strings.TrimSpace(rest) != ""; {
		key, value, ok := strings.Cut(rest, "=")
		if inner, grouped := strings.CutPrefix(strings.TrimSpace(value), "["); grouped {
			value, rest, ok = strings.Cut(inner, "]")
			rest = strings.TrimLeft(rest, ", ")
		} else {
			value, rest, _ = strings.Cut(value, ",")
		}
		if !ok || strings.ContainsAny(key, ",[]") {
			return nil, usagef("--add-config takes key=value,key=[value,value]")
		}
		settings = append(settings, strings.TrimSpace(key)+"="+strings.TrimSpace(value))
	}
	return settings, nil
}

func (c *call) alterEntity(ctx context.Context, e entity) error {
	settings, err := splitSettings(c.value("add-config"))
	removed := strings.Fields(strings.ReplaceAll(strings.Join(c.values["delete-config"], " "), ",", " "))
	switch {
	case err != nil:
		return err
	case e.name == "" && !c.has("entity-default"):
		return usagef("--entity-name is missing")
	case len(settings)+len(removed) == 0:
		return usagef("--alter needs --add-config or --delete-config")
	case e.kind == "user":
		err = c.alterUser(ctx, e.name, settings, removed)
	default:
		err = c.administer(ctx, func(ctx context.Context) error {
			return c.session.AlterConfigs(ctx, e.resource(), settings, removed)
		})
	}
	if err != nil {
		return err
	}
	if e.name == "" {
		c.printf("Completed updating default config for brokers in the cluster.")
	} else {
		c.printf("Completed updating config for %s %s.", e.kind, cli.Escape(e.name))
	}
	return nil
}

func (c *call) describeEntities(ctx context.Context, e entity) error {
	if e.kind == "user" {
		return c.describeUsers(ctx, e.name)
	}
	if c.has("entity-default") {
		c.printf("Default configs for brokers in the cluster are:")
		return c.printConfigs(ctx, e, kmsg.ConfigSourceDynamicDefaultBrokerConfig)
	}
	cluster, err := c.admin.Metadata(ctx)
	if err != nil {
		return err
	}
	names, source := cluster.Topics.Names(), kmsg.ConfigSourceDynamicTopicConfig
	if e.kind == "broker" {
		names, source = strings.Split(idList(cluster.Brokers.NodeIDs()), ","), kmsg.ConfigSourceDynamicBrokerConfig
	}
	if e.name != "" {
		if !slices.Contains(names, e.name) {
			c.printf("The %s '%s' doesn't exist and doesn't have dynamic config.", e.kind, cli.Escape(e.name))
			return nil
		}
		names = []string{e.name}
	}
	scope := "Dynamic"
	if c.has("all") {
		scope = "All"
	}
	for _, name := range names {
		c.printf("%s configs for %s %s are:", scope, e.kind, name)
		if err := c.printConfigs(ctx, entity{e.kind, name}, source); err != nil {
			return err
		}
	}
	return nil
}

func (c *call) printConfigs(ctx context.Context, e entity, source kmsg.ConfigSource) error {
	configs, err := c.session.Configs(ctx, e.resource())
	for _, config := range configs {
		if config.Source != source && !c.has("all") {
			continue
		}
		var synonyms []string
		for _, s := range config.ConfigSynonyms {
			synonyms = append(synonyms, fmt.Sprintf("%v:%s", s.Source, settingText(s.Name, s.Value)))
		}
		c.printf("  %s sensitive=%t synonyms={%s}",
			settingText(config.Name, config.Value), config.IsSensitive, strings.Join(synonyms, ", "))
	}
	return err
}

func settingText(name string, value *string) string {
	return cli.Escape(name + "=" + *cmp.Or(value, new("null")))
}
