package auth

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kaas/auth/scram"
	"kaas/meta"
)

// Authentication types of a KafkaUser.
const (
	TypeScramSHA512 = "scram-sha-512"
	TypeTLS         = "tls"
)

// User is what a KafkaUser says. Immutable.
type User struct {
	Name string // without "User:"
	// Type is spec.authentication.type; "" is no authentication of its own.
	Type       string
	Credential *scram.Credential // nil: cannot log in by SCRAM-SHA-512
	// CredentialSHA256 is Credential for SCRAM-SHA-256.
	CredentialSHA256 *scram.Credential
	// OwnSHA256 is HasOwnSHA256 of the resource.
	OwnSHA256 bool
	ACLs      []ACL
	Quotas    map[string]float64 // of spec; by wire key; per broker
	// QuotaOverride counts instead of Quotas; nil: there is none.
	QuotaOverride map[string]float64

	// guarded are the resources of the allow rules of a refused spec. They count as having
	// an ACL, or allow.everyone.if.no.acl.found would open them to everybody.
	guarded []Resource
	// accepted is the user without the ACLs of a refused edit; nil: there is no such edit.
	accepted *User
	// parsed is nil for a user with few ACLs.
	parsed *parsedACLs
}

type authenticationSpec struct {
	Type     string          `json:"type"`
	Password json.RawMessage `json:"password"` // see checkPasswordReference
	Scram    *scramSpec      `json:"scram"`
	// Strimzi's lifetime of a certificate; without effect.
	ValidityDays *int32 `json:"validityDays"`
	RenewalDays  *int32 `json:"renewalDays"`
}

// passwordSpec names the Secret with a password, in Kubernetes' form or by name and key.
type passwordSpec struct {
	Name      *string `json:"name"`
	Key       *string `json:"key"`
	ValueFrom *struct {
		SecretKeyRef struct {
			Name     string `json:"name"`
			Key      string `json:"key"`
			Optional bool   `json:"optional"` // as in Strimzi, the Secret is needed all the same
		} `json:"secretKeyRef"`
	} `json:"valueFrom"`
}

// checkPasswordReference refuses a password field that names no Secret. The user would get
// a generated password instead of the one that was meant.
func checkPasswordReference(value any) error {
	if value == nil {
		return nil
	}
	mapping, ok := value.(map[string]any)
	if !ok { // the value may be the password, so the message leaves it out
		return errors.New("it must name a Secret, as in {name: my-secret, key: password}")
	}
	var spec passwordSpec
	switch err := remarshal(mapping, &spec); {
	case err != nil:
		return err
	case spec.ValueFrom != nil && (spec.Name != nil || spec.Key != nil):
		return errors.New("give either valueFrom, or name and key")
	case spec.ValueFrom != nil && spec.ValueFrom.SecretKeyRef.Name == "", spec.ValueFrom == nil && (spec.Name == nil || *spec.Name == ""):
		return errors.New("the name of the Secret is missing")
	}
	return nil
}

type scramSpec struct {
	Salt       []byte      `json:"salt"`
	StoredKey  []byte      `json:"storedKey"`
	ServerKey  []byte      `json:"serverKey"`
	Iterations int         `json:"iterations"`
	SHA256     *sha256Spec `json:"sha256"`
}

// ParseUser reads a resource's spec. With an error the user that is returned all the same
// holds what may be in force without harm: its denials (see salvageACL), and
// nothing that lets anybody in. It takes any host: see CheckHosts and StoredHosts.
func ParseUser(resource *meta.KafkaUser) (*User, error) { return ParseEdited(resource, nil) }

// ParseEdited is ParseUser, but does not parse the ACLs again that earlier has too. earlier may be nil
// or any user: it changes only the time that this takes.
func ParseEdited(resource *meta.KafkaUser, earlier *User) (*User, error) {
	user := &User{Name: resource.KafkaName(), OwnSHA256: HasOwnSHA256(resource)}
	problems := []error{
		unresolvedError(resource), user.readAuthentication(resource.Spec.Authentication),
		user.readACLs(resource, earlier), user.readQuotas(resource.Spec.Quotas),
	}
	if err := errors.Join(problems...); err != nil {
		return user.restrictions(), err
	}
	return user, nil
}

