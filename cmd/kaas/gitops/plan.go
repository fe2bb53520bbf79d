package gitops

import (
	"errors"
	"fmt"
	"slices"

	"kaas/cmd/kaas/gitops/loss"
	"kaas/cmd/kaas/validate"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/registry/manifests"
)

// Options are what kaas diff and kaas apply share.
type Options struct {
	// Set is the name of the set of manifests. It owns what it creates, and adopts what no set owns.
	Set string
	// TakeOver names another set, from which this one takes the resources that it has manifests for.
	TakeOver      string
	Prune         bool
	AllowDataLoss bool
}

// Action is what a change does to a resource.
type Action string

// The actions.
const (
	Create Action = "create"
	Update Action = "update"
	// Restore creates a topic with the records that it has in the trash.
	Restore Action = "restore"
	Prune   Action = "prune"
)

// Plan is what an apply would do.
type Plan struct {
	// Cluster has the brokers' addresses. It is empty in a comparison of two directories.
	Cluster   string    `json:"cluster,omitempty"`
	Changes   []*Change `json:"changes"`
	Unchanged int       `json:"unchanged"`
	// Losses are the ways in which the changes destroy data.
	Losses []loss.Loss `json:"losses"`
	// Findings are about the files. One with the severity error blocks the plan, as a refusal does.
	Findings []validate.Finding `json:"findings"`
	// Prunable are the resources of the set that have no manifest, and stay for lack of --prune.
	Prunable []Name   `json:"prunable"`
	Notes    []string `json:"notes"`
	// Error says why the plan is incomplete, cannot be applied, or was applied only in part.
	Error string `json:"error,omitempty"`

	options Options
	// kept are the manifests without a difference.
	kept []*Change
	// before is all that runs, and the topics that would come back from the trash.
	before []meta.Object
	steps  [][]*Change
}

// Name names a resource. It is the name in Kafka, where that differs from metadata.name.
type Name struct {
	Kind meta.Kind `json:"kind"`
	Name string    `json:"name"`
}

func (n Name) String() string { return string(n.Kind) + " " + n.Name }

// Change is the difference between a resource and its manifest.
type Change struct {
	Action Action `json:"action"`
	Name
	File   string        `json:"file,omitempty"`
	Line   int           `json:"line,omitempty"`
	Fields []FieldChange `json:"fields,omitempty"`
	// Effects are the consequences that the fields do not show.
	Effects []string `json:"effects,omitempty"`
	// Refused is the reason for which the change cannot be made.
	Refused string `json:"refused,omitempty"`
	// Written is set by kaas apply once the broker has stored the change.
	Written bool `json:"written,omitempty"`

	// running is nil for a creation, and wanted for a prune.
	running, wanted meta.Object
	// trashed is the topic that a Restore brings back.
	trashed meta.Object
	// secret is the change of the Secret with a user's password, or nil.
	secret *Change
	// renamed says that the manifest has another metadata.name than its resource.
	renamed  bool
	isImport bool
	// effects are those that the rules name. The broker's replace the ones that were found here.
	effects []rules.Effect
}

// FieldChange is a field that is added, removed or changed. Each ACL is a field of its own.
type FieldChange struct {
	Field  string  `json:"field"`
	Before *string `json:"before,omitempty"`
	After  *string `json:"after,omitempty"`
	// Hidden says that the values are left out, because they are passwords or their keys.
	Hidden bool `json:"hidden,omitempty"`
}

func newPlan(options Options) *Plan {
	return &Plan{
		Changes: []*Change{}, Losses: []loss.Loss{}, Findings: []validate.Finding{},
		Prunable: []Name{}, Notes: []string{}, options: options,
	}
}

func (p *Plan) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// addEffects shows the effects of the changes, and what stays in force beside an unchanged manifest.
func (p *Plan) addEffects() {
	var schemas []*meta.KafkaSchema
	for _, object := range p.after(p.Changes) {
		if schema, ok := object.(*meta.KafkaSchema); ok {
			schemas = append(schemas, schema)
		}
	}
	for _, c := range p.Changes {
		for _, effect := range c.effects {
			if effect.Loss {
				p.Losses = append(p.Losses, loss.Loss{Kind: c.Kind, Name: c.running.Meta().Name, Reason: effect.Text})
			} else {
				c.Effects = append(c.Effects, effect.Text)
			}
		}
		if c.Kind != meta.KindSchema || c.Action != Update || !slices.ContainsFunc(c.Fields, isOfSchemaText) {
			continue
		}
		for _, follower := range manifests.Followers(schemas, c.Name.Name) {
			c.Effects = append(c.Effects, fmt.Sprintf("%v imports it, and follows", nameOf(follower)))
		}
	}
	for _, c := range p.kept {
		for _, effect := range c.effects {
			p.note("%v: %s", c.Name, effect.Text)
		}
	}
}

func isOfSchemaText(f FieldChange) bool { return f.Field == schemaField || f.Field == referencesField }

func isError(f validate.Finding) bool { return f.Severity == "error" }

func (p *Plan) hasRefusals() bool {
	return slices.ContainsFunc(p.Changes, func(c *Change) bool { return c.Refused != "" })
}

// blocker returns why the plan must not be applied, or nil.
func (p *Plan) blocker() error {
	switch {
	case slices.ContainsFunc(p.Findings, isError):
		return errors.New("the manifests have errors; correct those that are listed")
	case p.hasRefusals():
		return errors.New("a change is refused; correct those that are listed")
	case len(p.Losses) > 0 && !p.options.AllowDataLoss:
		return errors.New("a change destroys data; if that is intended, add --allow-data-loss")
	}
	return nil
}

// finish records the error of a command, and returns it.
func (p *Plan) finish(err error) error {
	if err != nil {
		p.Error = err.Error()
	}
	return err
}

// after returns the resources as they are once some changes are written.
func (p *Plan) after(changes []*Change) []meta.Object {
	replaced := make(map[meta.Object]bool, len(changes))
	var objects []meta.Object
	for _, c := range changes {
		replaced[c.running], replaced[c.trashed] = true, true
		if c.wanted != nil {
			objects = append(objects, c.wanted)
		}
	}
	for _, object := range p.before {
		if !replaced[object] {
			objects = append(objects, object)
		}
	}
	return objects
}
