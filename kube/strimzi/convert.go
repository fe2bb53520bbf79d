package strimzi

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"kaas/kube/filestore"
	"kaas/meta"
)

// Options are the choices of a conversion.
type Options struct {
	// Cluster selects the resources of one Strimzi cluster. Empty selects all.
	Cluster string
	// ClusterLabel turns the label strimzi.io/cluster into kaas.io/cluster. Otherwise it is dropped.
	ClusterLabel bool
	// Namespace replaces the namespace of every resource. Empty keeps it.
	Namespace string
	// Strict makes a warning fail the conversion.
	Strict bool
}

// Result is the outcome of a conversion.
type Result struct {
	// Manifests is a stream of YAML documents. It is empty if the conversion failed.
	Manifests string
	Resources int
	Findings  []Finding
}

// Count returns the number of findings of a level.
func (r Result) Count(level Level) (n int) {
	for _, f := range r.Findings {
		if f.Level == level {
			n++
		}
	}
	return n
}

const kindKafka meta.Kind = "Kafka"

type conversion struct {
	Options
	resources []*resource
	findings  []Finding
}

// resource is one object of the input.
type resource struct {
	conversion *conversion
	filestore.Document
	where string
	// object is what goes into the output; nil if nothing does.
	object meta.Object
	// namespace and cluster are those in Strimzi.
	namespace, cluster string
}

// Convert reads files, directories and, for "-", stdin. It converts all of the input or none of
// it: with an error the result has findings only.
func Convert(paths []string, stdin io.Reader, options Options) (Result, error) {
	if options.Namespace != "" && (!meta.IsResourceName(options.Namespace) || len(options.Namespace) > 63 || strings.Contains(options.Namespace, ".")) {
		return Result{}, fmt.Errorf("--namespace %.100q is not the name of a namespace", options.Namespace)
	}
	c := &conversion{Options: options}
	for _, path := range paths {
		if err := c.readPath(path, stdin); err != nil {
			return Result{Findings: c.findings}, err
		}
	}
	for _, r := range c.resources {
		if r.Kind != meta.KindSecret || r.APIVersion != meta.SecretAPIVersion {
			r.convert()
		}
	}
	c.convertSecrets()
	output := slices.DeleteFunc(slices.Clone(c.resources), func(r *resource) bool { return r.object == nil })
	checkConflicts(output)
	c.checkBrokerSettings(output)

	result := Result{Findings: c.findings}
	switch {
	case result.Count(Error) > 0:
		return result, errors.New("nothing was written; correct the errors above")
	case len(output) == 0:
		return result, errors.New("the input has no KafkaTopic, KafkaUser or broker configuration of Strimzi to convert")
	case options.Strict && result.Count(Warning) > 0:
		return result, errors.New("nothing was written, because of --strict and the warnings above")
	}
	var err error
	result.Manifests, err = encode(output)
	result.Resources = len(output)
	return result, err
}

// encode puts defaults before topics and passwords before users, because kubectl applies in order.
func encode(output []*resource) (string, error) {
	order := []meta.Kind{meta.KindBrokerConfig, meta.KindSecret, meta.KindTopic, meta.KindUser}
	slices.SortStableFunc(output, func(a, b *resource) int {
		return slices.Index(order, a.object.ResourceKind()) - slices.Index(order, b.object.ResourceKind())
	})
	var stream strings.Builder
	for _, r := range output {
		text, err := filestore.EncodeDocument(r.object)
		if err != nil {
			return "", fmt.Errorf("%s: %w", r.where, err)
		}
		stream.WriteString("---\n" + text)
	}
	return stream.String(), nil
}

func (r *resource) convert() {
	group, _, _ := strings.Cut(r.APIVersion, "/")
	isKafka := group == meta.StrimziGroup && strings.EqualFold(string(r.Kind), string(kindKafka))
	r.cluster = at[string](r.Tree, "metadata", "labels", strimziClusterLabel)
	if isKafka {
		r.cluster = at[string](r.Tree, "metadata", "name")
	}
	if want := r.conversion.Cluster; want != "" && r.cluster != "" && r.cluster != want {
		r.reportf(Note, "", "left out: it belongs to the cluster %s", r.cluster)
		return
	}
	if at[string](r.Tree, "metadata", "deletionTimestamp") != "" {
		r.reportf(Warning, "metadata.deletionTimestamp", "left out: the resource is being deleted")
		return
	}
	if isKafka {
		r.convertKafka()
		return
	}
	object, leftOut, err := r.Decode()
	switch {
	case err != nil:
		r.reportf(Error, "", "%v", err)
	case object == nil && r.Kind == "KafkaNodePool":
		r.reportf(Note, "", "left out: set the broker's storage and resources in the Helm values")
	case object == nil && strings.HasSuffix(group, "strimzi.io"):
		r.reportf(Warning, "", "left out: kaas has no such kind")
	case object == nil:
		r.reportf(Note, "", "left out: it is not a resource of Strimzi")
	case group != meta.StrimziGroup:
		r.reportf(Warning, "", "left out: it is a resource of kaas already; apply it as it is")
	default:
		r.convertObject(object, leftOut)
	}
}

