package gitops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/admin/resourceapi"
	"kaas/cmd/kaas/cli"
	"kaas/cmd/kaas/gitops/loss"
	"kaas/cmd/kaas/validate"
	"kaas/codec/extension"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/config"
)

const (
	// A request is small enough to end well within the timeout. A larger manifest goes alone.
	changesPerWrite = 100
	bytesPerWrite   = 512 << 10
	// replanPause grows with each attempt in a row.
	replanPause = 100 * time.Millisecond
)

// Broker is what a plan needs of a running broker.
type Broker interface {
	Resources(ctx context.Context, kind meta.Kind, names ...string) ([]meta.Object, error)
	WriteResources(context.Context, resourceapi.Write) ([]resourceapi.Result, error)
	Defaults(context.Context) (map[string]string, error)
	Estimate(context.Context, []loss.Loss) error
	// WithRegistry runs use with a session of the schema registry.
	WithRegistry(ctx context.Context, use func(context.Context, *cli.SchemaSession) error) error
}

// Connection is the Broker of a session.
type Connection struct {
	*cli.Session
	// Given are the options that the session was made from, which also find the registry.
	Given cli.Options
}

// Defaults implements Broker.
func (c Connection) Defaults(ctx context.Context) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	return loss.Defaults(ctx, c.Session)
}

// Estimate implements Broker.
func (c Connection) Estimate(ctx context.Context, losses []loss.Loss) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	return loss.Estimate(ctx, c.Session, losses)
}

// WithRegistry implements Broker.
func (c Connection) WithRegistry(ctx context.Context, use func(context.Context, *cli.SchemaSession) error) error {
	return cli.RunSchemas(ctx, c.Given, use)
}

// Run compares one directory with one broker.
type Run struct {
	Options
	Broker Broker
	// Cluster is the address of the broker, which each plan names.
	Cluster string
	Dir     *validate.Set
	// Patience is how long an apply waits while no resource becomes Ready.
	Patience time.Duration

	checkedSchemas bool
}

// staleError says that a new plan may succeed.
type staleError struct{ error }

func isStale(err error) bool {
	_, stale := errors.AsType[staleError](err)
	return stale
}

// Diff writes nothing. Without an error, the plan could be applied. The plan is nil if the broker's
// resources could not be read.
func (r *Run) Diff(ctx context.Context) (*Plan, error) {
	for attempt := 1; ; attempt++ {
		p, err := r.plan(ctx)
		if p == nil {
			return nil, err
		}
		if !isStale(err) || !mayRepeat(ctx, attempt) {
			p.Findings = append(p.Findings, r.Dir.Result().Findings...)
			return p, p.finish(cmp.Or(err, p.blocker()))
		}
	}
}

func mayRepeat(ctx context.Context, attempt int) bool {
	return attempt < limits.ClientPlanAttempts && clock.Sleep(ctx, time.Duration(attempt)*replanPause)
}

func (r *Run) plan(ctx context.Context) (*Plan, error) {
	running, err := r.list(ctx)
	if err != nil {
		return nil, err
	}
	p, orphans := r.compare(running)
	pinned, err := r.pinImports(ctx, p)
	if err != nil {
		return p, err
	}
	if pinned {
		p, orphans = r.compare(running)
	}
	orphans = slices.DeleteFunc(orphans, func(o meta.Object) bool {
		return r.Set == "" || rules.SetOf(o) != r.Set || !isComplete(r.Dir)
	})
	if r.Prune {
		p.prune(orphans)
		p.keepNeededSecrets()
	} else {
		for _, object := range p.prunable(orphans) {
			p.Prunable = append(p.Prunable, nameOf(object))
		}
	}
	err = r.compareHidden(ctx, p)
	p.sortChanges()
	p.noteNotReady()
	if err == nil {
		err = r.dryRun(ctx, p)
	}
	if err != nil || len(p.Changes) == 0 {
		p.addEffects()
		return p, err
	}
	err = r.checkSchemas(ctx, p)
	p.dropRegistered(r.Dir)
	p.addEffects()
	return p, errors.Join(r.weigh(ctx, p), err)
}