func unresolvedError(resource *meta.KafkaUser) error {
	if len(resource.Spec.Unresolved) == 0 {
		return nil
	}
	return errors.New(strings.Join(resource.Spec.Unresolved, ", "))
}

// remarshal reads a part of spec strictly: a field that is not known is an error,
// since a misspelt one would change who may do what.
func remarshal(part map[string]any, into any) error {
	for key := range part {
		if strings.HasPrefix(key, "password") && strings.ContainsAny(key, ":= ") { // the decoder would quote it
			return errors.New(`unknown field "password..." (write "key: value")`)
		}
	}
	raw, err := json.Marshal(part)
	if err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		return meta.ExplainType(raw, err)
	}
	return nil
}

func (u *User) readAuthentication(part map[string]any) error {
	if err := checkScramFields(part["scram"]); err != nil {
		return err
	}
	var spec authenticationSpec
	if err := remarshal(part, &spec); err != nil {
		return fmt.Errorf("spec.authentication: %w", err)
	}
	if err := checkPasswordReference(part["password"]); err != nil {
		return fmt.Errorf("spec.authentication.password: %w", err)
	}
	u.Type = spec.Type
	switch spec.Type {
	case TypeScramSHA512, TypeTLS, "tls-external", "":
	default:
		return fmt.Errorf("spec.authentication.type is %q; valid values are %s and %s", spec.Type, TypeScramSHA512, TypeTLS)
	}
	if spec.Scram == nil || spec.Type != TypeScramSHA512 && spec.Type != "" {
		return nil
	}
	if keys := spec.Scram.SHA256; keys != nil {
		u.CredentialSHA256 = &scram.Credential{Salt: keys.Salt, StoredKey: keys.StoredKey, ServerKey: keys.ServerKey, Iterations: keys.Iterations}
		if err := u.CredentialSHA256.ValidateSHA256(); err != nil {
			return fmt.Errorf("spec.authentication.scram.sha256: %w", err)
		}
		if all, _ := part["scram"].(map[string]any); len(all) == 1 {
			return nil // the user has no keys for SCRAM-SHA-512
		}
	}
	credential := &scram.Credential{Salt: spec.Scram.Salt, StoredKey: spec.Scram.StoredKey, ServerKey: spec.Scram.ServerKey, Iterations: spec.Scram.Iterations}
	if err := credential.Validate(); err != nil {
		return fmt.Errorf("spec.authentication.scram: %w", err)
	}
	u.Credential = credential
	return nil
}

// checkScramFields names an unknown field of spec.authentication.scram with its path.
func checkScramFields(value any) error {
	keys, _ := value.(map[string]any)
	known := meta.ManifestFields(meta.KindUser)["spec"]["authentication"]["scram"].Names()
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if slices.ContainsFunc(known, func(name string) bool { return strings.EqualFold(name, key) }) {
			continue
		}
		err := fmt.Errorf("unknown field %.100q", "spec.authentication.scram."+key)
		if near := meta.Nearest(key, known...); near != "" {
			err = fmt.Errorf("%w (did you mean %q?)", err, near)
		}
		return err
	}
	return nil
}

func (u *User) readAuthorization(part meta.Raw, strimzi bool) error {
	// A tree of the whole, for as long as it is read: piece by piece takes thrice the time.
	var fields map[string]any
	if part != "" {
		if err := json.Unmarshal([]byte(part), &fields); err != nil {
			return fmt.Errorf("spec.authorization: %w", meta.ExplainType([]byte(part), err))
		}
	}
	entries, ok := fields["acls"].([]any)
	var problems []error
	if !ok && fields["acls"] != nil {
		problems, entries = append(problems, errNoList), []any{fields["acls"]}
	}
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		value := fields[key]
		if list, isList := value.([]any); isList && key != "acls" {
			entries = append(entries, list...) // a misspelt acls may hold denials
		}
		switch {
		case len(problems) >= 5:
		case key == "type" && value != "simple":
			problems = append(problems, fmt.Errorf("spec.authorization.type is %v; only simple is supported", value))
		case key != "type" && key != "acls":
			problems = append(problems, fmt.Errorf("spec.authorization: unknown field %q", key))
		}
	}
	u.ACLs = make([]ACL, 0, len(entries))
	for i, entry := range entries {
		acl, err := parseACL(entry, strimzi)
		if err != nil {
			if len(problems) < 5 { // enough to see what is wrong
				problems = append(problems, inACL(i, err))
			}
			u.ACLs = append(u.ACLs, salvageACL(entry)...)
			continue
		}
		u.ACLs = append(u.ACLs, acl)
	}
	return errors.Join(problems...)
}

