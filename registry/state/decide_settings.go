package state

import (
	"cmp"
	"iter"
)

func (b *batch) setConfig(c Change) *Refusal {
	if refusal := b.checkWritable(c.Subject); refusal != nil {
		return refusal
	}
	config, refusal := cmp.Or(b.OwnConfig(c.Subject), &Config{}).Patched(c.Patch)
	if refusal != nil {
		return refusal
	}
	b.put(Record{Key: subjectKey(keyConfig, c.Subject), Value: encode(configValue{c.Subject, config})})
	return nil
}

// ShownConfig returns the own configuration of a subject or a context, with the level in force,
// which clients expect in every answer. It is nil if there is none, unless the scope HasDefaults.
func (i *Image) ShownConfig(subject string) *Config {
	own := i.OwnConfig(subject)
	switch {
	case own == nil && HasDefaults(subject):
		return &Config{Level: DefaultLevel}
	case own == nil:
		return nil
	}
	shown := *own
	shown.Level = i.Config(subject).Level
	shown.LevelByManifest, shown.PolicyByManifest = false, false
	return &shown
}

func (b *batch) deleteConfig(subject string) *Refusal {
	if b.result.Config = b.ShownConfig(subject); b.result.Config == nil {
		return refuse(CodeNoSubject, "Subject '%s' not found among those with their own configuration.", subject)
	}
	if refusal := b.checkWritable(subject); refusal != nil {
		return refusal
	}
	b.erase(subjectKey(keyConfig, subject), b.OwnConfig(subject) != nil)
	return nil
}

// subjectsIn yields one subject, those of a context, or all for GlobalContext.
func (i *Image) subjectsIn(scope string) iter.Seq[Subject] {
	context, name := Split(scope)
	return func(yield func(Subject) bool) {
		if name != "" {
			yield(i.Subject(scope))
			return
		}
		prefix := scope
		if context == GlobalContext {
			prefix = ""
		}
		for subject, versions := range i.Subjects(prefix) {
			if (context == GlobalContext || ContextOf(subject) == context) && !yield(versions) {
				return
			}
		}
	}
}

func (b *batch) setMode(c Change) *Refusal {
	if c.Mode == Import && c.Force {
		b.releaseIDs(ContextOf(c.Subject))
	}
	if c.Mode == Import && !c.Force && b.Mode(c.Subject) != Import {
		for subject := range b.subjectsIn(c.Subject) {
			if subject.Exists(false) {
				return refuse(CodeNotPermitted, "%s has schemas, so it cannot be set to import. "+
					"Add force=true to import beside the existing subjects.", describe(c.Subject))
			}
		}
	}
	b.put(Record{Key: subjectKey(keyMode, c.Subject), Value: encode(modeValue{c.Subject, c.Mode})})
	return nil
}

// releaseIDs lets an import start again in a context whose schemas were all deleted permanently.
// It is the only way in which an id can get a second meaning, and it takes an operator's force=true.
func (b *batch) releaseIDs(context string) {
	if b.contexts.get(context).versions > 0 {
		return
	}
	if !b.retired.row(context).isEmpty() {
		b.add(noteRecord(context, noteKey{Note: noteReleasedIDs}, noteValue{}))
	}
}

func (b *batch) deleteMode(subject string) *Refusal {
	own := b.OwnMode(subject)
	if own == "" && !HasDefaults(subject) {
		return refuse(CodeNoSubject, "Subject '%s' not found among those with their own mode.", subject)
	}
	b.result.Mode = cmp.Or(own, ReadWrite)
	b.erase(subjectKey(keyMode, subject), own != "")
	return nil
}