// compare also takes the Secrets of the users that run and have no manifest here.
func (r *Run) compare(running []meta.Object) (_ *Plan, orphans []meta.Object) {
	p, manifests := newPlan(r.Options), slices.Clone(r.Dir.Manifests)
	p.Cluster = r.Cluster
	listed := map[Name]bool{}
	for _, m := range manifests {
		listed[nameOf(m.Object)] = true
	}
	for _, secret := range r.Dir.OtherSecrets {
		if !listed[nameOf(secret.Object)] && slices.ContainsFunc(running, func(object meta.Object) bool {
			user, ok := object.(*meta.KafkaUser)
			if !ok || listed[nameOf(user)] || !validate.Needs(user, secret.Object) {
				return false
			}
			_, _, named := rules.PasswordSecret(user) // another program's Secret may have a user's name
			return named && !(r.Prune && rules.SetOf(user) == r.Set && rules.PruneMark(user) == "")
		}) {
			manifests, listed[nameOf(secret.Object)] = append(manifests, secret), true
		}
	}
	return p, p.compare(manifests, running, shownFields)
}

// pinImports leaves an import to the set that owns it, if the file's text is a version of its subject.
func (r *Run) pinImports(ctx context.Context, p *Plan) (pinned bool, err error) {
	var subjects []string
	for _, c := range p.Changes {
		if c.isImport && c.running != nil && !slices.Contains([]string{"", r.Set, r.TakeOver}, rules.SetOf(c.running)) {
			subjects = append(subjects, c.Name.Name)
		}
	}
	if len(subjects) == 0 {
		return false, nil
	}
	err = r.Broker.WithRegistry(ctx, func(ctx context.Context, remote *cli.SchemaSession) (err error) {
		pinned, err = r.Dir.PinImports(ctx, remote, subjects)
		return err
	})
	if err != nil {
		return false, fmt.Errorf("cannot check the schemas: %w", err)
	}
	return pinned, nil
}

// dropRegistered creates no resource for a subject that already is as its manifest says, such as one
// that was registered through the REST API and then printed with -o yaml. A set needs the resource to
// own the subject.
func (p *Plan) dropRegistered(dir *validate.Set) {
	if p.options.Set != "" {
		return
	}
	var present []*Change
	present, p.Changes = split(p.Changes, func(c *Change) bool {
		return c.Kind == meta.KindSchema && c.Action == Create && dir.Registered(c.Name.Name)
	})
	p.Changes = append([]*Change{}, p.Changes...) // JSON has a list, not null
	p.Unchanged += len(present)
}

// list reads the kinds that the directory has or could prune, and those that decide about losses.
func (r *Run) list(ctx context.Context) (running []meta.Object, _ error) {
	needed := map[meta.Kind]bool{meta.KindTopic: true, meta.KindBrokerConfig: true}
	for _, m := range r.Dir.Manifests {
		needed[m.Object.ResourceKind()] = true
	}
	if len(r.Dir.OtherSecrets) > 0 {
		needed[meta.KindUser], needed[meta.KindSecret] = true, true
	}
	for _, kind := range append(meta.AllKinds(), meta.KindSecret) {
		if !needed[kind] && r.Set == "" {
			continue
		}
		objects, err := r.Broker.Resources(ctx, kind)
		if errors.Is(err, extension.ErrUnknown) {
			return nil, fmt.Errorf("%w; only kaas diff --against works without it", extension.ErrUnknown)
		}
		if err != nil {
			return nil, err
		}
		running = append(running, objects...)
	}
	return running, nil
}

// shownFields leaves out what a broker does not list.
func shownFields(object meta.Object) fields {
	f := fieldsOf(object)
	maps.DeleteFunc(f, func(_ fieldKey, value fieldValue) bool { return value.hidden })
	return f
}

// hiddenProbe returns the running resource with the manifest's passwords or keys, or nil if the
// manifest has none.
func (c *Change) hiddenProbe() (_ meta.Object, field string) {
	switch wanted := c.wanted.(type) {
	case *meta.Secret:
		probe := *wanted
		if c.running != nil {
			probe.Metadata = *withoutState(c.running).Meta()
		}
		return &probe, secretField
	case *meta.KafkaUser:
		if !hasKeys(wanted) {
			break
		}
		probe := withoutState(cmp.Or(c.running, c.wanted)).(*meta.KafkaUser)
		probe.Spec.Authentication = wanted.Spec.Authentication
		return probe, keysField
	case *meta.KafkaBrokerConfig:
		probe := withoutState(cmp.Or(c.running, c.wanted)).(*meta.KafkaBrokerConfig)
		passwords := maps.Clone(wanted.Spec.Config)
		maps.DeleteFunc(passwords, func(name string, _ any) bool {
			return !isSensitive(name, config.AnyBrokerKey(meta.DottedConfigKey(name)))
		})
		if len(passwords) == 0 {
			break
		}
		maps.Copy(passwords, probe.Spec.Config)
		probe.Spec.Config = passwords
		return probe, "config (passwords)"
	}
	return nil, ""
}

