package filestore

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// readManifest reads one YAML or JSON document with kubectl's rules. The object is
// nil for an empty document and for one of another kind. Status that can't be read
// counts as absent: it is the reconciler's, not the user's. The note says what has
// no effect, most likely by mistake.
func readManifest(reader *yamltext.Reader, text string) (parsedDocument, error) {
	document, err := reader.Read(text)
	if err != nil || document.Tree == nil {
		return parsedDocument{}, err
	}
	return outlinedManifest(document)
}

// outlinedManifest is manifestIn with the outline of a large user.
func outlinedManifest(document yamltext.Document) (parsedDocument, error) {
	parsed, err := manifestIn(document)
	if acls := authorizationOf(parsed.object); len(acls) >= foldedFromBytes && parsed.note == "" {
		parsed.acls = outlineOf(document, acls)
	}
	return parsed, err
}

// manifestIn changes the tree of a document, which must not be empty.
func manifestIn(document yamltext.Document) (parsedDocument, error) {
	tree, anchorHolders := document.Tree, document.AnchorHolders()
	apiVersion, kind := yamltext.TypeOf(tree)
	if apiVersion == "" || kind == "" {
		return parsedDocument{}, errors.New("apiVersion and kind are missing")
	}
	if err := checkRendered(document, apiVersion, kind); err != nil {
		return parsedDocument{}, err
	}
	if !isRead(apiVersion, kind) {
		if isMeantForKaas(apiVersion, kind) && !strings.HasSuffix(string(kind), "List") {
			return parsedDocument{}, errors.New(noteForeign(apiVersion, kind)) // a slip, or cut in the middle of being written
		}
		name, _ := yamltext.TreeAt(tree, "metadata")["name"].(string)
		return parsedDocument{key: resourceKey{kind, name}, note: noteForeign(apiVersion, kind)}, refuseList(apiVersion, kind, tree)
	}
	if isStrimzi(apiVersion, kind) {
		dropOperatorStatus(kind, tree)
	}
	note := checkFields(kind, tree, anchorHolders)
	object, err := objectFromTree(kind, tree)
	if err != nil {
		return parsedDocument{}, err
	}
	if note != "" {
		note = keyOf(object).String() + ": " + note
	}
	return parsedDocument{key: keyOf(object), object: object, note: note}, nil
}

// ErrSOPS is the error for a document that may be a resource, and is encrypted.
var ErrSOPS = errors.New("it is encrypted with SOPS; decrypt it first, as with sops -d FILE | kaas apply -")

// checkRendered refuses a manifest that another tool was meant to complete. A Secret may be another
// program's, so its values are judged only when a user needs them.
func checkRendered(document yamltext.Document, apiVersion string, kind meta.Kind) error {
	isOurs := isRead(apiVersion, kind) && kind != meta.KindSecret
	switch {
	case len(yamltext.TreeAt(document.Tree, "sops")) > 0 && (isOurs || strings.HasPrefix(string(kind), "ENC[")):
		return ErrSOPS
	case isOurs && document.UnknownTag != "":
		return fmt.Errorf("the YAML tag %s is unknown; fill in its value first", document.UnknownTag)
	}
	return nil
}

// isRead reports whether documents of this type are resources.
func isRead(apiVersion string, kind meta.Kind) bool {
	return meta.NewObject(kind) != nil && apiVersion == apiVersionOf(kind) || isStrimzi(apiVersion, kind)
}

// isMeantForKaas reports whether a document is of kaas' group, or of Strimzi's and more or
// less a KafkaTopic or KafkaUser.
func isMeantForKaas(apiVersion string, kind meta.Kind) bool {
	if isCluster(apiVersion, kind) {
		return false
	}
	group, _, _ := strings.Cut(apiVersion, "/")
	isASCII := utf8.RuneCountInString(string(kind)) == len(kind) // look-alike letters are no other kind
	return strings.HasPrefix(meta.APIVersion, group+"/") ||
		group == meta.StrimziGroup && (!isASCII || meta.Nearest(strings.TrimSuffix(string(kind), "List"), string(meta.KindTopic), string(meta.KindUser)) != "")
}

// isCluster reports whether a document is a KafkaCluster. `kubectl get kaas` includes it, and only
// the operator has a use for it.
func isCluster(apiVersion string, kind meta.Kind) bool {
	return apiVersion == meta.APIVersion && kind == "KafkaCluster"
}

