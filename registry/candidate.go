package registry

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"kaas/auth"
	"kaas/internal/limits"
	"kaas/registry/format"
	"kaas/registry/state"
)

// Request is a schema to register, to look up or to check.
type Request struct {
	Subject string
	// Content may refer to the version state.Latest. In a registration, what it lacks of text,
	// metadata and rules comes from the subject's latest version.
	Content state.Content
	// Version is 0 for any, or state.Latest to accept no older version that has the schema.
	Version int32
	// ID is set for an import.
	ID *int32
	// Normalize false leaves the choice to the subject's configuration.
	Normalize bool
	Sender    format.Sender
	// Tags count only in a registration.
	Tags TagChanges

	byManifest bool
}

// ErrMissingReference is wrapped by the error for a reference that is not registered yet.
var ErrMissingReference = errors.New("a referenced schema is not registered")

// versionProperty is the property of the metadata that repeats the version's number. It makes a
// schema differ from an earlier version with the same text, so that it can be the latest again.
const versionProperty = "confluent:version"

// candidate is a Request as it applies to one image.
type candidate struct {
	*worker
	Request
	caller Caller
	config state.Config
	// closure has the references of Content, whose versions are numbers now.
	closure []state.Resolved

	// These are set by parseText.
	parsed *entry
	sent   sentText
	// notNew says why the schema is acceptable only if it is stored already.
	notNew error
}

// checkRequest comes before a request waits. Decoded, invalid rules take up to 70 times their size.
func (s *Service) checkRequest(c Caller, op auth.Operation, r Request) error {
	if err := s.require(c, op, r.Subject); err != nil {
		return err
	}
	return refused(r.Content.RuleSet.Validate())
}

// newCandidate checks the caller's rights.
func (w *worker) newCandidate(caller Caller, op auth.Operation, r Request) (*candidate, error) {
	var err error
	if r.Subject, err = w.resolve(w.image, caller, op, r.Subject); err != nil {
		return nil, err
	}
	c := &candidate{worker: w, Request: r, caller: caller, config: w.image.Config(r.Subject)}
	c.Normalize = c.Normalize || isTrue(c.config.Normalize)
	c.Content.Type = cmp.Or(c.Content.Type, format.Avro)
	if c.ID != nil && (*c.ID < 0 || *c.ID == 0 && !c.isImport()) {
		c.ID = nil
	}
	return c, nil
}

func isTrue(setting *bool) bool { return setting != nil && *setting }

func (c *candidate) isImport() bool { return c.image.Mode(c.Subject) == state.Import }

// closureFor requires the right to describe each reference.
func (w *worker) closureFor(caller Caller, context string, references []state.Reference) ([]state.Resolved, error) {
	closure, refusal := w.image.Closure(context, references)
	for _, resolved := range closure {
		if err := w.require(caller, auth.OperationDescribe, resolved.Version.Subject); err != nil {
			return nil, err
		}
	}
	return closure, refused(refusal)
}

func missingReference(r state.Reference) error {
	refusal := state.MissingReference(r)
	return &Error{Code: refusal.Code, Message: refusal.Message, cause: ErrMissingReference}
}

func (c *candidate) resolveReferences() (err error) {
	if len(c.Content.References) > limits.RegistryReferences {
		return refused(state.TooManyReferences())
	}
	context := state.ContextOf(c.Subject)
	references := slices.Clone(c.Content.References)
	for i, reference := range references {
		if reference.Name == "" || reference.Subject == "" || reference.Version == 0 {
			return refuse(state.CodeInvalidSchema,
				"Invalid schema: reference %d needs a name, a subject and a version.", i+1)
		}
		subject := state.Qualify(context, reference.Subject)
		if err := c.require(c.caller, auth.OperationDescribe, subject); err != nil {
			return err
		}
		version, refusal := c.image.Version(subject, reference.Version, reference.Version != state.Latest)
		if refusal != nil {
			return missingReference(reference)
		}
		if version.Deleted && c.ID == nil {
			c.notNew = missingReference(reference)
		}
		references[i].Version = version.Number
	}
	// An Avro reference can need the names of those before it, so their order stays.
	if c.Normalize && c.Content.Type != format.Avro {
		slices.SortStableFunc(references, func(a, b state.Reference) int { return cmp.Compare(a.Name, b.Name) })
	}
	c.Content.References = references
	c.closure, err = c.closureFor(c.caller, context, references)
	return err
}

// parseText replaces the text with the one that would be stored. With mayBeNew, it also finds out
// whether the schema meets the stricter rules for new ones.
func (c *candidate) parseText(mayBeNew bool) error {
	if err := c.memory.admitText(c.Content.Type, c.Content.Text); err != nil {
		return err
	}
	var err error
	if mayBeNew && c.ID == nil && (c.config.ValidateNewSchemas == nil || *c.config.ValidateNewSchemas) {
		err = c.parseNew()
	} else {
		err = c.parseAs(c.Content.Text, false)
	}
	if err != nil {
		return err
	}
	// An import has records already, and their positions are those of its text.
	if !c.isImport() {
		c.noteSent()
		if text := c.parsed.AsSenderCounts(c.Sender); text != c.parsed.Text() {
			err = c.parseAs(text, false)
		}
	}
	if err == nil && c.Normalize && c.parsed.Normalized() != c.parsed.Text() {
		err = c.parseAs(c.parsed.Normalized(), false)
	}
	if err == nil && !c.isImport() {
		err = c.makeReadable()
	}
	if err == nil {
		c.Content.Text = c.parsed.Text()
	}
	return err
}

