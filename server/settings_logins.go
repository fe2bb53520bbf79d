package server

import (
	"slices"
	"strconv"
	"strings"

	"kaas/meta/config"
	"kaas/meta/settingsfile"
)

// hiddenUsers is recorded in place of http.auth.users. The key refuses it, in case it is pasted.
const hiddenUsers = "(your users and passwords)"

// recordedLogins has the keys whose absence can turn a login off. A change is weaker only if it
// leaves a listener without a login, so one kind of login can replace another.
func recordedLogins(b *config.Broker) []recordedSetting {
	open := slices.DeleteFunc(slices.Clone(b.Listeners), func(l config.Listener) bool {
		return requiresLogin(b, l)
	})
	listeners := b.StaticValue(settingsfile.ListenersKey)
	hasLogins := len(open) < len(b.Listeners)
	hasOpenTLS := slices.ContainsFunc(open, func(l config.Listener) bool { return l.Encrypts() })
	httpSettings := httpTLSSettings{b.ForListener(config.HTTPListener)}
	httpNeedsCertificate := b.HTTPTLSEnable && httpSettings.requiresCertificate()
	rows := []recordedSetting{
		{settingsfile.ListenersKey, valueIf(hasLogins, listeners), func(before, _ string) bool {
			return before != "" && before != listeners && len(open) > 0
		}},
		{"listener.security.protocol.map", protocolMap(b), func(before, _ string) bool {
			return slices.ContainsFunc(open, func(l config.Listener) bool { return losesProtocol(l, before) })
		}},
		clientAuthSetting(b, clientAuthKey, hasOpenTLS),
		{"http.auth.users", valueIf(len(b.HTTPUsers()) > 0, hiddenUsers), becomesEmpty},
		{"http.tls.enable", valueIf(httpNeedsCertificate, "true"), becomesEmpty},
		{"http.console.trust.loopback", strconv.FormatBool(b.HTTPConsoleTrustLoopback), changesFrom("false")},
	}
	ownKey := func(listener string) string {
		return "listener.name." + strings.ToLower(listener) + "." + clientAuthKey
	}
	for _, l := range b.Listeners {
		if l.Encrypts() {
			rows = append(rows, clientAuthSetting(b, ownKey(l.Name), !requiresLogin(b, l)))
		}
	}
	if b.HTTPTLSEnable {
		rows = append(rows, clientAuthSetting(b, ownKey(config.HTTPListener), !httpNeedsCertificate))
	}
	return rows
}

func valueIf(condition bool, value string) string {
	if condition {
		return value
	}
	return ""
}

func clientAuthSetting(b *config.Broker, key string, isOpen bool) recordedSetting {
	return recordedSetting{key, strings.ToLower(b.StaticValue(key)), func(before, _ string) bool {
		return before == "required" && isOpen
	}}
}

func protocolMap(b *config.Broker) string {
	var entries []string
	for _, l := range b.Listeners {
		entries = append(entries, l.Name+":"+l.Protocol)
	}
	return strings.Join(entries, ",")
}

// losesProtocol says whether a recorded map gave l another protocol that can have logins.
func losesProtocol(l config.Listener, recordedMap string) bool {
	for entry := range strings.SplitSeq(recordedMap, ",") {
		if protocol, found := strings.CutPrefix(entry, l.Name+":"); found {
			return protocol != l.Protocol && protocol != "PLAINTEXT"
		}
	}
	return false
}
