package filestore

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"kaas/internal/jsontree"
	"kaas/meta"
)

// manifest reads one YAML or JSON document with kubectl's rules. The object is
// nil for an empty document and for one of another kind. Status that can't be read
// counts as absent: it is the reconciler's, not the user's. The note says what has
// no effect, most likely by mistake.
func (r *yamlReader) manifest(text string) (parsedDocument, error) {
	tree, root, err := r.tree(text)
	if err != nil || tree == nil {
		return parsedDocument{}, err
	}
	anchorHolders := anchorHoldersOf(root)
	apiVersion, kind := typeOf(tree)
	if apiVersion == "" || kind == "" {
		return parsedDocument{}, errors.New("apiVersion and kind are missing")
	}
	if !isRead(apiVersion, kind) {
		if isMeantForKaas(apiVersion, kind) && !strings.HasSuffix(string(kind), "List") {
			return parsedDocument{}, errors.New(noteForeign(apiVersion, kind)) // a slip, or cut in the middle of being written
		}
		name, _ := treeAt(tree, "metadata")["name"].(string)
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

func typeOf(tree map[string]any) (apiVersion string, kind meta.Kind) {
	apiVersion, _ = tree[spellingIn(tree, "apiVersion")].(string)
	kindText, _ := tree[spellingIn(tree, "kind")].(string)
	return apiVersion, meta.Kind(kindText)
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
		return isMeantForKaas(typeOf(mapping))
	}) {
		return fmt.Errorf("a %s is not read: write each of its items as a document of its own, after a --- line", clip(string(kind), reportedNameBytes))
	}
	return nil
}

// manifestJSON is a document as the JSON text of a mapping with its keys in order; nil
// for an empty one.
func manifestJSON(text string) (json.RawMessage, error) {
	tree, _, err := new(yamlReader).tree(text)
	if err != nil || tree == nil {
		return nil, err
	}
	return json.Marshal(tree)
}

// manifestTree is a document as JSON values; numbers stay exact (json.Number).
func manifestTree(text string) (tree map[string]any, err error) {
	raw, err := manifestJSON(text)
	if err == nil && raw != nil {
		err = decodeJSON(raw, &tree)
	}
	return tree, err
}

// noteForeign returns what to say of a document of another kind, when it looks as
// if it was meant for kaas.
func noteForeign(apiVersion string, kind meta.Kind) string {
	what := fmt.Sprintf("apiVersion %s, kind %s", clip(apiVersion, reportedNameBytes), clip(string(kind), reportedNameBytes))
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
	if err := decodeJSON(raw, object); err != nil {
		var blocks map[string]json.RawMessage
		if err := json.Unmarshal(raw, &blocks); err != nil {
			return nil, fmt.Errorf("%s: %w", kind, err)
		}
		delete(blocks, "status")
		if raw, err = json.Marshal(blocks); err != nil {
			return nil, err
		}
		object = meta.NewObject(kind)
		if err := decodeJSON(raw, object); err != nil {
			if kind == meta.KindSecret {
				raw = nil // so that no value is quoted
			}
			return nil, fmt.Errorf("%s: %w", kind, meta.ExplainType(raw, err))
		}
	}
	if name := object.Meta().Name; !meta.IsResourceName(name) {
		if kind == meta.KindSecret {
			name = firstWord(name)
		}
		return nil, fmt.Errorf("metadata.name %q is not an RFC 1123 subdomain; give the Kafka name in spec (topicName, userName) and a plain name here", clip(name, 3*reportedNameBytes))
	}
	return object, nil
}

func decodeJSON(raw []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	return decoder.Decode(into)
}

// objectTree is an object as JSON values.
func objectTree(object meta.Object) (map[string]any, error) {
	raw, err := json.Marshal(object)
	if err != nil {
		return nil, err
	}
	var tree map[string]any
	if err := decodeJSON(raw, &tree); err != nil {
		return nil, err
	}
	return tree, nil
}

// mergePatch applies a JSON merge patch (RFC 7386) to target, which it may
// change, and returns the result.
func mergePatch(target any, patch any) any {
	changes, ok := patch.(map[string]any)
	if !ok {
		return patch
	}
	tree, ok := target.(map[string]any)
	if !ok {
		tree = make(map[string]any)
	}
	for key, value := range changes {
		if value == nil {
			delete(tree, key)
			continue
		}
		tree[key] = mergePatch(tree[key], value)
	}
	return tree
}

// diffPatch is the merge patch that turns one tree into the other.
func diffPatch(from, to map[string]any) map[string]any {
	patch := make(map[string]any)
	for key, value := range from {
		next, ok := to[key]
		if !ok {
			patch[key] = nil
			continue
		}
		before, isTree := value.(map[string]any)
		after, staysTree := next.(map[string]any)
		switch {
		case isTree && staysTree:
			if inner := diffPatch(before, after); len(inner) > 0 {
				patch[key] = inner
			}
		case !reflect.DeepEqual(value, next):
			patch[key] = next
		}
	}
	for key, value := range to {
		if _, ok := from[key]; !ok {
			patch[key] = value
		}
	}
	return patch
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
	out := manifest{APIVersion: meta.APIVersion, Kind: object.ResourceKind(), Metadata: *object.Meta()}
	if user, ok := object.(*meta.KafkaUser); ok && meta.IsStrimziAPIVersion(user.APIVersion) {
		out.APIVersion = user.APIVersion // its ACLs on the cluster are read by Strimzi's rules
	}
	out.Metadata.UID, out.Metadata.ResourceVersion, out.Metadata.Generation = "", "", 0
	spec, status, err := encodeSpecStatus(object)
	if err != nil {
		return "", err
	}
	out.Spec, out.Status = spec, status
	whole := any(out)
	if secret, ok := object.(*meta.Secret); ok {
		text := *secret
		text.Metadata = out.Metadata
		whole = text
	}
	raw, err := json.Marshal(whole)
	if err != nil {
		return "", err
	}
	defer takeTurn(len(raw))()
	node, err := nodeFromJSON(raw)
	if err != nil {
		return "", err
	}
	return encodeNode(node, 2)
}

