package registry

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"kaas/auth"
	"kaas/internal/limits"
	"kaas/internal/transfer"
	"kaas/registry/state"
)

// Registration is the version that has a schema.
type Registration struct {
	*state.Version
	// Added is false if the subject had the schema already.
	Added bool
	// Warnings are changes that the level allows, but that alter the meaning of values.
	Warnings []string
}

// staleAttempts bounds the checks of one registration. Each that is stale means that another change
// of the subject was committed.
const staleAttempts = 200

// Register adds a version to a subject, unless it has the schema.
func (s *Service) Register(ctx context.Context, c Caller, r Request) (Registration, error) {
	registration, err := s.register(ctx, c, r)
	if err != nil || registration.Added {
		s.auditRegistration(c, r.Subject, registration, err)
	}
	return registration, err
}

func (s *Service) auditRegistration(c Caller, subject string, r Registration, err error) {
	change := Change{Caller: c, Action: string(state.RegisterSchema), Subject: subject}
	if err == nil {
		change.Subject, change.Version, change.ID = r.Subject, r.Number, r.Schema.ID
	}
	s.audit(change, err)
}

var errUnknownSchema = errors.New("the subject does not have the schema")

func (s *Service) register(ctx context.Context, c Caller, r Request) (result Registration, err error) {
	if err := s.checkRequest(c, auth.OperationWrite, r); err != nil {
		return result, err
	}
	if r.Version < state.Latest {
		return result, InvalidVersion(r.Version)
	}
	ctx, cancel := context.WithTimeout(ctx, limits.RegistryRequestTime)
	defer cancel()

	g := &registering{worker: s.newWorker(ctx), caller: c, request: r}
	defer g.close()
	g.held = s.memory.changes.Hold()
	defer g.held.Release()

	// Most registrations are serializers that start. They wait for no turn and, during a failover,
	// for no leader. The others are checked before their turn, so that a slow one delays nobody.
	result.Version, err = readKnown(ctx, s, func(image *state.Image) (*state.Version, error) {
		known, err := g.propose(image)
		if err == nil && known == nil {
			err = errUnknownSchema
		}
		return known, err
	})
	if !errors.Is(err, errUnknownSchema) {
		return result, err
	}
	err = s.turns.holding(ctx, g.change.Subject, func() error {
		g.hasTurn = true
		result, err = g.add()
		return err
	})
	return result, err
}

// registering is a registration in progress. It has nothing parsed while it waits.
type registering struct {
	*worker
	caller  Caller
	request Request
	hasTurn bool

	// These are set by propose.
	change   state.Change
	warnings []string
	keys     *state.Keys
	held     *transfer.Hold
}

// propose returns the version that has the schema, or else sets the change that would add it.
func (g *registering) propose(image *state.Image) (known *state.Version, err error) {
	g.change = state.Change{}
	g.held.Release()
	err = g.run(image, func() (err error) {
		var c *candidate
		if c, known, err = g.prepare(g.caller, g.request); err != nil || known != nil {
			return err
		}
		change, warnings, err := c.judge()
		if err == nil {
			err = g.countChange(change.Content)
		}
		if err == nil {
			g.change, g.warnings, g.keys = change, warnings, c.parsed.keys
		}
		return err
	})
	return known, err
}

// countChange counts what the memory of a request's body does not cover. A schema can inherit its
// text or its metadata, and printing can make it longer.
func (g *registering) countChange(content *state.Content) error {
	bytes := len(content.Text)
	if !g.request.byManifest {
		bytes = max(bytes-len(g.request.Content.Text), 0)
	}
	contract, err := contractBytes(*content)
	if err != nil {
		return err
	}
	copies := requestCopies * int64(bytes+contract)
	if !g.hasTurn {
		return g.keep(g.held, copies)
	}
	// Those who have the pool may be waiting for this turn.
	g.held.Add(copies)
	return nil
}

// add checks and submits until the leader finds that nothing has changed in between.
func (g *registering) add() (Registration, error) {
	for range staleAttempts {
		if image := g.Service.image(); !g.holdsIn(image) {
			if known, err := g.propose(image); err != nil || known != nil {
				return Registration{Version: known}, err
			}
		}
		result, err := g.submit(g.ctx, g.change)
		if err != nil {
			return Registration{}, err
		}
		if !result.Stale {
			return g.committed(result)
		}
		if _, err := g.current(g.ctx); err != nil {
			return Registration{}, err
		}
	}
	return Registration{}, refuse(state.CodeTimeout, "Subject '%s' changed %d times while the schema was checked. "+
		"Try again.", g.change.Subject, staleAttempts)
}

