package admin

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/admin/resourceapi"
	"kaas/auth"
	"kaas/codec"
	"kaas/internal/limits"
	"kaas/kube/rules"
	"kaas/meta"
)

// listResources serves extension.ListResources.
func (a *Admin) listResources(r *codec.Request, question []byte) (any, *failure) {
	var list resourceapi.List
	if refusal := decodeResourceCall(question, &list); refusal != nil {
		return nil, refusal
	}
	if refusal := checkKind(list.Kind); refusal != nil {
		return nil, refusal
	}
	page := resourceapi.Page{Objects: []json.RawMessage{}}
	if list.Kind == meta.KindSecret && a.Backend.InKubernetes() { // brokers may not read them
		return page, nil
	}
	ctx, cancel := a.writer.StoreContext(r, 0)
	defer cancel()
	objects, err := a.writer.List(ctx, list.Kind)
	if err != nil && !errors.Is(err, meta.ErrNotInstalled) {
		return nil, a.asFailure(err)
	}
	slices.Sort(list.Names)
	pageBytes, last := 0, ""
	for _, object := range objects {
		name := object.Meta().Name
		_, named := slices.BinarySearch(list.Names, name)
		if name <= list.After || len(list.Names) > 0 && !named || !a.maySee(r, object) {
			continue
		}
		text, err := json.Marshal(a.shownTo(r, object))
		if err != nil {
			return nil, a.asFailure(fmt.Errorf("%s %s: %w", list.Kind, name, err))
		}
		if pageBytes += len(text); pageBytes > limits.ResourcePageBytes && last != "" {
			page.Next = last
			break
		}
		page.Objects, last = append(page.Objects, text), name
	}
	return page, nil
}

// decodeResourceCall counts the entries of the call's lists first, because each takes far more
// memory than its text.
func decodeResourceCall(question []byte, into any) *failure {
	if len(question) > limits.ResourceCallBytes {
		return fail(kerr.InvalidRequest, "the call has %d bytes, and the limit is %d", len(question), limits.ResourceCallBytes)
	}
	const listDepth = 2
	for decoder := jsontext.NewDecoder(bytes.NewReader(question)); ; {
		if _, err := decoder.ReadToken(); err != nil {
			return fail(kerr.InvalidRequest, "cannot read the JSON: %.300s", err)
		}
		if decoder.StackDepth() == 0 {
			return decodeStrictly(question, into)
		}
		if decoder.StackDepth() < listDepth {
			continue
		}
		if _, entries := decoder.StackIndex(listDepth); entries > limits.ResourcesPerCall {
			return fail(kerr.InvalidRequest, "the call names more than %d resources", limits.ResourcesPerCall)
		}
	}
}

func checkKind(kind meta.Kind) *failure {
	if meta.NewObject(kind) == nil {
		return fail(kerr.InvalidRequest, "unknown kind %.100q; the kinds are %v", kind, append(meta.AllKinds(), meta.KindSecret))
	}
	return nil
}

// shownTo returns the copy of a resource that a caller gets.
func (a *Admin) shownTo(r *codec.Request, object meta.Object) meta.Object {
	shown := withoutSecrets(object)
	shown.Meta().ResourceVersion = manifestVersion(object)
	user, ok := shown.(*meta.KafkaUser)
	if ok && !a.visible(r, auth.OperationDescribeConfigs, auth.ResourceCluster, auth.ClusterName) {
		user.Spec.Quotas = nil
		delete(user.Metadata.Annotations, meta.QuotaOverrideAnnotation)
	}
	return shown
}

// manifestVersion stands in for the resourceVersion, which also changes with each status.
func manifestVersion(object meta.Object) string {
	m := object.Meta()
	if object.ResourceKind() == meta.KindSecret { // it has neither a generation nor a status
		return m.ResourceVersion
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %d %q %q", m.UID, m.Generation, m.Labels, m.Annotations))
	return fmt.Sprintf("%x", sum[:12])
}

// withoutSecrets also removes the passwords that a spec has by mistake.
func withoutSecrets(object meta.Object) meta.Object {
	object = object.Clone()
	delete(object.Meta().Annotations, rules.LastAppliedAnnotation)
	switch o := object.(type) {
	case *meta.Secret:
		o.Data, o.StringData = nil, nil
	case *meta.KafkaUser:
		keepKnown(o.Spec.Authentication, meta.ManifestFields(meta.KindUser)["spec"]["authentication"])
		delete(o.Spec.Authentication, rules.ScramField)
		delete(o.Metadata.Annotations, auth.RequestAnnotation)
		o.Status.PasswordCheck = nil
	case *meta.KafkaBrokerConfig:
		maps.DeleteFunc(o.Spec.Config, func(key string, _ any) bool { return rules.IsSensitive(key) })
		maps.DeleteFunc(o.Status.Config, func(key, _ string) bool { return rules.IsSensitive(key) })
	}
	return object
}

// keepKnown removes the unknown fields, and those that should be a mapping and are none.
func keepKnown(tree map[string]any, fields meta.FieldSet) {
	for key, value := range tree {
		inner, known := fields[key]
		mapping, isMapping := value.(map[string]any)
		if !known || isMapping != (inner != nil) {
			delete(tree, key)
		}
		keepKnown(mapping, inner)
	}
}
