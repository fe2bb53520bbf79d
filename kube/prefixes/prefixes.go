// Package prefixes has the rule of kubernetes.namespace.prefixes: a resource of a watched namespace
// may name only what lies below that namespace's prefixes.
//
// The rule reads nothing but the configuration and one resource. It trusts no status, so the operator
// and each broker come to the same result without waiting for each other. apistore applies it to
// all that comes from the API server, and cache to what it has saved under earlier prefixes.
package prefixes

import (
	"fmt"
	"slices"
	"strings"

	"kaas/meta/config"
)

const (
	key = "kubernetes.namespace.prefixes"
	// every stands for all namespaces.
	every = "*"
	// namespaceLetters are those that the name of a namespace can have.
	namespaceLetters = "abcdefghijklmnopqrstuvwxyz0123456789-"
)

// Rule is immutable. The nil Rule confines nobody.
type Rule struct {
	config *config.Broker
	// templates are the prefixes of the entries for every namespace that have a placeholder.
	templates []string
	// grants are all other entries, and the templates of the namespaces that are watched by name.
	grants []grant
}

// grant gives a prefix to a namespace, or to every one.
type grant struct {
	namespace, prefix string
	// derived is set if the prefix comes from a template.
	derived bool
}

// outranks says which of two grants has the names that are below both. A prefix that is written out
// beats a derived one, because the name of a new namespace must not take names from anybody.
func (g grant) outranks(other grant) bool {
	if g.derived != other.derived {
		return other.derived
	}
	return len(g.prefix) > len(other.prefix)
}

// New returns the rule of a cluster that runs in the namespace own, or nil if it confines no
// namespace. It fails if a watched namespace has no prefix.
func New(cfg *config.Broker, own string) (*Rule, error) {
	watched := slices.DeleteFunc(slices.Clone(cfg.KubernetesWatchNamespaces), func(name string) bool { return name == own })
	if err := checkComplete(cfg, watched); err != nil {
		return nil, err
	}
	r := &Rule{config: cfg}
	for _, entry := range cfg.KubernetesNamespacePrefixes {
		switch namespace, prefix, _ := strings.Cut(entry, ":"); {
		case prefix == "*":
		case namespace == every && strings.Contains(prefix, config.NamespacePlaceholder):
			r.templates = append(r.templates, prefix)
		default:
			r.grants = append(r.grants, grant{namespace: namespace, prefix: expand(prefix, namespace)})
		}
	}
	named := slices.ContainsFunc(r.grants, func(g grant) bool { return r.confines(g.namespace) })
	if !named && !slices.ContainsFunc(watched, r.confines) {
		return nil, nil
	}
	if slices.Contains(watched, every) {
		return r, checkDisjoint(r.templates)
	}
	for _, namespace := range watched {
		r.grants = append(r.grants, r.derivedFor(namespace)...)
	}
	return r, nil
}

func expand(prefix, namespace string) string {
	return strings.Replace(prefix, config.NamespacePlaceholder, namespace, 1)
}

func (r *Rule) derivedFor(namespace string) (grants []grant) {
	for _, template := range r.templates {
		grants = append(grants, grant{namespace, expand(template, namespace), true})
	}
	return grants
}

