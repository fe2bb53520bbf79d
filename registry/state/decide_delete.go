package state

import "slices"

func (b *batch) deleteVersion(c Change) *Refusal {
	version, refusal := b.Version(c.Subject, c.Version, true)
	switch {
	case refusal != nil:
		return refusal
	case version.Deleted && !c.Permanent && c.Version == Latest:
		return NoVersion(c.Subject, Latest)
	case version.Deleted && !c.Permanent:
		return refuse(CodeVersionDeleted, "Version %d of subject '%s' was soft deleted already. "+
			"Add permanent=true to remove it.", version.Number, c.Subject)
	}
	if refusal := b.checkWritable(c.Subject); refusal != nil {
		return refusal
	}
	if refusal := b.checkUnreferenced(version); refusal != nil {
		return refusal
	}
	if c.Permanent && !version.Deleted {
		return refuse(CodeVersionNotDeleted, "Version %d of subject '%s' was not deleted first. "+
			"Delete it without permanent=true, and then with it.", version.Number, c.Subject)
	}
	b.result.ID, b.result.Version = version.Schema.ID, version.Number
	if c.Permanent {
		b.eraseVersion(version)
	} else {
		b.eraseOrphans(schemaID{version.Schema.Context, version.Schema.ID})
		b.put(schemaRecord(c.Subject, version.Number, true, version.Schema))
	}
	b.eraseUnusedSettings(c.Subject)
	return nil
}

func (b *batch) deleteSubject(c Change) *Refusal {
	subject := b.Subject(c.Subject)
	switch {
	case !subject.Exists(true):
		return NoSubject(c.Subject)
	case !subject.Exists(false) && !c.Permanent:
		return refuse(CodeSubjectDeleted, "Subject '%s' was soft deleted already. "+
			"Add permanent=true to remove it.", c.Subject)
	}
	if refusal := b.checkWritable(c.Subject); refusal != nil {
		return refusal
	}
	versions := slices.Collect(subject.Versions(c.Permanent))
	for _, version := range versions {
		if refusal := b.checkUnreferenced(version); refusal != nil {
			return refusal
		}
	}
	if c.Permanent && subject.Exists(false) {
		return refuse(CodeSubjectNotDeleted, "Subject '%s' was not deleted first. "+
			"Delete it without permanent=true, and then with it.", c.Subject)
	}
	if !c.Permanent {
		// The record replaces that of an earlier deletion, so it must cover the deleted versions too.
		value := deleteSubjectValue{Subject: c.Subject, Version: &subject.all.last().Number}
		b.add(Record{Key: subjectKey(keyDeleteSubject, c.Subject), Value: encode(value)})
	}
	for _, version := range versions {
		if c.Permanent && b.bytes > partBytes {
			b.result.More = true
			return nil
		}
		if c.Permanent {
			b.eraseVersion(version)
		}
		b.result.Versions = append(b.result.Versions, version.Number)
	}
	b.eraseUnusedSettings(c.Subject)
	return nil
}

// eraseVersion deletes a version permanently.
func (b *batch) eraseVersion(v *Version) {
	s := v.Schema
	b.eraseOrphans(schemaID{s.Context, s.ID})
	b.erase(schemaKey(v.Subject, v.Number), true)
	if b.Schema(s.Context, s.ID) == nil {
		b.add(noteRecord(s.Context, noteKey{Note: noteRetiredID, ID: s.ID}, noteValue{Sum: s.sum[:]}))
	}
	if !b.Subject(v.Subject).Exists(true) {
		b.add(Record{Key: subjectKey(keyDeleteSubject, v.Subject)})
	}
}

// eraseUnusedSettings keeps the settings while the subject has a version, even a soft-deleted one.
func (b *batch) eraseUnusedSettings(subject string) {
	if b.Subject(subject).Exists(true) {
		return
	}
	b.erase(subjectKey(keyConfig, subject), b.OwnConfig(subject) != nil)
	b.erase(subjectKey(keyMode, subject), b.OwnMode(subject) != "")
}

// deleteContext keeps the context's highest id and its settings.
func (b *batch) deleteContext(context string) *Refusal {
	c := b.contexts.get(context)
	if c.versions > 0 {
		return refuse(CodeContextNotEmpty, "Context '%s' is not empty. Delete its subjects permanently first.",
			ContextName(context))
	}
	b.erase(contextRecord(context).Key, c.declared)
	return nil
}