func (r *resource) convertObject(object meta.Object, leftOut []string) {
	r.cluster = object.Meta().Labels[strimziClusterLabel]
	if c := r.conversion; r.cluster == "" && (c.Cluster != "" || c.ClusterLabel) {
		r.reportf(Error, "metadata.labels", "%s is missing, so its cluster is not known; add the label", strimziClusterLabel)
		return
	}
	for _, field := range leftOut {
		r.reportf(Warning, "", "dropped the %s", field)
	}
	r.object = object
	r.convertMetadata()
	switch o := object.(type) {
	case *meta.KafkaTopic:
		r.convertTopic(o)
	case *meta.KafkaUser:
		r.convertUser(o)
	}
	for _, condition := range at[[]any](r.Tree, "status", "conditions") {
		kind, status := at[string](condition, "type"), at[string](condition, "status")
		if r.object != nil && (kind == "Ready" && status == "False" || kind == "NotReady" && status == "True") {
			r.reportf(Warning, "status.conditions", "Strimzi had not applied this spec (%s), and kaas will; compare it with what is in effect in Kafka",
				cmp.Or(at[string](condition, "message"), at[string](condition, "reason"), "not ready"))
		}
	}
}

// checkConflicts refuses output in which one resource would replace or shadow another. Both
// systems prefer the older resource, but ages do not survive the conversion.
func checkConflicts(output []*resource) {
	type key struct {
		kind                     meta.Kind
		namespace, cluster, name string
	}
	byName, byKafkaName, byCluster := map[key]*resource{}, map[key]*resource{}, map[key]*resource{}
	firstWith := func(seen map[key]*resource, k key, r *resource) *resource {
		if seen[k] == nil {
			seen[k] = r
		}
		return seen[k]
	}
	merged := map[string]bool{}
	for _, r := range output {
		kind, metadata := r.object.ResourceKind(), r.object.Meta()
		cluster := metadata.Labels[meta.ClusterLabel]
		if r.cluster != "" {
			first := firstWith(byCluster, key{namespace: metadata.Namespace, cluster: cluster}, r)
			if first.origin() != r.origin() && !merged[r.origin()] {
				merged[r.origin()] = true
				r.reportf(Error, "", "the Strimzi clusters %s and %s would become one; select one with --cluster, keep them apart with --cluster-label, or convert them separately", first.origin(), r.origin())
			}
		}
		if first := firstWith(byName, key{kind, metadata.Namespace, "", metadata.Name}, r); first != r {
			r.reportf(Error, "metadata.name", "%s has the same name; remove or rename one", first.where)
			continue
		}
		name := r.object.KafkaName()
		if kind == meta.KindTopic {
			name = strings.ReplaceAll(name, ".", "_") // see meta.TopicNamesCollide
		}
		if first := firstWith(byKafkaName, key{kind, metadata.Namespace, cluster, name}, r); first != r {
			r.reportf(Error, "", "its Kafka name %s conflicts with that of %s; remove one", r.object.KafkaName(), first.where)
		}
	}
}

// origin names the Strimzi cluster of a resource.
func (r *resource) origin() string { return strings.TrimPrefix(r.namespace+"/"+r.cluster, "/") }

// checkBrokerSettings reports what the resources need from settings that are not among them.
func (c *conversion) checkBrokerSettings(output []*resource) {
	described := map[string]bool{}
	for _, r := range c.resources {
		if r.Kind == kindKafka && r.cluster != "" {
			described[r.cluster], described[""] = true, true
		}
	}
	var withDefaults, withACLs int
	var namespaces []string
	for _, r := range output {
		if namespace := r.object.Meta().Namespace; namespace != "" && !slices.Contains(namespaces, namespace) {
			namespaces = append(namespaces, namespace)
		}
		switch o := r.object.(type) {
		case *meta.KafkaTopic:
			if !described[r.cluster] && usesDefaultRetention(o) {
				withDefaults++
			}
		case *meta.KafkaUser:
			if !described[r.cluster] && o.Spec.Authorization != "" {
				withACLs++
			}
		}
	}
	if withDefaults > 0 {
		c.report(Finding{Level: Warning, Message: fmt.Sprintf("topics without retention.ms (%d) get the default of kaas, which is 7 days; add the Kafka resource to the input to carry over its defaults", withDefaults)})
	}
	if withACLs > 0 {
		c.report(Finding{Level: Note, Message: "ACLs are enforced only by a broker with " + authorizerSetting})
	}
	if len(namespaces) > 1 {
		c.report(Finding{Level: Warning, Message: "the resources are in several namespaces (" + strings.Join(namespaces, ", ") +
			"); a cluster takes those of its own and of kubernetes.watch.namespaces, and a standalone broker takes all"})
	}
}