// compareHidden asks the broker whether it has the manifests' passwords and keys.
func (r *Run) compareHidden(ctx context.Context, p *Plan) error {
	var probes, probed []*Change
	for _, c := range slices.Concat(p.Changes, p.kept) {
		probe, field := c.hiddenProbe()
		hidden := []FieldChange{{Field: field, Hidden: true}}
		switch {
		case probe == nil:
		case c.running == nil:
			c.Fields = append(c.Fields, hidden...)
		default:
			probes = append(probes, &Change{Name: c.Name, Fields: hidden, running: c.running, wanted: probe})
			probed = append(probed, c)
		}
	}
	results, err := r.check(ctx, probes)
	if err != nil {
		return err
	}
	for i, c := range probed {
		if results[i].Unchanged {
			continue
		}
		if len(c.Fields) == 0 {
			p.Changes = append(p.Changes, c)
		}
		c.Fields = append(c.Fields, probes[i].Fields...)
	}
	p.kept = slices.DeleteFunc(p.kept, func(c *Change) bool { return len(c.Fields) > 0 })
	p.Unchanged = len(p.kept)
	return nil
}

// keepNeededSecrets refuses to prune the password of a user that stays. A mark against pruning
// protects the user's Secret too.
func (p *Plan) keepNeededSecrets() {
	users := map[string]*meta.KafkaUser{}
	for _, object := range p.after(p.Changes) {
		if user, ok := object.(*meta.KafkaUser); ok {
			if secret, _, explicit := rules.PasswordSecret(user); explicit {
				users[secret] = user
			}
		}
	}
	p.Changes = slices.DeleteFunc(p.Changes, func(c *Change) bool {
		user := users[c.Name.Name]
		if user == nil || c.Action != Prune || c.Kind != meta.KindSecret {
			return false
		}
		c.Refused = fmt.Sprintf("it has the password of the user %s; put its manifest back", user.KafkaName())
		return rules.PruneMark(user) != ""
	})
}

func (p *Plan) noteNotReady() {
	for _, c := range p.kept {
		if ready := meta.ReadyCondition(c.running); ready != nil && ready.Status == "False" {
			p.note("%v is not Ready: %s", c.Name, reasonOf(ready))
		}
	}
}

// dryRun finds the changes that the broker refuses, and the topics that come back from the trash.
func (r *Run) dryRun(ctx context.Context, p *Plan) error {
	asked := slices.DeleteFunc(slices.Clone(p.Changes), func(c *Change) bool { return c.Refused != "" })
	linkSecrets(asked)
	results, err := r.check(ctx, asked)
	if err != nil {
		return err
	}
	same := map[*Change]bool{}
	for i, c := range asked {
		result := results[i]
		if len(result.Effects) > 0 || len(result.After) > 0 {
			c.effects = result.Effects
		}
		switch {
		case result.Error != nil:
			c.Refused, c.effects = refusalOf(result.Error), nil
		case result.Unchanged && c.Action == Update: // the difference is one that the broker keeps
			same[c], c.effects = true, result.Effects
			p.kept = append(p.kept, c)
		case len(result.Restored) > 0:
			trashed := meta.NewObject(meta.KindTopic)
			if err := cli.DecodeResource(result.Restored, trashed); err != nil {
				return err
			}
			c.Action, c.trashed = Restore, trashed
			p.compareWith(c, trashed, shownFields)
			p.before = append(p.before, trashed)
		case len(result.After) > 0: // the plan shows what the broker would store
			after := meta.NewObject(c.Kind)
			if err := cli.DecodeResource(result.After, after); err != nil {
				return err
			}
			hidden := slices.DeleteFunc(c.Fields, func(f FieldChange) bool { return !f.Hidden })
			c.setFields(c.running, after, shownFields)
			c.Fields = append(c.Fields, hidden...)
		}
	}
	p.Changes = slices.DeleteFunc(p.Changes, func(c *Change) bool { return same[c] })
	p.Unchanged = len(p.kept)
	return nil
}

// linkSecrets tells each user of the change of its Secret.
func linkSecrets(changes []*Change) {
	secrets := map[string]*Change{}
	for _, c := range changes {
		if c.Kind == meta.KindSecret && c.Action != Prune {
			secrets[c.Name.Name] = c
		}
	}
	for _, c := range changes {
		if user, ok := c.wanted.(*meta.KafkaUser); ok {
			name, _, _ := rules.PasswordSecret(user)
			c.secret = secrets[name]
		}
	}
}

func refusalOf(err *extension.Error) string {
	if code := kerr.TypedErrorForCode(err.Code); code != nil {
		return fmt.Sprintf("%s (%s)", cmp.Or(err.Message, code.Description), code.Message)
	}
	return err.Message
}