var errNoList = errors.New("spec.authorization.acls is not a list")

// aclText holds the texts of an entry, with defaults.
type aclText struct{ permission, host, resourceType, name, pattern string }

// fields takes the texts of a mapping out; what is not known is an error.
func fields(what string, value any, into map[string]*string) error {
	mapping, ok := value.(map[string]any)
	if !ok {
		return fmt.Errorf("%s is not a mapping", what)
	}
	// Of several problems the first by name is reported, so that the status does not change
	// each time the spec is read.
	var problem error
	var problemKey string
	for key, value := range mapping {
		place, known := into[key]
		if known && (place == nil || value == nil) {
			continue // read elsewhere; null: as if it were not there
		}
		text, isText := value.(string)
		switch {
		case known && isText:
			*place = text
		case problem != nil && problemKey < key:
		case known:
			problem, problemKey = fmt.Errorf("%s: %s is not a string", what, key), key
		default:
			problem, problemKey = fmt.Errorf("%s: unknown field %.100q", what, key), key
		}
	}
	return problem
}

// parseACL reads an entry. strimzi: it is from a manifest with Strimzi's apiVersion, where
// the name and pattern of the cluster resource are ignored.
func parseACL(entry any, strimzi bool) (ACL, error) {
	text := aclText{permission: "allow", host: Wildcard, pattern: "literal"}
	if err := fields("the entry", entry, map[string]*string{"type": &text.permission, "host": &text.host, "resource": nil, "operations": nil, "operation": nil}); err != nil {
		return ACL{}, err
	}
	mapping := entry.(map[string]any)
	if err := fields("resource", mapping["resource"], map[string]*string{"type": &text.resourceType, "name": &text.name, "patternType": &text.pattern}); err != nil {
		return ACL{}, err
	}
	if strimzi && fold(text.resourceType) == "cluster" {
		text.name, text.pattern = ClusterName, "literal"
	}
	acl, err := text.parse()
	if err != nil {
		return acl, err
	}
	acl.Operations, err = parseOperations(mapping)
	return acl, err
}

// parseOperations reads the list operations of an entry, or Strimzi's single operation.
func parseOperations(entry map[string]any) ([]Operation, error) {
	names, _ := entry["operations"].([]any)
	if single := entry["operation"]; single != nil {
		if entry["operations"] != nil {
			return nil, errors.New("give either operation or operations")
		}
		if _, isList := single.([]any); isList {
			return nil, errors.New("operation takes one name; a list belongs in operations")
		}
		names = []any{single}
	}
	if len(names) == 0 {
		return nil, errors.New("operations must be a list with at least one entry")
	}
	operations := make([]Operation, len(names))
	for i, name := range names {
		word, _ := name.(string)
		op, known := operationNames[fold(word)]
		if !known {
			return nil, fmt.Errorf("operation %.100s is not known", fmt.Sprint(name))
		}
		operations[i] = op
	}
	return operations, nil
}

func (t *aclText) parse() (ACL, error) {
	acl := ACL{Host: t.host, Resource: Resource{Name: t.name}}
	var known bool
	if acl.Permission, known = permissionNames[fold(t.permission)]; !known {
		return acl, fmt.Errorf("type is %q; valid values are allow and deny", t.permission)
	}
	if acl.Resource.Type, known = resourceNames[fold(t.resourceType)]; !known {
		return acl, fmt.Errorf("resource.type is %q; valid values are topic, group, cluster and transactionalId", t.resourceType)
	}
	if acl.Resource.Pattern, known = patternNames[fold(t.pattern)]; !known {
		return acl, fmt.Errorf("resource.patternType is %q; valid values are literal and prefix", t.pattern)
	}
	if acl.Resource.Type == ResourceCluster {
		acl.Resource.Name = cmp.Or(acl.Resource.Name, ClusterName)
		if acl.Resource.Name != ClusterName && acl.Resource.Name != Wildcard {
			return acl, fmt.Errorf("resource.name is %q; the cluster's is %s", acl.Resource.Name, ClusterName)
		}
	}
	if acl.Resource.Name == "" || acl.Host == "" {
		return acl, errors.New("resource.name and host must not be empty")
	}
	return acl, nil
}