// encodeSpecStatus returns both as JSON; a status without content is nil.
func encodeSpecStatus(object meta.Object) (spec, status json.RawMessage, err error) {
	parts := meta.PartsOf(object)
	specValue, statusValue := parts.Spec, parts.Status
	if secret, ok := object.(*meta.Secret); ok {
		specValue, statusValue = []any{secret.Type, secret.Data, secret.StringData}, struct{}{}
	}
	if specValue == nil {
		return nil, nil, fmt.Errorf("%T: %w", object, meta.ErrInvalid)
	}
	if spec, err = json.Marshal(specValue); err != nil {
		return nil, nil, err
	}
	if status, err = json.Marshal(statusValue); err != nil {
		return nil, nil, err
	}
	if string(status) == "{}" {
		status = nil
	}
	return spec, status, nil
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
	return decodeJSON(status, into)
}

// nodeFromJSON builds block-style YAML nodes in the order of the JSON text.
func nodeFromJSON(raw []byte) (*yaml.Node, error) {
	tree, err := jsontree.ParseLenient(raw, nil)
	if err != nil {
		return nil, err
	}
	return nodeOf(tree), nil
}

// nodeOf returns YAML that kubectl reads as the same types.
func nodeOf(v *jsontree.Value) *yaml.Node {
	node := &yaml.Node{Kind: yaml.ScalarNode, Value: v.Text}
	switch v.Kind {
	case jsontree.String:
		return stringNode(v.Text)
	case jsontree.Null:
		node.Tag = "!!null"
	case jsontree.Bool:
		node.Tag = "!!bool"
	case jsontree.Number:
		node.Tag = "!!float"
		if _, isInteger := v.Scalar().(int64); isInteger {
			node.Tag = "!!int"
		}
	case jsontree.Array:
		node.Kind, node.Tag = yaml.SequenceNode, "!!seq"
	case jsontree.Object:
		node.Kind, node.Tag = yaml.MappingNode, "!!map"
	}
	for _, item := range v.Items {
		if v.Kind == jsontree.Object {
			node.Content = append(node.Content, stringNode(item.Name))
		}
		node.Content = append(node.Content, nodeOf(item))
	}
	if node.Kind != yaml.ScalarNode && len(node.Content) == 0 {
		node.Style = yaml.FlowStyle
	}
	return node
}

func stringNode(text string) *yaml.Node {
	node := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	if !plainString(text) {
		node.Style = yaml.DoubleQuotedStyle
	}
	return node
}

// plainString says that YAML 1.1 and 1.2 readers both take the text for a string
// without quotes. It is narrower than YAML: kubectl reads 1.1, where on, 1:30
// and 0o7 are no strings.
func plainString(text string) bool {
	if text == "" || text[len(text)-1] == ' ' {
		return false
	}
	switch text {
	case "y", "Y", "yes", "Yes", "YES", "n", "N", "no", "No", "NO", "on", "On", "ON", "off", "Off", "OFF",
		"true", "True", "TRUE", "false", "False", "FALSE", "null", "Null", "NULL":
		return false
	}
	first := text[0] | 0x20
	if (first < 'a' || first > 'z') && text[0] != '_' && text[0] != '/' {
		return false
	}
	for i := range len(text) {
		c := text[i]
		letter := c|0x20 >= 'a' && c|0x20 <= 'z'
		digit := c >= '0' && c <= '9'
		if !letter && !digit && c != '_' && c != '-' && c != '.' && c != '/' && c != ' ' && c != ',' && c != '=' && c != '(' && c != ')' {
			return false
		}
	}
	return true
}

func encodeNode(node *yaml.Node, indent int) (string, error) {
	untagMergeKeys(node)
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(indent)
	if err := encoder.Encode(node); err != nil {
		return "", err
	}
	if err := encoder.Close(); err != nil {
		return "", err
	}
	return out.String(), nil
}

// untagMergeKeys keeps the encoder from writing "!!merge <<" where the file had "<<".
func untagMergeKeys(node *yaml.Node) {
	if isMergeKey(node) {
		node.Tag = ""
	}
	for _, child := range node.Content {
		untagMergeKeys(child)
	}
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

func treeAt(tree map[string]any, path ...string) map[string]any {
	for _, key := range path {
		tree, _ = tree[key].(map[string]any)
	}
	return tree
}

// parsedDocument is one segment of a file. The object is nil when the segment
// is empty or foreign; it is as written in the file, without what the journal
// adds, and is never changed.
type parsedDocument struct {
	key    resourceKey
	object meta.Object
	note   string // what of it has no effect, most likely by mistake
	sum    uint64 // of the segment's text; 0: only the journal knows the document
	at     int    // the position of the segment in its file
}