func (g *registering) committed(result state.Result) (Registration, error) {
	version := g.Service.image().Subject(g.change.Subject).Version(result.Version)
	if version == nil || version.Schema.ID != result.ID {
		return Registration{}, refuse(state.CodeTimeout, "Version %d of subject '%s' was registered, and another "+
			"request has deleted it at once. Try again.", result.Version, g.change.Subject)
	}
	// The next registration in the subject then need not parse this one to search it.
	if version.Schema.Sum() == g.change.Content.Sum() {
		version.Schema.Keys.CompareAndSwap(nil, g.keys)
	}
	return Registration{Version: version, Added: true, Warnings: g.warnings}, nil
}

// holdsIn reports whether the change would be the same for another image.
func (g *registering) holdsIn(image *state.Image) bool {
	return image == g.image || image.Resolve(state.Canonical(g.request.Subject)) == g.change.Subject &&
		image.Digest(g.change.Subject, g.change.Content.References) == g.change.Digest
}

// prepare returns the version that has the schema, or else the content that a new one would get.
func (w *worker) prepare(caller Caller, r Request) (*candidate, *state.Version, error) {
	c, err := w.newCandidate(caller, auth.OperationWrite, r)
	if err != nil {
		return nil, nil, err
	}
	known, err := c.findRegistered()
	if err == nil {
		err = c.checkTags(known)
	}
	return c, known, err
}

func (c *candidate) findRegistered() (*state.Version, error) {
	// Another registry may have accepted a name that kaas would not.
	if !c.image.Subject(c.Subject).Exists(true) {
		if err := checkSubject(c.Subject); err != nil {
			return nil, err
		}
	}
	hasText := c.Content.Text != ""
	if err := c.inheritText(); err != nil {
		return nil, err
	}
	if err := c.resolveReferences(); err != nil {
		return nil, err
	}
	asSent := c.isImport() || hasText && !c.hasConfiguredContract()
	if known := c.findExact(false); asSent && known != nil {
		return known, nil
	}
	if err := c.parseText(true); err != nil {
		return nil, err
	}
	if asSent {
		if known, err := c.find(search{}); known != nil || err != nil || c.isImport() {
			return known, err
		}
	}
	sent := c.Content
	c.inheritContract()
	if asSent && c.Content.Metadata == nil && c.Content.RuleSet == nil && sent.Metadata == nil && sent.RuleSet == nil {
		return nil, nil
	}
	return c.find(search{anyNumber: sent.Metadata.Property(versionProperty) == ""})
}

// judge returns the change for the leader, if the candidate may become a new version.
func (c *candidate) judge() (change state.Change, warnings []string, err error) {
	if err := c.checkPermitted(); err != nil {
		return change, nil, err
	}
	change = state.Change{
		Action: state.RegisterSchema, Subject: c.Subject, Version: max(c.Version, 0), ID: c.ID,
		Digest: c.image.Digest(c.Subject, c.Content.References),
	}
	if c.ID == nil {
		c.numberMetadata()
		verdict, err := c.compare(c.image.Subject(c.Subject).Backward(false))
		if err != nil {
			return change, nil, err
		}
		if len(verdict.Problems) > 0 {
			return change, nil, c.incompatible(verdict.Problems)
		}
		warnings = slices.Concat(verdict.Warnings, c.javaWarnings())
	}
	contractBytes, err := contractBytes(c.Content)
	if err != nil {
		return change, nil, err
	}
	if len(c.Content.Text) > limits.RegistrySchemaBytes {
		return change, nil, refuse(state.CodeTooLarge, "The schema would be stored with %d bytes, and the limit is %d.",
			len(c.Content.Text), limits.RegistrySchemaBytes)
	}
	if err := c.memory.admit(c.image, int64(len(c.Content.Text)*3/2+4*contractBytes)); err != nil {
		return change, nil, err
	}
	change.Content, change.Identity = new(c.Content), c.identity()
	if change.VisibleIDs, err = c.sharableIDs(change.Identity); err != nil {
		return change, nil, err
	}
	if c.ID != nil {
		err = c.adoptStoredText(change.Content)
	}
	return change, warnings, err
}

func (c *candidate) incompatible(problems []string) error {
	return refuse(state.CodeIncompatible, "The schema is incompatible with an earlier schema of subject '%s' "+
		"at the level %s. %s", c.Subject, c.config.Level, strings.Join(problems, " "))
}

// meetsManifest reports whether somebody else asks about a subject that has a manifest.
func (c *candidate) meetsManifest() bool { return !c.byManifest && c.ownerOf(c.Subject).Name != "" }