// parseAs replaces the parsed schema.
func (c *candidate) parseAs(text string, isNew bool) error {
	return c.parseInput(format.Input{Text: text, New: isNew})
}

func (c *candidate) parseInput(in format.Input) (err error) {
	c.drop(c.parsed)
	c.parsed = nil
	c.parsed, err = c.parseSent(c.Content.Type, in, c.closure)
	return err
}

// identity lets a schema get the id that another text of it has in another subject. Only Protobuf
// is stored as it was sent.
func (c *candidate) identity() string {
	if c.Content.Type != format.Protobuf {
		return ""
	}
	content := c.Content
	content.Text = c.parsed.Identity()
	sum := content.Sum()
	return hex.EncodeToString(sum[:16])
}

// inheritText lets a request change only the metadata or the rules.
func (c *candidate) inheritText() error {
	if strings.TrimSpace(c.Content.Text) != "" {
		return nil
	}
	latest := c.image.Subject(c.Subject).Latest()
	if latest == nil || c.isImport() || c.Content.Text != "" ||
		c.Content.Metadata == nil && c.Content.RuleSet == nil && c.Version == 0 {
		return refuse(state.CodeInvalidSchema, "Invalid schema: it is empty. The member \"schema\" must have its text.")
	}
	if err := c.step(parsingBytes(latest.Schema.Type, int64(latest.Schema.Quoted().TextBytes))); err != nil {
		return err
	}
	stored := latest.Schema.Content()
	c.Content.Type, c.Content.Text, c.Content.References = stored.Type, stored.Text, stored.References
	return nil
}

func (c *candidate) hasConfiguredContract() bool {
	return cmp.Or(c.config.DefaultMetadata, c.config.OverrideMetadata) != nil ||
		cmp.Or(c.config.DefaultRuleSet, c.config.OverrideRuleSet) != nil
}

// inheritContract puts the request's metadata and rules, or else those of the latest version,
// between the defaults and the overrides of the configuration.
func (c *candidate) inheritContract() {
	metadata, rules := c.Content.Metadata, c.Content.RuleSet
	if latest := c.image.Subject(c.Subject).Latest(); latest != nil {
		metadata = cmp.Or(metadata, latest.Schema.Metadata)
		rules = cmp.Or(rules, latest.Schema.RuleSet)
	}
	c.Content.Metadata = state.MergeMetadata(c.config.DefaultMetadata, metadata, c.config.OverrideMetadata)
	c.Content.RuleSet = state.MergeRuleSets(c.config.DefaultRuleSet, rules, c.config.OverrideRuleSet)
}

// numberMetadata sets versionProperty if the request asks for a version, or the property is in use.
func (c *candidate) numberMetadata() {
	if c.Version == 0 && c.Content.Metadata.Property(versionProperty) == "" {
		return
	}
	next := strconv.FormatInt(c.image.NextVersion(c.Subject), 10)
	number := &state.Metadata{Properties: state.Properties{versionProperty: next}}
	c.Content.Metadata = state.MergeMetadata(c.Content.Metadata, number)
}

func withoutVersionProperty(m *state.Metadata) *state.Metadata {
	if m.Property(versionProperty) == "" {
		return m
	}
	m = state.MergeMetadata(m)
	delete(m.Properties, versionProperty)
	return state.MergeMetadata(m)
}

// contractBytes is the size of all but the text.
func contractBytes(content state.Content) (int, error) {
	content.Text = ""
	encoded, err := json.Marshal(content)
	if err != nil {
		return 0, invalid(err)
	}
	if len(encoded) > limits.RegistryContractBytes {
		return 0, refuse(state.CodeTooLarge, "The references, metadata and rules have %d bytes, and the limit is %d.",
			len(encoded), limits.RegistryContractBytes)
	}
	return len(encoded), nil
}

// wants reports whether a version has the number and the id that the request asks for.
func (c *candidate) wants(v *state.Version) bool {
	if c.ID != nil && *c.ID != v.Schema.ID {
		return false
	}
	if c.Version == state.Latest {
		return v == c.image.Subject(c.Subject).Latest()
	}
	return c.Version == 0 || c.Version == v.Number
}

// sameReferences ignores their order, and whether a subject repeats the context.
func sameReferences(context string, a, b []state.Reference) bool {
	within := func(some, all []state.Reference) bool {
		for _, r := range some {
			same := func(other state.Reference) bool {
				return r.Name == other.Name && r.Version == other.Version &&
					state.Qualify(context, r.Subject) == state.Qualify(context, other.Subject)
			}
			if !slices.ContainsFunc(all, same) {
				return false
			}
		}
		return true
	}
	return len(a) == len(b) && within(a, b) && within(b, a)
}

// findExact finds the text as it was sent, without a parser.
func (c *candidate) findExact(withDeleted bool) *state.Version {
	if c.Normalize {
		return nil
	}
	if version := c.image.VersionWith(c.Subject, c.Content, withDeleted); version != nil && c.wants(version) {
		return version
	}
	return nil
}
