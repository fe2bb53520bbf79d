package config

import (
	"slices"
	"strings"

	"kaas/internal/boundedregex"
)

// The topic key of mirroring, and its values.
const (
	MirrorStateKey  = "mirror.state"
	MirrorFollowing = "following"
	MirrorPromoted  = "promoted"
)

// MirrorPlannedKey is the topic key that tells a planned promotion from a forced one.
const MirrorPlannedKey = "mirror.promotion.planned"

const mirrorSourceKey = "mirror.source.config"

var mirrorKeys = []Key{
	{Name: mirrorSourceKey, Type: String, Default: "", OwnKey: true,
		Doc: "Client properties file with bootstrap.servers and the login of a Kafka or kaas cluster " +
			"whose topics and group offsets are mirrored. Empty disables mirroring. See docs/mirroring.md."},
	{Name: "mirror.topics", Type: String, Default: ".*", OwnKey: true, check: wholeNamePattern,
		Doc: "Regular expression for the source's topics that are mirrored. It must match the whole " +
			"name. The brokers' internal topics never match."},
	{Name: "mirror.topics.exclude", Type: String, Default: "", OwnKey: true, check: wholeNamePatterns,
		Doc: "Comma-separated regular expressions for the topics that are left out although they match " +
			"mirror.topics. One must match the whole name. Empty leaves out none."},
	{Name: "mirror.allow.earlier.schemas", Type: Boolean, Default: "false", OwnKey: true,
		Doc: "Whether mirroring may begin although this cluster has schemas that are not the source's. " +
			"Set it only if the source's records have no schema ids, or if each id means the same in both."},
	{Name: "mirror.groups", Type: String, Default: ".*", OwnKey: true, check: wholeNamePattern,
		Doc: "Regular expression for the source's groups whose committed offsets are copied. It must " +
			"match the whole name. Empty copies none."},
	{Name: "mirror.groups.exclude", Type: String, Default: "", OwnKey: true, check: wholeNamePatterns,
		Doc: "Comma-separated regular expressions for the groups that are left out although they match " +
			"mirror.groups. One must match the whole name. Empty leaves out none."},
	{Name: "mirror.max.bytes.per.second", Type: Long, Default: "0", OwnKey: true, check: atLeast(0),
		Doc: "Rate at which each broker may read records from the source. 0 means no limit."},
	{Name: "mirror.sync.interval.ms", Type: Long, Default: "5000", OwnKey: true, check: between(100, 600_000),
		Doc: "Time between two copies of the source's topic list, configuration and group offsets, " +
			"in milliseconds. Records are copied continuously."},
}

var wholeNamePattern = check{
	ok: func(parsed any) bool {
		_, err := boundedregex.Compile(parsed.(string))
		return err == nil
	},
	allowed: "a regular expression in RE2 syntax, such as .* or orders|payments",
}

var wholeNamePatterns = check{
	ok: func(parsed any) bool {
		_, err := boundedregex.CompileList(parsed.(string))
		return err == nil
	},
	allowed: "a regular expression in RE2 syntax or a list of them, such as test-.*,scratch",
}

// lossOfUnknownMirrorKey judges keys such as mirror.topic and mirror.topics.blacklist, in a broker
// that mirrors.
func (b *Broker) lossOfUnknownMirrorKey(name string) (loss, advice string) {
	begins := func(prefix string) bool { return strings.HasPrefix(normalKey(name), prefix) }
	prefixes := []string{"mirror.topic", "mirror.group", "mirror.max", "mirror.source"}
	if b.MirrorSourceConfig == "" || !slices.ContainsFunc(prefixes, begins) {
		return "", ""
	}
	return "more would be mirrored than it asks for, or faster",
		"the key is unknown; use mirror.topics, mirror.topics.exclude, mirror.groups, " +
			"mirror.groups.exclude and mirror.max.bytes.per.second, and " +
			"put the source's address and login into the file that " + mirrorSourceKey + " names"
}
