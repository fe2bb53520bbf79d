package state

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
)

// Apply replays a record, and keeps none of its bytes. The offset is -1 for a record that this
// broker has decided and not yet appended. An error says why the record was skipped.
func (e *Editor) Apply(offset int64, r Record) error {
	err := e.apply(offset, r)
	if err != nil {
		e.image.counts.Skipped++
	}
	return err
}

func (e *Editor) apply(offset int64, r Record) error {
	var k anyKey
	if err := json.Unmarshal(r.Key, &k); err != nil {
		if k.Type == keySchema || k.Type == "" && bytes.Contains(r.Key, []byte(`"SCHEMA"`)) {
			return e.unreadable(offset, fmt.Errorf("its key: %w", err))
		}
		return fmt.Errorf("the key is not one of a schema registry: %w", err)
	}
	// Redpanda lets all nodes write, and a record counts only if it got the offset that its writer
	// expected. A tombstone repeats the key of the record that it removes.
	if k.Seq != nil && r.Value != nil && offset >= 0 && *k.Seq != offset {
		return fmt.Errorf("the record was meant for offset %d, so its writer had lost a race", *k.Seq)
	}
	k.Subject = Canonical(k.Subject)
	switch k.Type {
	case keySchema:
		return e.applySchema(offset, k, r)
	case keyConfig:
		return e.applyConfig(k.Subject, r)
	case keyMode:
		return e.applyMode(k.Subject, r)
	case keyContext:
		e.applyContext(ParseContext(k.Context), r)
		return nil
	case keyDeleteSubject:
		return e.applyDeleteSubject(k.Subject, r)
	case keyClearSubject:
		e.applyClearSubject(k.Subject, r)
		return nil
	case keyNoop:
		return e.applyNote(k, r)
	}
	return fmt.Errorf("the key type %.60q is unknown", k.Type)
}

// unreadable stops registrations, because the record may have had an id that clients know.
func (e *Editor) unreadable(offset int64, cause error) error {
	err := fmt.Errorf("a SCHEMA record is unreadable: %w", cause)
	e.Lost(offset, err)
	return err
}

func (e *Editor) applySchema(offset int64, k anyKey, r Record) error {
	context, name := Split(k.Subject)
	var value schemaValue
	if r.Value != nil {
		if err := json.Unmarshal(r.Value, &value); err != nil {
			return e.unreadable(offset, fmt.Errorf("subject %.200q, version %d: %w", k.Subject, k.Version, err))
		}
		if name == "" || k.Version < 1 || value.ID == nil || *value.ID < 0 || value.Text == "" {
			return e.unreadable(offset, fmt.Errorf("subject %.200q, version %d: the subject, the version, "+
				"the id or the schema is missing", k.Subject, k.Version))
		}
	}
	own := schemaKey(k.Subject, k.Version)
	replaced := e.image.Subject(k.Subject).Version(k.Version)
	e.noteSpelling(own, r, replaced != nil)
	// Compaction will drop the earlier record, even if this one is skipped.
	if replaced != nil {
		e.removeVersion(replaced)
	}
	if r.Value == nil {
		return nil
	}
	content := value.canonical()
	schema := e.image.Schema(context, *value.ID)
	if schema == nil {
		schema = newSchema(context, *value.ID, value.guid(), content, value.Identity)
	} else if !schema.means(content) {
		e.orphan(string(own), e.image.spellingsOf(string(own), true), schemaID{context, schema.ID})
		return fmt.Errorf("version %d of subject %.200q has id %d, which belongs to another schema",
			k.Version, k.Subject, schema.ID)
	}
	e.addVersion(&Version{Subject: k.Subject, Number: k.Version, Deleted: value.Deleted, Schema: schema})
	return nil
}