// refuseList says so when a document is what kubectl shows of several objects of kaas:
// passing it over in silence would lose them.
func refuseList(apiVersion string, kind meta.Kind, tree map[string]any) error {
	if !strings.HasSuffix(string(kind), "List") {
		return nil
	}
	items, _ := tree["items"].([]any)
	if isMeantForKaas(apiVersion, kind) || slices.ContainsFunc(items, func(item any) bool {
		mapping, _ := item.(map[string]any)
		return isMeantForKaas(yamltext.TypeOf(mapping))
	}) {
		return fmt.Errorf("a %s is not read: write each of its items as a document of its own, after a --- line", yamltext.Clip(string(kind), yamltext.ReportedNameBytes))
	}
	return nil
}

// noteForeign returns what to say of a document of another kind, when it looks as
// if it was meant for kaas.
func noteForeign(apiVersion string, kind meta.Kind) string {
	what := fmt.Sprintf("apiVersion %s, kind %s", yamltext.Clip(apiVersion, yamltext.ReportedNameBytes), yamltext.Clip(string(kind), yamltext.ReportedNameBytes))
	switch {
	case isCluster(apiVersion, kind):
		return what + " (it has an effect only in Kubernetes)"
	case isMeantForKaas(apiVersion, kind) || meta.NewObject(kind) != nil || meta.Nearest(string(kind), string(meta.KindTopic), string(meta.KindUser)) != "":
		return fmt.Sprintf("%s (kaas reads %s %s, %s KafkaTopic and KafkaUser from v1alpha1 to v1, and %s Secret)",
			what, meta.APIVersion, kindNames(), meta.StrimziGroup, meta.SecretAPIVersion)
	case strings.HasPrefix(apiVersion, meta.StrimziGroup+"/") && kind == "Kafka":
		return what + " (listeners, authorization and broker settings come from the broker's own configuration)"
	}
	return ""
}

