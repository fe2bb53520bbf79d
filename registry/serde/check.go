package serde

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"kaas/codec/batch"
	"kaas/registry/format"
	"kaas/registry/framing"
)

const (
	// strangersAsked is the number of ids outside a subject about which the registry is asked one by
	// one. Plain binary data can look like any number of ids, so a list decides the others.
	strangersAsked = 8
	// uninterruptedSteps is the work of checks, some tens of milliseconds, that goes on after the
	// caller's deadline.
	uninterruptedSteps = 5_000_000
)

// Rule is what a topic's configuration says about its keys or its values.
type Rule struct {
	// Validated says that the broker checks them.
	Validated bool
	Strategy  framing.Strategy
}

// RuleOf reads the settings of a topic.
func RuleOf(settings map[string]string, role framing.Role) Rule {
	prefix := "confluent." + string(role)
	return Rule{
		Validated: strings.EqualFold(strings.TrimSpace(settings[prefix+".schema.validation"]), "true"),
		Strategy:  framing.StrategyNamed(strings.TrimSpace(settings[prefix+".subject.name.strategy"])),
	}
}

// Misfit says why a key or a value does not fit its topic.
type Misfit struct {
	Role framing.Role
	// Subject is empty if it depends on the record's type, which is not known.
	Subject string
	Reason  error
}

func (m *Misfit) Error() string {
	if m.Subject == "" {
		return fmt.Sprintf("the %s does not fit a subject that is named after its type: %v", m.Role, m.Reason)
	}
	return fmt.Sprintf("the %s does not fit subject %.300s: %.500v", m.Role, m.Subject, m.Reason)
}

// Target is the keys or the values of a topic.
type Target struct {
	Topic string
	Role  framing.Role
	Rule
	// Viewer is nil if the caller may use every schema of the registry.
	Viewer *Viewer
	// MaxBytes is the size above which only the id is checked. 0 is no limit.
	MaxBytes int
}

// Subject is empty if it depends on each record's type.
func (t Target) Subject() string {
	if t.Strategy != framing.TopicName {
		return ""
	}
	return t.topicSubject()
}

func (t Target) topicSubject() string { return framing.TopicName.Subject(t.Topic, t.Role, "") }

// TopicChecker gives the verdicts of the broker's validation. It is for one goroutine. It remembers
// the versions that it has met, so replace it from time to time.
type TopicChecker struct {
	Target
	// schemas has the compiled schemas, and subjects is the registry as the viewer sees it.
	schemas, subjects *Registry
	versions          map[versionQuestion]struct{}
	strangers         map[framing.SchemaID]struct{}
	steps             int

	// last spares most records all lookups.
	last struct {
		schema   framing.SchemaID
		checker  format.Checker
		typeName string
		subject  string
	}
}

// Checker returns nil if the target has no subject: TOPIC-key or TOPIC-value does not exist, and
// the broker does not validate it.
func (r *Registry) Checker(ctx context.Context, t Target) (*TopicChecker, error) {
	c := &TopicChecker{
		Target: t, schemas: r, subjects: r,
		versions: map[versionQuestion]struct{}{}, strangers: map[framing.SchemaID]struct{}{},
	}
	if t.Viewer != nil {
		c.subjects = t.Viewer.own
	}
	exists, err := c.subjects.hasSubject(ctx, t.topicSubject())
	if err != nil {
		return nil, fmt.Errorf("subject %s: %w", t.topicSubject(), err)
	}
	if !exists && !t.Validated {
		return nil, nil
	}
	return c, nil
}

// Framing is the part of a check that needs no registry. It takes data that is not null.
func (t Target) Framing(data []byte, headers []batch.Header) (framing.Framed, *Misfit) {
	framed, err := framing.Split(Part{Headers: headers}.header(t.Role.Header()), data)
	if err != nil {
		return framed, t.misfit(t.Subject(), err)
	}
	return framed, nil
}

func (t Target) misfit(subject string, reason error) *Misfit {
	return &Misfit{Role: t.Role, Subject: subject, Reason: reason}
}

// Check returns two nils for data that fits. An error means that there is no verdict, as when the
// registry is not available or refuses the user.
func (c *TopicChecker) Check(ctx context.Context, data []byte, headers []batch.Header) (*Misfit, error) {
	if data == nil {
		return nil, nil
	}
	framed, misfit := c.Framing(data, headers)
	if misfit != nil {
		return misfit, nil
	}
	recordType, value, misfit, err := c.typeOf(ctx, &framed)
	if err != nil {
		return nil, fmt.Errorf("schema %v: %w", framed.Schema, err)
	}
	switch {
	case misfit != nil:
		return misfit, nil
	case c.MaxBytes > 0 && len(data) > c.MaxBytes:
		return nil, fmt.Errorf("it has %d bytes, and at most %d are checked", len(data), c.MaxBytes)
	case c.steps > uninterruptedSteps && ctx.Err() != nil:
		return nil, errors.New("the time for checks has run out")
	}
	steps, err := recordType.Check(value, format.CheckSteps(len(value)))
	c.steps += steps
	if err != nil {
		return c.misfit(c.last.subject, fmt.Errorf("schema %v: %w", framed.Schema, err)), nil
	}
	return nil, nil
}

