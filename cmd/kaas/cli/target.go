package cli

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"strings"

	"kaas/auth/clientconfig"
)

// A command acts on the cluster that its flags name, or refuses. The flags are -b, -X and the file of
// --command-config. They are laid over one base: a profile, or else the variables.

// Variables are those of the environment that name a cluster.
type Variables struct {
	Bootstrap, CommandConfig, Profile string
}

const registryURLKey = "schema.registry.url"

// target is the cluster of a command.
type target struct {
	config clientconfig.Config
	// bootstrap is empty if nothing names a broker.
	bootstrap string
	// foreignRegistry is set if schema.registry.url was meant for other brokers than these.
	foreignRegistry error
}

func (o Options) target() (t target, _ error) {
	overrides, err := parseOverrides(o.Overrides)
	if err != nil {
		return t, err
	}
	given, found := cutBrokers(overrides)
	if found && strings.TrimSpace(given) == "" {
		// An unset shell variable must not send the command to another cluster.
		return t, errors.New("-X bootstrap.servers is empty; give it a value or leave it out")
	}
	if disagree(o.Bootstrap, given) {
		return t, errors.New("--bootstrap and -X bootstrap.servers name different brokers; leave one out")
	}
	named := cmp.Or(o.Bootstrap, given)
	base, baseName, err := o.base(named != "" || o.CommandConfig != "")
	if err != nil {
		return t, err
	}
	properties := map[string]string{}
	maps.Copy(properties, base.Properties)
	stored, _ := cutBrokers(properties)
	baseBrokers := cmp.Or(base.Bootstrap, stored)
	_, baseNamesRegistry := properties[registryURLKey]
	maps.Copy(properties, overrides)
	if t.config, err = clientconfig.LoadWith(cmp.Or(o.CommandConfig, base.CommandConfig), properties); err != nil {
		return t, err
	}

	// home has the brokers that stand beside the registry's URL, and source is where both are from.
	fileBrokers := t.config.Bootstrap
	home, source := cmp.Or(baseBrokers, DefaultBootstrap), baseName
	switch {
	case o.CommandConfig != "":
		if named == "" && o.Profile != "" && disagree(baseBrokers, fileBrokers) {
			return t, fmt.Errorf("--command-config and %s name different brokers; leave one out, or choose with --bootstrap", baseName)
		}
		named = cmp.Or(named, fileBrokers)
		if !baseNamesRegistry {
			home, source = fileBrokers, "--command-config"
		}
	case baseName == variablesName:
		home = cmp.Or(fileBrokers, home)
	default:
		home = cmp.Or(baseBrokers, fileBrokers, DefaultBootstrap)
	}
	t.bootstrap = cmp.Or(named, baseBrokers, fileBrokers)
	_, isGiven := overrides[registryURLKey]
	if !isGiven && t.config.RegistryProperties()[registryURLKey] != "" && disagree(home, t.bootstrap) {
		t.foreignRegistry = fmt.Errorf("%s names a schema registry for other brokers than %s; "+
			"use that cluster's client file or profile, or -X schema.registry.url=URL", source, t.bootstrap)
	}
	return t, nil
}

const variablesName = "KAAS_COMMAND_CONFIG"

// base returns what the flags are laid over, and its name for messages. A profile that no flag names
// applies only if nothing else names a cluster, or its login could go to another one.
func (o Options) base(flagsNameCluster bool) (_ *profile, name string, _ error) {
	variables := &profile{Bootstrap: o.Variables.Bootstrap, CommandConfig: o.Variables.CommandConfig}
	name = o.Profile
	if !flagsNameCluster {
		name = cmp.Or(name, o.Variables.Profile)
	}
	if name == "" && (flagsNameCluster || variables.Bootstrap != "" || variables.CommandConfig != "") {
		return variables, variablesName, nil
	}
	all, err := readProfiles()
	if err != nil {
		return nil, "", err
	}
	if name = cmp.Or(name, all.Current); name == "" {
		return variables, variablesName, nil
	}
	found, err := all.find(name)
	return found, "the profile " + name, err
}

// cutBrokers removes the brokers from client properties, in Java's and in librdkafka's spelling.
func cutBrokers(properties map[string]string) (brokers string, found bool) {
	for _, key := range []string{"metadata.broker.list", "bootstrap.servers"} {
		if value, ok := properties[key]; ok {
			brokers, found = value, true
			delete(properties, key)
		}
	}
	return brokers, found
}

// disagree reports whether two lists of brokers, of which none is empty, have no broker in common.
func disagree(list, other string) bool {
	for _, a := range splitBrokers(list) {
		for _, b := range splitBrokers(other) {
			if a.port == b.port && hasHost([]string{a.host}, b.host) {
				return false
			}
		}
	}
	return list != "" && other != ""
}

type hostPort struct{ host, port string }

func splitBrokers(list string) (brokers []hostPort) {
	for address := range strings.FieldsSeq(strings.ReplaceAll(list, ",", " ")) {
		if _, rest, hasScheme := strings.Cut(address, "://"); hasScheme {
			address = rest
		}
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			host, port = address, "9092" // as franz-go completes it
		}
		brokers = append(brokers, hostPort{host, port})
	}
	return brokers
}

// namingCluster completes the outcome of a command that has Options.NamesCluster.
func (s *Session) namingCluster(address string, err error) error {
	switch {
	case !s.NamesCluster:
	case err != nil:
		return fmt.Errorf("on %s: %w", address, err)
	default:
		s.notice("this was on %s", address)
	}
	return err
}