// kindNames lists the kinds of kaas for a message.
func kindNames() string {
	var names []string
	for _, kind := range meta.AllKinds() {
		names = append(names, string(kind))
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

func apiVersionOf(kind meta.Kind) string {
	if kind == meta.KindSecret {
		return meta.SecretAPIVersion
	}
	return meta.APIVersion
}

func objectFromTree(kind meta.Kind, tree map[string]any) (meta.Object, error) {
	raw, err := json.Marshal(tree)
	if err != nil {
		return nil, err
	}
	return objectFromJSON(kind, raw)
}

func objectFromJSON(kind meta.Kind, raw json.RawMessage) (meta.Object, error) {
	object := meta.NewObject(kind)
	if object == nil {
		return nil, fmt.Errorf("kind %s: %w", kind, meta.ErrInvalid)
	}
	if err := yamltext.DecodeJSON(raw, object); err != nil {
		var blocks map[string]json.RawMessage
		if err := json.Unmarshal(raw, &blocks); err != nil {
			return nil, fmt.Errorf("%s: %w", kind, err)
		}
		delete(blocks, "status")
		if raw, err = json.Marshal(blocks); err != nil {
			return nil, err
		}
		object = meta.NewObject(kind)
		if err := yamltext.DecodeJSON(raw, object); err != nil {
			if kind == meta.KindSecret {
				raw = nil // so that no value is quoted
			}
			return nil, fmt.Errorf("%s: %w", kind, meta.ExplainType(raw, err))
		}
	}
	if name := object.Meta().Name; !meta.IsResourceName(name) {
		if kind == meta.KindSecret {
			name = yamltext.FirstWord(name)
		}
		return nil, fmt.Errorf("metadata.name %q is not an RFC 1123 subdomain; give the Kafka name in spec (topicName, userName) and a plain name here", yamltext.Clip(name, 3*yamltext.ReportedNameBytes))
	}
	return object, nil
}

// objectTree is an object as JSON values.
func objectTree(object meta.Object) (map[string]any, error) {
	raw, err := json.Marshal(object)
	if err != nil {
		return nil, err
	}
	var tree map[string]any
	if err := yamltext.DecodeJSON(raw, &tree); err != nil {
		return nil, err
	}
	return tree, nil
}

// manifest is the order of the blocks in a file that the broker writes. uid,
// resourceVersion and generation are left out: kubectl apply would take the
// first two for preconditions.
type manifest struct {
	APIVersion string          `json:"apiVersion"`
	Kind       meta.Kind       `json:"kind"`
	Metadata   meta.ObjectMeta `json:"metadata"`
	Spec       json.RawMessage `json:"spec"`
	Status     json.RawMessage `json:"status,omitempty"`
}

// EncodeDocument returns a resource as the store writes it to a new file.
func EncodeDocument(object meta.Object) (string, error) {
	raw, err := manifestJSON(object)
	if err != nil {
		return "", err
	}
	return yamltext.FromJSON(raw)
}

// EncodeReadable is EncodeDocument for output that people read and edit. A schema is a block scalar.
func EncodeReadable(object meta.Object) (string, error) {
	raw, err := manifestJSON(object)
	if err != nil {
		return "", err
	}
	return yamltext.ReadableFromJSON(raw)
}

func manifestJSON(object meta.Object) ([]byte, error) {
	out := manifest{APIVersion: meta.APIVersion, Kind: object.ResourceKind(), Metadata: *object.Meta()}
	if user, ok := object.(*meta.KafkaUser); ok && meta.IsStrimziAPIVersion(user.APIVersion) {
		out.APIVersion = user.APIVersion // its ACLs on the cluster are read by Strimzi's rules
	}
	out.Metadata.UID, out.Metadata.ResourceVersion, out.Metadata.Generation = "", "", 0
	spec, status, err := encodeSpecStatus(object)
	if err != nil {
		return nil, err
	}
	out.Spec, out.Status = spec, status
	whole := any(out)
	if secret, ok := object.(*meta.Secret); ok {
		text := *secret
		text.Metadata = out.Metadata
		whole = text
	}
	return json.Marshal(whole)
}

// aclsPlaceholder stands for spec.authorization while the rest of a spec is encoded.
var aclsPlaceholder = `{"` + rand.Text() + `":0}`

// encodeSpec returns the spec as JSON. A large spec.authorization is canonical JSON already, and
// copying it is ten times as fast as having the encoder check it.
func encodeSpec(object meta.Object) (json.RawMessage, error) {
	if secret, ok := object.(*meta.Secret); ok {
		return json.Marshal([]any{secret.Type, secret.Data, secret.StringData})
	}
	if acls := authorizationOf(object); len(acls) >= foldedFromBytes {
		rest, err := json.Marshal(withAuthorization(object, meta.Raw(aclsPlaceholder)).Spec)
		before, after, _ := bytes.Cut(rest, []byte(aclsPlaceholder))
		spec := make([]byte, 0, len(rest)+len(acls))
		return append(append(append(spec, before...), acls...), after...), err
	}
	spec := meta.PartsOf(object).Spec
	if spec == nil {
		return nil, fmt.Errorf("%T: %w", object, meta.ErrInvalid)
	}
	return json.Marshal(spec)
}

// encodeStatus returns the status as JSON, or nil if it has no content.
func encodeStatus(object meta.Object) (json.RawMessage, error) {
	value := meta.PartsOf(object).Status
	if value == nil {
		return nil, nil
	}
	status, err := json.Marshal(value)
	if string(status) == "{}" {
		return nil, nil
	}
	return status, err
}

// encodeSpecStatus returns both as JSON.
func encodeSpecStatus(object meta.Object) (spec, status json.RawMessage, err error) {
	if spec, err = encodeSpec(object); err == nil {
		status, err = encodeStatus(object)
	}
	return spec, status, err
}

// setStatus replaces the object's status by its JSON form (nil: none).
func setStatus(object meta.Object, status json.RawMessage) error {
	if _, isSecret := object.(*meta.Secret); isSecret {
		return nil
	}
	into := meta.PartsOf(object).Status
	if into == nil {
		return fmt.Errorf("%T: %w", object, meta.ErrInvalid)
	}
	meta.ClearStatus(object)
	if status == nil {
		return nil
	}
	return yamltext.DecodeJSON(status, into)
}

// resourceKey identifies a resource.
type resourceKey struct {
	Kind meta.Kind
	Name string
}

func (k resourceKey) String() string { return string(k.Kind) + " " + k.Name }

func keyOf(object meta.Object) resourceKey {
	return resourceKey{object.ResourceKind(), object.Meta().Name}
}

// parsedDocument is one segment of a file. The object is nil when the segment
// is empty or foreign; it is as written in the file, without what the journal
// adds, and is never changed.
type parsedDocument struct {
	key    resourceKey
	object meta.Object
	note   string      // what of it has no effect, most likely by mistake
	sum    uint64      // of the segment's text; 0: only the journal knows the document
	at     int         // the position of the segment in its file
	acls   *aclOutline // nil unless it is a user whose ACLs can be folded
}