func (u *User) readQuotas(part map[string]any) (err error) {
	u.Quotas, err = specQuotas(part)
	return err
}

// Names in a manifest are compared without regard to case and underscores, so
// Kafka's (DESCRIBE_CONFIGS) and Strimzi's (DescribeConfigs) are the same.
func fold(name string) string {
	return strings.ReplaceAll(strings.ToLower(name), "_", "")
}

// Tables of names. Immutable.
var (
	permissionNames = map[string]Permission{"allow": PermissionAllow, "deny": PermissionDeny}
	patternNames    = map[string]PatternType{"literal": PatternLiteral, "prefix": PatternPrefixed, "prefixed": PatternPrefixed}
	resourceNames   = map[string]ResourceType{"topic": ResourceTopic, "group": ResourceGroup, "cluster": ResourceCluster, "transactionalid": ResourceTransactionalID}
	operationNames  = func() map[string]Operation {
		names := map[string]Operation{}
		for op, name := range operationSpecs {
			names[fold(name)] = op
		}
		return names
	}()
	operationSpecs = map[Operation]string{
		OperationAll: "All", OperationRead: "Read", OperationWrite: "Write", OperationCreate: "Create", OperationDelete: "Delete", OperationAlter: "Alter",
		OperationDescribe: "Describe", OperationClusterAction: "ClusterAction", OperationDescribeConfigs: "DescribeConfigs",
		OperationAlterConfigs: "AlterConfigs", OperationIdempotentWrite: "IdempotentWrite", OperationCreateTokens: "CreateTokens",
		OperationDescribeTokens: "DescribeTokens", OperationTwoPhaseCommit: "TwoPhaseCommit",
	}
	resourceSpecs = map[ResourceType]string{ResourceTopic: "topic", ResourceGroup: "group", ResourceCluster: "cluster", ResourceTransactionalID: "transactionalId"}
)

// Grantable says whether an ACL of a KafkaUser can be about the resource type.
func Grantable(resource ResourceType) bool { return resourceSpecs[resource] != "" }

// Valid says whether an ACL can hold the operation.
func (o Operation) Valid() bool { return operationSpecs[o] != "" }

// NewScramKeys is spec.authentication.scram of a password, for both mechanisms and with a new salt.
func NewScramKeys(password string) (map[string]any, error) {
	record, err := DeriveKeyRecord(password)
	if err != nil {
		return nil, err
	}
	return specOfRecord(record, nil), nil
}

// specOfRecord is spec.authentication.scram of a record, with ownSHA256 unless that is nil.
func specOfRecord(record *KeyRecord, ownSHA256 *scram.Credential) map[string]any {
	keys := CredentialFields(record.Credential())
	if ownSHA256 != nil {
		keys[sha256Field] = CredentialFields(ownSHA256)
	} else if derived := record.CredentialSHA256(); derived != nil {
		nested := CredentialFields(derived)
		keys[sha256Field], nested["samePassword"] = nested, true
	}
	return keys
}

// ScramKeysFit says whether spec.authentication.scram is that of a password.
func ScramKeysFit(keys map[string]any, password string) bool {
	var spec scramSpec
	if remarshal(keys, &spec) != nil {
		return false
	}
	credential := &scram.Credential{Salt: spec.Salt, StoredKey: spec.StoredKey, ServerKey: spec.ServerKey, Iterations: spec.Iterations}
	return credential.Validate() == nil && credential.Matches(password)
}

// Bindings lists a user's ACLs one operation at a time, each once.
func (u *User) Bindings() []Binding { return u.Matching(func(*Binding) bool { return true }) }

// Matching is Bindings for those that match. matches must not keep its argument.
func (u *User) Matching(matches func(*Binding) bool) (out []Binding) {
	seen := map[Binding]bool{}
	b := Binding{Principal: UserPrefix + u.Name}
	for i := range u.ACLs {
		acl := &u.ACLs[i]
		b.Resource, b.Host, b.Permission = acl.Resource, acl.Host, acl.Permission
		for _, b.Operation = range acl.Operations {
			if matches(&b) && !seen[b] {
				seen[b] = true
				out = append(out, b)
			}
		}
	}
	return out
}