func checkComplete(cfg *config.Broker, watched []string) error {
	if len(cfg.PrefixesOf(every)) > 0 {
		return nil
	}
	var lacking []string
	entries := slices.Clone(cfg.KubernetesNamespacePrefixes)
	for _, namespace := range watched {
		if len(cfg.PrefixesOf(namespace)) > 0 {
			continue
		}
		lacking = append(lacking, namespace)
		if namespace == every {
			entries = append(entries, every+":"+config.NamespacePlaceholder+".")
		} else {
			entries = append(entries, namespace+":"+namespace+".")
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	return fmt.Errorf("a watched namespace needs prefixes for the names of its topics, subjects, users and ACLs, "+
		"and there are none for %s. Write, for example:\n%s=%s\nThe entry %s:* instead trusts it with the whole cluster",
		strings.Join(lacking, ", "), key, strings.Join(entries, ","), lacking[0])
}

// checkDisjoint refuses templates that could give two namespaces the same name. With all namespaces
// watched, nobody knows which others there are.
func checkDisjoint(templates []string) error {
	for _, template := range templates {
		head, tail, _ := strings.Cut(template, config.NamespacePlaceholder)
		if tail == "" || strings.Contains(namespaceLetters, tail[:1]) {
			return fmt.Errorf("with all namespaces watched, the prefix %s would give one namespace the names of another "+
				"whose name begins with its own. Write instead:\n%s=*:%s%s.", template, key, head, config.NamespacePlaceholder)
		}
		for _, other := range templates {
			otherHead, _, _ := strings.Cut(other, config.NamespacePlaceholder)
			rest, longer := strings.CutPrefix(fold(otherHead), fold(head))
			after := strings.TrimLeft(rest, namespaceLetters)
			if longer && after != rest && (after == "" || after[0] == fold(tail)[0]) {
				return fmt.Errorf("with all namespaces watched, the prefix %s could give one namespace the names that %s "+
					"gives to others; remove one of them from %s", template, other, key)
			}
		}
	}
	return nil
}

// fold maps the names of topics that cannot coexist to one.
func fold(name string) string { return strings.ReplaceAll(name, "_", ".") }

// confines is false for a namespace that is not watched, from which nothing comes anyway.
func (r *Rule) confines(namespace string) bool {
	watched := r.config.KubernetesWatchNamespaces
	return (slices.Contains(watched, namespace) || slices.Contains(watched, every)) && !r.config.TrustsNamespace(namespace)
}

// owner is the rule for one confined namespace.
type owner struct {
	*Rule
	namespace string
	own       []grant
}

// ownerOf takes a resource's name in the store. It returns nil if the resource is not confined.
func (r *Rule) ownerOf(resource string) *owner {
	namespace, _, foreign := strings.Cut(resource, "/")
	if r == nil || !foreign || !r.confines(namespace) {
		return nil
	}
	o := &owner{Rule: r, namespace: namespace}
	for _, g := range r.grants {
		if !g.derived && o.has(g) {
			o.own = append(o.own, g)
		}
	}
	o.own = append(o.own, r.derivedFor(namespace)...)
	return o
}

func (o *owner) has(g grant) bool { return g.namespace == o.namespace || g.namespace == every }

// pattern is a name, or all names that begin with it.
type pattern struct {
	name     string
	prefixed bool
	// topic is set if names that differ only in '.' and '_' are in each other's way.
	topic bool
}

// overlaps reports whether the pattern has a name that is below the prefix.
func (p pattern) overlaps(prefix string) bool {
	name := p.name
	if p.topic {
		name, prefix = fold(name), fold(prefix)
	}
	return strings.HasPrefix(name, prefix) || p.prefixed && strings.HasPrefix(prefix, name)
}

// check returns an error unless the namespace owns all names of the pattern. what describes the pattern.
func (o *owner) check(what string, p pattern) error {
	var best *grant
	for i, g := range o.own {
		if strings.HasPrefix(p.name, g.prefix) && (best == nil || g.outranks(*best)) {
			best = &o.own[i]
		}
	}
	if best == nil {
		return o.refuse("%s is outside its prefixes", what)
	}
	for _, g := range o.grants {
		shared := slices.ContainsFunc(o.own, func(own grant) bool { return own.prefix == g.prefix && own.derived == g.derived })
		if !shared && p.overlaps(g.prefix) && !best.outranks(g) {
			return o.refuse("%s reaches into the prefix %q of namespace %s", what, g.prefix, g.namespace)
		}
	}
	return nil
}

func (o *owner) refuse(format string, arguments ...any) error {
	names := make([]string, len(o.own))
	for i, g := range o.own {
		names[i] = fmt.Sprintf("%q", g.prefix)
	}
	return fmt.Errorf("namespace %s may use only names that begin with %s (%s), and %s",
		o.namespace, strings.Join(names, " or "), key, fmt.Sprintf(format, arguments...))
}
