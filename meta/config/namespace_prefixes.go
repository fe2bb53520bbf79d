package config

import (
	"slices"
	"strings"
	"unicode"
)

// NamespacePlaceholder in an entry of kubernetes.namespace.prefixes stands for the namespace.
const NamespacePlaceholder = "{namespace}"

// PrefixesOf returns the prefixes of the entries that name this namespace, or "*", as they are written.
func (b *Broker) PrefixesOf(namespace string) (prefixes []string) {
	for _, entry := range b.KubernetesNamespacePrefixes {
		if prefix, found := strings.CutPrefix(entry, namespace+":"); found {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

// TrustsNamespace reports whether a watched namespace has the prefix "*". The entry *:* leaves out
// the namespaces that have entries of their own, which would otherwise confine nobody.
func (b *Broker) TrustsNamespace(namespace string) bool {
	prefixes := b.PrefixesOf(namespace)
	if len(prefixes) == 0 {
		prefixes = b.PrefixesOf("*")
	}
	return slices.Contains(prefixes, "*")
}

// validPrefixes refuses "team-a:pay*", a misspelt placeholder and a wrong separator, which
// would match nothing.
func validPrefixes(parsed any) bool {
	return !slices.ContainsFunc(parsed.([]string), func(entry string) bool {
		namespace, prefix, _ := strings.Cut(entry, ":")
		if namespace != "*" && !isDNSLabel(namespace) || prefix == "" {
			return true
		}
		text := strings.Replace(prefix, NamespacePlaceholder, "", 1)
		return prefix != "*" && (strings.ContainsAny(text, "*{};") || strings.ContainsFunc(text, unicode.IsSpace))
	})
}