// weigh finds the losses, and an order of the writes that causes no others.
func (r *Run) weigh(ctx context.Context, p *Plan) (err error) {
	var defaults map[string]string
	if slices.ContainsFunc(p.Changes, (*Change).mayLoseData) {
		if defaults, err = r.Broker.Defaults(ctx); err != nil {
			return fmt.Errorf("cannot tell whether a change destroys data: %w", err)
		}
		p.Losses = append(p.Losses, loss.Find(p.before, p.after(p.Changes), defaults)...)
	}
	p.order(defaults)
	if len(p.Losses) == 0 {
		return nil
	}
	if err := r.Broker.Estimate(ctx, p.Losses); err != nil {
		p.note("not every loss has an estimate: %v", err)
	}
	return nil
}

func (c *Change) mayLoseData() bool {
	return c.Kind == meta.KindBrokerConfig || c.Kind == meta.KindTopic && c.Action != Create
}

// checkSchemas needs the registry only if a schema changes. It adds its findings to the directory's.
func (r *Run) checkSchemas(ctx context.Context, p *Plan) error {
	writesSchema := func(c *Change) bool { return c.Kind == meta.KindSchema && c.Action != Prune }
	if r.checkedSchemas || !slices.ContainsFunc(p.Changes, writesSchema) {
		return nil
	}
	var running []*meta.KafkaSchema
	for _, object := range p.before {
		if schema, ok := object.(*meta.KafkaSchema); ok {
			running = append(running, schema)
		}
	}
	err := r.Broker.WithRegistry(ctx, func(ctx context.Context, remote *cli.SchemaSession) error {
		return r.Dir.CheckSchemas(ctx, remote, running)
	})
	if err != nil {
		return fmt.Errorf("cannot check the schemas: %w", err)
	}
	r.checkedSchemas = true
	return nil
}

// check returns the results of a dry run.
func (r *Run) check(ctx context.Context, changes []*Change) (all []resourceapi.Result, _ error) {
	for len(changes) > 0 {
		results, err := r.sendSome(ctx, resourceapi.Write{Set: r.Set, TakeOver: r.TakeOver, DryRun: true}, changes)
		if err != nil {
			return nil, err
		}
		for i, result := range results {
			if err := staleness(changes[i], result); err != nil {
				return nil, err
			}
		}
		all, changes = append(all, results...), changes[len(results):]
	}
	return all, nil
}

// staleness returns a staleError if a change has failed for a reason that may pass.
func staleness(c *Change, result resourceapi.Result) error {
	switch {
	case result.Conflict && c.running == nil:
		return staleError{fmt.Errorf("%v: a resource has its name, and is new or one that you may not describe", c.Name)}
	case result.Conflict:
		return staleError{fmt.Errorf("%v keeps changing; try again when nothing else writes it", c.Name)}
	case result.Error != nil && kerr.IsRetriable(result.Error):
		return staleError{fmt.Errorf("%v: %s", c.Name, refusalOf(result.Error))}
	}
	return nil
}

// sendSome sends the first of the changes, and returns a result for each that it has sent.
func (r *Run) sendSome(ctx context.Context, write resourceapi.Write, changes []*Change) ([]resourceapi.Result, error) {
	sizeBytes, sent := 0, map[*Change]bool{}
	for _, c := range changes[:min(len(changes), changesPerWrite)] {
		change, err := c.encode()
		if err != nil {
			return nil, err
		}
		sizeBytes += len(change.Object)
		if sizeBytes > bytesPerWrite && len(sent) > 0 {
			break
		}
		write.Changes, sent[c] = append(write.Changes, change), true
	}
	count := len(sent)
	// In a dry run, the broker knows only those new Secrets that are in the same call.
	for _, c := range changes[:count] {
		if !write.DryRun || c.secret == nil || sent[c.secret] {
			continue
		}
		change, err := c.secret.encode()
		if err != nil {
			return nil, err
		}
		write.Changes, sent[c.secret] = append(write.Changes, change), true
	}
	results, err := r.Broker.WriteResources(ctx, write)
	if err != nil {
		return nil, err
	}
	return results[:count], nil
}

func (c *Change) encode() (change resourceapi.Change, err error) {
	change = resourceapi.Change{Kind: c.Kind, Name: cmp.Or(c.wanted, c.running).Meta().Name, Prune: c.wanted == nil}
	if c.running != nil {
		change.ResourceVersion = c.running.Meta().ResourceVersion
	}
	if c.wanted == nil {
		return change, nil
	}
	if change.Object, err = json.Marshal(c.wanted); err != nil {
		return change, fmt.Errorf("%v: %w", c.Name, err)
	}
	return change, nil
}
