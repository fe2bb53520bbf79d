package state

import (
	"encoding/base64"
	"encoding/hex"

	"github.com/google/uuid"

	"kaas/registry/format"
)

// The types of keys.
const (
	keySchema        = "SCHEMA"
	keyConfig        = "CONFIG"
	keyMode          = "MODE"
	keyContext       = "CONTEXT"
	keyDeleteSubject = "DELETE_SUBJECT"
	keyClearSubject  = "CLEAR_SUBJECT"
	keyNoop          = "NOOP"
)

// What only kaas stores is in NOOP records, which other registries ignore. The member "kaas" of the
// key says what a record is.
const (
	// noteHighestID keeps a context's highest id once no SCHEMA record has it.
	noteHighestID = "highestId"
	// noteRetiredID keeps the Sum of a permanently deleted id, so that IMPORT cannot give the id to
	// another schema.
	noteRetiredID = "retiredId"
	// noteReleasedIDs cancels the earlier noteRetiredID records of a context.
	noteReleasedIDs = "releasedIds"
	// noteSkippedIDs has the id above which all contexts continue after an event.
	noteSkippedIDs = "skippedIds"
	// noteAcceptedLoss says that an operator has accepted the loss at an offset.
	noteAcceptedLoss = "acceptedLoss"
)

// anyKey has the members of all keys that are read.
type anyKey struct {
	Type    string `json:"keytype"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	Context string `json:"context"`
	// Seq is the offset that Redpanda expected the record to get.
	Seq *int64 `json:"seq"`

	Note   string `json:"kaas"`
	ID     int32  `json:"id"`
	Event  string `json:"event"`
	Offset int64  `json:"offset"`
}

func schemaKey(subject string, version int32) []byte {
	return encode(struct {
		Type    string `json:"keytype"`
		Subject string `json:"subject"`
		Version int32  `json:"version"`
		Magic   int    `json:"magic"`
	}{keySchema, subject, version, 1})
}

// subjectKey is the key of the types that have nothing but a subject.
func subjectKey(keyType, subject string) []byte {
	return encode(struct {
		Type    string  `json:"keytype"`
		Subject *string `json:"subject"`
		Magic   int     `json:"magic"`
	}{keyType, nullable(subject), 0})
}

func nullable(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

type contextValue struct {
	Tenant  string `json:"tenant"`
	Context string `json:"context"`
}

func contextRecord(context string) Record {
	value := contextValue{"default", context}
	return Record{Value: encode(value), Key: encode(struct {
		Type string `json:"keytype"`
		contextValue
		Magic int `json:"magic"`
	}{keyContext, value, 0})}
}

type noteKey struct {
	Type    string  `json:"keytype"`
	Subject *string `json:"subject"`
	Magic   int     `json:"magic"`
	Note    string  `json:"kaas"`
	ID      int32   `json:"id,omitempty"`
	Event   string  `json:"event,omitempty"`
	Offset  int64   `json:"offset,omitempty"`
}

type noteValue struct {
	ID  int32  `json:"id,omitempty"`
	Sum []byte `json:"sha256,omitempty"`
}

func noteRecord(context string, k noteKey, value noteValue) Record {
	k.Type, k.Subject = keyNoop, nullable(Join(context, ""))
	return Record{Key: encode(k), Value: encode(value)}
}

type schemaValue struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	ID      *int32 `json:"id"`
	MD5     string `json:"md5,omitempty"`
	GUID    string `json:"guid,omitempty"`
	Content
	Deleted bool `json:"deleted"`
	// Identity is equal for different texts of one schema. It only helps to reuse an id.
	Identity string `json:"kaasIdentity,omitempty"`
}

func schemaRecord(subject string, version int32, deleted bool, s *Schema) Record {
	value := schemaValue{
		Subject: subject, Version: version, ID: &s.ID, MD5: base64.StdEncoding.EncodeToString(s.GUID[:]),
		Content: s.Content(), Deleted: deleted, Identity: s.identity,
	}
	if value.Type == format.Avro {
		value.Type = ""
	}
	return Record{Key: schemaKey(subject, version), Value: encode(value)}
}

// guid prefers what the record says, so that a schema keeps its GUID when it moves to kaas.
func (v *schemaValue) guid() uuid.UUID {
	for _, decode := range []func(string) ([]byte, error){base64.StdEncoding.DecodeString, hex.DecodeString} {
		if sum, err := decode(v.MD5); err == nil && len(sum) == len(uuid.UUID{}) {
			return uuid.UUID(sum)
		}
	}
	if guid, err := uuid.Parse(v.GUID); err == nil {
		return guid
	}
	return v.Content.guid()
}

type configValue struct {
	Subject string `json:"subject,omitempty"`
	Config
}

type modeValue struct {
	Subject string `json:"subject,omitempty"`
	Mode    Mode   `json:"mode"`
}

// deleteSubjectValue soft-deletes the versions up to Version, or all if it has none.
type deleteSubjectValue struct {
	Subject string `json:"subject"`
	Version *int32 `json:"version"`
}