func (c *candidate) checkPermitted() error {
	if c.notNew != nil {
		return c.notNew
	}
	if refusal := c.image.CheckRegistration(c.Subject, c.Version, c.ID != nil); refusal != nil {
		return refused(refusal)
	}
	if c.meetsManifest() {
		return c.ownerOf(c.Subject).refuse(c.Subject, "the schema")
	}
	if c.ID != nil {
		return c.require(c.caller, auth.OperationAlterConfigs, "")
	}
	// Clients execute rules, so the right to write is not enough to change them.
	var inherited *state.RuleSet
	if latest := c.image.Subject(c.Subject).Latest(); latest != nil {
		inherited = latest.Schema.RuleSet
	}
	unchanged := state.MergeRuleSets(c.config.DefaultRuleSet, inherited, c.config.OverrideRuleSet)
	if !reflect.DeepEqual(c.Content.RuleSet, unchanged) {
		return c.require(c.caller, auth.OperationAlterConfigs, c.Subject)
	}
	return nil
}

// sharableIDs keeps a caller from reading the comments of a hidden schema by registering an equal
// one, and from getting a text that Java cannot read. It lists the allowed ids, so that it also holds
// for a schema that only the leader knows yet. nil allows all.
func (c *candidate) sharableIDs(identity string) (*[]int32, error) {
	if identity == "" {
		return nil, nil
	}
	seesAll, skipsAny := c.hasAllRights(c.caller), false
	ids := []int32{}
	for schema := range c.image.SchemasWithIdentity(state.ContextOf(c.Subject), identity) {
		if !seesAll && c.visibleUse(c.image, c.caller, schema) == nil {
			continue
		}
		keys, err := c.storedKeys(schema)
		if err != nil {
			return nil, err
		}
		if c.replacesUnreadable(keys) {
			skipsAny = true
			continue
		}
		ids = append(ids, schema.ID)
	}
	if seesAll && !skipsAny {
		return nil, nil
	}
	return &ids, nil
}

// adoptStoredText lets an import give a known id to another subject, with another text of its schema.
func (c *candidate) adoptStoredText(content *state.Content) error {
	stored := c.image.Schema(state.ContextOf(c.Subject), *c.ID)
	if stored == nil || c.visibleUse(c.image, c.caller, stored) == nil ||
		!sameReferences(stored.Context, stored.References, content.References) {
		return nil
	}
	closeness, err := c.closeness(form{Keys: c.parsed.keys}, stored, search{})
	if closeness >= samePositions {
		content.Text, content.References = stored.Text(), stored.References
	}
	return err
}

// InvalidVersion is the error for something that is no version.
func InvalidVersion(version any) error {
	return refuse(state.CodeInvalidVersion, "The version '%.60s' is not valid. Use a number from 1 to 2147483647, "+
		"or \"latest\".", fmt.Sprint(version))
}

// Lookup returns the version of a subject that has a schema.
func (s *Service) Lookup(ctx context.Context, caller Caller, r Request, withDeleted bool) (*state.Version, error) {
	if err := s.checkRequest(caller, auth.OperationDescribe, r); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, limits.RegistryRequestTime)
	defer cancel()
	r.ID, r.Version = nil, 0
	w := s.newWorker(ctx)
	defer w.close()
	return readKnown(ctx, s, func(image *state.Image) (version *state.Version, err error) {
		err = w.run(image, func() error {
			c, err := w.newCandidate(caller, auth.OperationDescribe, r)
			if err != nil {
				return err
			}
			if !image.Subject(c.Subject).Exists(withDeleted) {
				return refused(state.NoSubject(c.Subject))
			}
			version, err = c.lookUp(withDeleted)
			if err == nil && version == nil {
				err = refuse(state.CodeNoSchema, "Schema not found. No version of subject '%s' has it.", c.Subject)
			}
			return err
		})
		return version, err
	})
}

func (c *candidate) lookUp(withDeleted bool) (*state.Version, error) {
	if c.Content.Text == "" {
		return nil, nil
	}
	if err := c.resolveReferences(); err != nil {
		return nil, err
	}
	if version := c.findExact(withDeleted); version != nil {
		return version, nil
	}
	if err := c.parseText(false); err != nil {
		return nil, err
	}
	if version, err := c.findSentOrInherited(search{isLookup: true, withDeleted: withDeleted}); version != nil || err != nil {
		return version, err
	}
	return c.findSentOrInherited(search{isLookup: true, withDeleted: withDeleted, normalized: true})
}

// findSentOrInherited also tries the metadata and rules that a registration would add. A producer
// sends only the text, and must find the version that registering it has given.
func (c *candidate) findSentOrInherited(how search) (*state.Version, error) {
	if version, err := c.find(how); version != nil || err != nil {
		return version, err
	}
	inheriting := *c
	inheriting.inheritContract()
	if inheriting.Content.Metadata == nil && inheriting.Content.RuleSet == nil {
		return nil, nil
	}
	how.anyNumber = c.Content.Metadata.Property(versionProperty) == ""
	return inheriting.find(how)
}