func (e *Editor) applyConfig(subject string, r Record) error {
	var config *Config
	if r.Value != nil {
		config = new(Config)
		if err := json.Unmarshal(r.Value, config); err != nil {
			return fmt.Errorf("the configuration of %.200q is unreadable: %w", subject, err)
		}
	}
	previous := e.image.OwnConfig(subject)
	e.noteSpelling(subjectKey(keyConfig, subject), r, previous != nil)
	e.image.bytes += config.Bytes() - previous.Bytes()
	if config == nil {
		unset(e, &e.image.configs, subject)
		return nil
	}
	set(e, &e.image.configs, subject, config)
	return nil
}

func (e *Editor) applyMode(subject string, r Record) error {
	var value modeValue
	if r.Value != nil {
		if err := json.Unmarshal(r.Value, &value); err != nil {
			return fmt.Errorf("the mode of %.200q is unreadable: %w", subject, err)
		}
	}
	e.noteSpelling(subjectKey(keyMode, subject), r, e.image.OwnMode(subject) != "")
	if value.Mode == "" {
		unset(e, &e.image.modes, subject)
		return nil
	}
	set(e, &e.image.modes, subject, value.Mode)
	return nil
}

func (e *Editor) applyContext(context string, r Record) {
	e.noteSpelling(contextRecord(context).Key, r, e.image.contexts.get(context).declared)
	e.editContext(context, func(c *contextState) { c.declared = r.Value != nil })
}

// applyDeleteSubject affects only earlier records, so its tombstone has nothing to undo.
func (e *Editor) applyDeleteSubject(subject string, r Record) error {
	if r.Value == nil {
		return nil
	}
	var value deleteSubjectValue
	if err := json.Unmarshal(r.Value, &value); err != nil {
		return fmt.Errorf("the deletion of %.200q is unreadable: %w", subject, err)
	}
	highest := int32(math.MaxInt32)
	if value.Version != nil {
		highest = *value.Version
	}
	for _, version := range slices.Collect(e.image.Subject(subject).Versions(false)) {
		if version.Number <= highest {
			e.removeVersion(version)
			e.addVersion(&Version{Subject: subject, Number: version.Number, Deleted: true, Schema: version.Schema})
		}
	}
	return nil
}

// applyClearSubject drops the soft-deleted versions of a subject or a context. Confluent writes the
// record before an import, which may then use their ids. kaas never writes it.
func (e *Editor) applyClearSubject(scope string, r Record) {
	if r.Value == nil {
		return
	}
	var cleared []*Version
	for subject := range e.image.subjectsIn(scope) {
		for version := range subject.Versions(true) {
			if version.Deleted {
				cleared = append(cleared, version)
			}
		}
	}
	for _, version := range cleared {
		own := string(schemaKey(version.Subject, version.Number))
		e.orphan(own, e.image.spellingsOf(own, true), schemaID{id: noID})
		e.removeVersion(version)
	}
}

func (e *Editor) applyNote(k anyKey, r Record) error {
	if k.Note == "" || r.Value == nil {
		return nil
	}
	var value noteValue
	if err := json.Unmarshal(r.Value, &value); err != nil {
		return fmt.Errorf("the NOOP record %.60q is unreadable: %w", k.Note, err)
	}
	i, context := &e.image, ContextOf(k.Subject)
	switch k.Note {
	case noteHighestID:
		e.editContext(context, func(c *contextState) {
			c.recordedID = max(c.recordedID, value.ID)
			c.highestID = max(c.highestID, value.ID)
		})
	case noteRetiredID:
		if len(value.Sum) != len(Sum{}) {
			return errors.New("the record of a retired id has no hash")
		}
		setCell(e, &i.retired, context, k.ID, Sum(value.Sum))
	case noteReleasedIDs:
		for id := range maps.Collect(i.retired.row(context).all()) { // a copy, since the row changes
			unsetCell(e, &i.retired, context, id)
		}
	case noteSkippedIDs:
		set(e, &i.skips, k.Event, struct{}{})
		i.idFloor = max(i.idFloor, value.ID)
	case noteAcceptedLoss:
		e.accept(k.Offset)
	default:
		return fmt.Errorf("the NOOP record %.60q is of a later release", k.Note)
	}
	return nil
}