// typeOf returns a type only if its schema is a version of its subject. It then has set c.last.
func (c *TopicChecker) typeOf(ctx context.Context, framed *framing.Framed) (format.RecordType, []byte, *Misfit, error) {
	if c.last.checker != nil && c.last.schema == framed.Schema {
		recordType, value, err := framed.Select(c.last.checker)
		if err == nil && (c.Strategy == framing.TopicName || recordType.Name() == c.last.typeName) {
			return recordType, value, nil, nil
		}
	}
	subject, misfit, err := c.subjectOf(ctx, framed)
	if misfit == nil && err == nil {
		misfit, err = c.requireVersion(ctx, versionQuestion{subject, framed.Schema})
	}
	if misfit != nil || err != nil {
		return nil, nil, misfit, err
	}
	checker, err := c.checkerAt(ctx, addressOf(framed.Schema, subject))
	if err != nil {
		return nil, nil, nil, err
	}
	recordType, value, err := framed.Select(checker)
	if err != nil {
		return nil, nil, c.misfit(subject, fmt.Errorf("schema %v: %w", framed.Schema, err)), nil
	}
	c.last.schema, c.last.checker = framed.Schema, checker
	c.last.typeName, c.last.subject = recordType.Name(), subject
	return recordType, value, nil, nil
}

func (c *TopicChecker) subjectOf(ctx context.Context, framed *framing.Framed) (string, *Misfit, error) {
	if c.Strategy == framing.TopicName {
		return c.Subject(), nil, nil
	}
	checker, err := c.firstChecker(ctx, framed.Schema)
	if err == errNoSchema && c.schemas.hidesNothing(ctx) {
		return "", c.misfit("", fmt.Errorf("schema %v: %w", framed.Schema, err)), nil
	}
	if err == errNoSchema {
		return "", nil, fmt.Errorf("%w, or hides it from this user", err)
	}
	if err != nil {
		return "", nil, err
	}
	recordType, _, err := framed.Select(checker)
	if err == nil && recordType.Name() == "" {
		err = errors.New("the type has no name")
	}
	if err != nil {
		return "", c.misfit("", fmt.Errorf("schema %v: %w", framed.Schema, err)), nil
	}
	return c.Strategy.Subject(c.Topic, c.Role, recordType.Name()), nil, nil
}

// firstChecker is for an id whose subject is not known yet. It takes the first context that has it.
func (c *TopicChecker) firstChecker(ctx context.Context, schema framing.SchemaID) (format.Checker, error) {
	checker, err := c.checkerAt(ctx, addressOf(schema, ""))
	if err != errNoSchema || schema.ID <= 0 {
		return checker, err
	}
	contexts, err := c.subjects.otherContexts(ctx)
	if err != nil {
		return nil, err
	}
	for _, prefix := range contexts {
		if checker, err := c.checkerAt(ctx, addressOf(schema, prefix)); err != errNoSchema {
			return checker, err
		}
	}
	return nil, errNoSchema
}

func (c *TopicChecker) requireVersion(ctx context.Context, q versionQuestion) (*Misfit, error) {
	if _, known := c.versions[q]; known {
		return nil, nil
	}
	_, met := c.strangers[q.schema]
	byList := !met && len(c.strangers) == strangersAsked
	found, err := c.subjects.isVersion(ctx, q, byList)
	switch {
	case err != nil:
		return nil, err
	case found:
		c.versions[q] = struct{}{}
		return nil, nil
	case !byList:
		c.strangers[q.schema] = struct{}{}
	}
	return c.misfit(q.subject, fmt.Errorf("schema %v is not one of its versions", q.schema)), nil
}

func (c *TopicChecker) checkerAt(ctx context.Context, at address) (format.Checker, error) {
	asChecker := at
	asChecker.asChecker = true
	found, err := c.schemas.schemaAt(ctx, asChecker)
	// A verdict names fields, and why a schema cannot be compiled may quote it.
	if c.Viewer != nil && err != errNoSchema && !errors.Is(err, ErrUnavailable) {
		err = cmp.Or(c.Viewer.check(ctx, c.schemas.client, at), err)
	}
	if err != nil {
		return nil, err
	}
	return found.checker, nil
}
