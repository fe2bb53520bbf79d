package config

import (
	"slices"
	"strings"
)

// launcherVariables are KAFKA_ variables of Kafka's container image and start
// scripts that steer the JVM or the scripts and are no configuration keys.
var launcherVariables = map[string]bool{
	"KAFKA_VERSION":                true,
	"KAFKA_HEAP_OPTS":              true,
	"KAFKA_OPTS":                   true,
	"KAFKA_LOG4J_OPTS":             true,
	"KAFKA_LOG4J_ROOT_LOGLEVEL":    true,
	"KAFKA_LOG4J_LOGGERS":          true,
	"KAFKA_LOG4J_CMD_OPTS":         true,
	"KAFKA_TOOLS_LOG4J_LOGLEVEL":   true,
	"KAFKA_JMX_OPTS":               true,
	"KAFKA_JMX_PORT":               true,
	"KAFKA_JMX_HOSTNAME":           true,
	"KAFKA_JVM_PERFORMANCE_OPTS":   true,
	"KAFKA_GC_LOG_OPTS":            true,
	"KAFKA_DEBUG":                  true,
	"KAFKA_HOME":                   true,
	"KAFKA_DIR":                    true,
	"KAFKA_MODE":                   true,
	"KAFKA_JDK_COMPATIBILITY_OPTS": true,
}

// imageVariables matches the other KAFKA_ variables of the common images that are not keys.
// Those that have an effect are read by name, see images.go.
var imageVariables = lazyRegexp(`^KAFKA_(` + strings.Join([]string{
	`(CFG_)?CREATE_TOPICS(_SEPARATOR)?`,
	`(CFG_)?(KRAFT_)?CLUSTER_ID`,
	`(CLIENT_USERS|CLIENT_PASSWORDS|BROKER_USER|BROKER_PASSWORD)(_FILE)?`,
	`(INTER_BROKER|CONTROLLER|ZOOKEEPER)_(USER|PASSWORD)(_FILE)?`,
	`ENABLE_KRAFT|SKIP_KRAFT_STORAGE_INIT|KRAFT_BOOTSTRAP_SCRAM_USERS|INITIAL_CONTROLLERS|CLIENT_LISTENER(_NAME)?`,
	`(BASE|VOLUME|CONF|MOUNTED_CONF|CERTS|INITSCRIPTS)_DIR|CONF_FILE|DAEMON_(USER|GROUP)`,
	`(LOG4J2?|JMX|ENV)_.*`,
}, "|") + `)$`)

// serviceLink matches what Kubernetes puts into the environment of every pod for a Service whose
// name begins with kafka. KAFKA_PORT is such a link only if its value is a URL.
var serviceLink = lazyRegexp(`^KAFKA(_\w+)?_(SERVICE_(HOST|PORT(_\w*)?)=|PORT_\d+_(TCP|UDP|SCTP)(_\w*)?=|PORT=(tcp|udp|sctp)://)`)

// variableAliases are variables of Bitnami's image whose names do not follow from their keys.
var variableAliases = map[string]string{
	"KAFKA_LOGS_DIRS":         "log.dirs",
	"KAFKA_SEGMENT_BYTES":     "log.segment.bytes",
	"KAFKA_MAX_MESSAGE_BYTES": "message.max.bytes",
}

// bitnamiPrefix stands before keys in Bitnami's image; the other images have KAFKA_ alone.
const bitnamiPrefix = "KAFKA_CFG_"

// variable is an environment variable that sets a key.
type variable struct{ name, key, value string }

// keyVariables returns the variables that set keys, those that win last: KAFKA_X wins over
// KAFKA_CFG_X, as in Bitnami's image. A name becomes a key as in Kafka's image: without the
// prefix, lower case, ___ is -, __ is _, _ is a dot.
func keyVariables(env []string) []variable {
	var bitnami, aliases, plain []variable
	for _, entry := range env {
		name, value, _ := strings.Cut(entry, "=")
		rest, ok := strings.CutPrefix(name, "KAFKA_")
		if !ok || rest == "" || launcherVariables[name] || imageVariables().MatchString(name) || serviceLink().MatchString(entry) {
			continue
		}
		value = strings.TrimSpace(value)
		if key, ok := variableAliases[name]; ok {
			aliases = append(aliases, variable{name, key, value})
		} else if key, ok := strings.CutPrefix(name, bitnamiPrefix); ok {
			bitnami = append(bitnami, variable{name, keyOfVariable(key), value})
		} else {
			plain = append(plain, variable{name, keyOfVariable(rest), value})
		}
	}
	return slices.Concat(bitnami, aliases, plain)
}

// fromEnvironment returns the keys that variables set.
func fromEnvironment(env []string) map[string]string {
	raw := make(map[string]string)
	for _, v := range keyVariables(env) {
		raw[v.key] = v.value
	}
	return raw
}

var underscores = strings.NewReplacer("___", "-", "__", "_", "_", ".")

func keyOfVariable(name string) string { return underscores.Replace(strings.ToLower(name)) }

// lookup returns the trimmed value of the first of these variables that is not empty, and its name.
func lookup(env []string, names ...string) (value, name string) {
	for _, name := range names {
		if value, _ := lookupRaw(env, name); strings.TrimSpace(value) != "" {
			return strings.TrimSpace(value), name
		}
	}
	return "", ""
}

func lookupRaw(env []string, name string) (string, bool) {
	for _, entry := range env {
		if n, value, _ := strings.Cut(entry, "="); n == name {
			return value, true
		}
	}
	return "", false
}
