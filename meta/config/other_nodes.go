package config

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// This file recognizes the configuration of one node of a larger Kafka cluster. kaas would run
// each such node as a cluster of its own, and clients would scatter their records over them.

const (
	rolesKey           = "process.roles"
	votersKey          = "controller.quorum.voters"
	quorumBootstrapKey = "controller.quorum.bootstrap.servers"
	zooKeeperKey       = "zookeeper.connect"
	offsetsReplicasKey = "offsets.topic.replication.factor"
	adviceBrokers      = "For several brokers, use the Helm chart, in which they share a volume (docs/brokers.md)"
)

// checkOtherNodes refuses a configuration that names other nodes. The error shows no values, since
// they may come from a config provider.
func (b *Broker) checkOtherNodes(in *input) error {
	roles := listOfSetting(in.values[rolesKey])
	hasRole := func(role string) bool { return slices.Contains(roles, role) }
	if hasRole("controller") && !hasRole("broker") {
		return fmt.Errorf("configuration %s makes this node a KRaft controller only, and kaas needs none: remove this node and run one broker. %s",
			in.describe(rolesKey), adviceBrokers)
	}
	setting, evidence := b.otherNodes(in, hasRole("broker") && !hasRole("controller"))
	if setting == "" {
		return nil
	}
	return fmt.Errorf("configuration %s %s. kaas does not form a cluster that way: each node would be a cluster of its own, and records would scatter over them. "+
		"Run one node, remove this setting from it, and give clients only its address. %s", setting, evidence, adviceBrokers)
}

// otherNodes returns the setting that shows other nodes, and how it does; "" if there is none.
func (b *Broker) otherNodes(in *input, brokerOnly bool) (setting, evidence string) {
	if evidence := b.otherVoters(in.values[votersKey], brokerOnly); evidence != "" {
		return in.describe(votersKey), evidence
	}
	voters, name := lookup(in.env, "KAFKA_INITIAL_CONTROLLERS")
	if evidence := b.otherVoters(voters, brokerOnly); evidence != "" {
		return name, evidence
	}
	if servers := listOfSetting(in.values[quorumBootstrapKey]); len(servers) > 0 && (brokerOnly || b.namesOtherController(servers)) {
		return in.describe(quorumBootstrapKey), "names other voters than this node"
	}
	// With ZooKeeper, no key names the other brokers. One Kafka cannot work with more replicas than one.
	servers := listOfSetting(in.values[zooKeeperKey])
	for _, key := range []string{offsetsReplicasKey, "default.replication.factor"} {
		if n, err := strconv.Atoi(b.set[key]); len(servers) > 0 && err == nil && n > 1 {
			return in.describe(zooKeeperKey), "belongs to a cluster of several brokers, as " + in.describe(key) + " shows"
		}
	}
	if len(servers) > 1 && !b.IsSet(offsetsReplicasKey) {
		return in.describe(zooKeeperKey), "names a ZooKeeper ensemble, which other brokers usually share"
	}
	return "", ""
}

// otherVoters judges a list of id@address. It returns "" if the list names this node at most.
func (b *Broker) otherVoters(list string, brokerOnly bool) string {
	voters := listOfSetting(list)
	if len(voters) > 1 {
		return fmt.Sprintf("names %d voters", len(voters))
	}
	for _, voter := range voters {
		text, _, ok := strings.Cut(voter, "@")
		id, err := strconv.ParseInt(text, 10, 32)
		// Without a node.id, the only voter of a combined node can be nobody else.
		idIsKnown := b.IsSet("node.id") || brokerOnly
		if ok && err == nil && idIsKnown && int32(id) != b.NodeID {
			return fmt.Sprintf("names the voter %d, and this node has the id %d", id, b.NodeID)
		}
	}
	return ""
}

func (b *Broker) isController(e endpoint) bool { return slices.Contains(b.controllerNames(), e.name) }

// ownEndpoints returns the well-formed entries of a listener key. fillListeners reports the others.
func (b *Broker) ownEndpoints(key string) (endpoints []endpoint) {
	for _, text := range splitList(b.set[key]) {
		if e, ok := parseEndpoint(text); ok {
			endpoints = append(endpoints, e)
		}
	}
	return endpoints
}

// namesOtherController judges addresses that have no ids. A node has many names, so an unknown host
// that stands alone is taken for this node, unless its controller advertises another name.
func (b *Broker) namesOtherController(servers []string) bool {
	advertised := b.ownEndpoints(advertisedKey)
	own := slices.Concat(b.ownEndpoints(listenersKey), advertised)
	hasName := slices.ContainsFunc(advertised, func(e endpoint) bool { return b.isController(e) && isRemoteName(e.host) })
	ports := map[string]bool{}
	for _, e := range own {
		if b.isController(e) {
			ports[strconv.Itoa(int(e.port))] = true
		}
	}
	for _, server := range servers {
		host, port, err := net.SplitHostPort(server)
		if err != nil {
			continue
		}
		if len(ports) == 0 {
			ports[port] = true // a node has one controller port, even if no listener names it
		}
		ownHost := isLocalHost(host) || slices.ContainsFunc(own, func(e endpoint) bool { return sameHost(e.host, host) })
		otherPort := !ports["0"] && !ports[port]
		if otherPort || !ownHost && (len(servers) > 1 || hasName && isRemoteName(host)) {
			return true
		}
	}
	return false
}

func isLocalHost(host string) bool {
	return isWildcard(host) || strings.EqualFold(host, "localhost") || host == "127.0.0.1" || host == "::1"
}

func isRemoteName(host string) bool { return !isLocalHost(host) && net.ParseIP(host) == nil }

// sameHost takes a short name and its qualified form for the same.
func sameHost(a, b string) bool {
	a, b = strings.ToLower(a)+".", strings.ToLower(b)+"."
	return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
}

// listOfSetting returns the distinct entries of a list as a compose file may hold it.
func listOfSetting(value string) []string {
	entries := strings.FieldsFunc(strings.ToLower(value), func(c rune) bool { return strings.ContainsRune(", \t\r\n\"'", c) })
	slices.Sort(entries)
	return slices.Compact(entries)
}

// zooKeeperWarnings is for the clusters that checkOtherNodes cannot recognize.
func (in *input) zooKeeperWarnings() []Warning {
	if !in.has(zooKeeperKey) {
		return nil
	}
	return []Warning{{[]string{zooKeeperKey}, "kaas does not find other brokers through ZooKeeper: if several brokers share " + in.describe(zooKeeperKey) +
		", each is a cluster of its own, and records scatter over them. Run only one, and remove the key"}}
}
