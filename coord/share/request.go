package share

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
)

// Op is what a StateRequest asks for. The numbers are part of the protocol between brokers.
type Op int8

// The first five are the methods of Store.
const (
	OpInitialize Op = 1
	OpRead       Op = 2
	OpWrite      Op = 3
	OpDelete     Op = 4
	OpSummary    Op = 5
	// OpRestore stores State, unless the stored one has the same CreatedMs and thus stems from it.
	OpRestore Op = 6
	// OpReplaced goes to the leader of the partition; see Store.Watch.
	OpReplaced Op = 7
)

// StateRequest is one call of a share coordinator.
type StateRequest struct {
	Op  Op
	Key Key
	// State has the arguments: the change of a write, and otherwise the fields of the same names.
	State State
	// StaleEpoch is a stored leader epoch that does not fence this read, or 0.
	StaleEpoch int32
}

// Marshal returns the request as it is sent to another broker.
func (r *StateRequest) Marshal() []byte {
	b := make([]byte, 0, 96+len(r.Key.Group)+batchBytes*len(r.State.Batches))
	b = kbin.AppendInt32(appendKey(b, int16(r.Op), r.Key), r.StaleEpoch)
	return appendValue(b, snapshotRecord, 0, &r.State, 0)
}

// Unmarshal is the reverse of Marshal. It ignores bytes after the known fields.
func (r *StateRequest) Unmarshal(b []byte) error {
	reader := kbin.Reader{Src: b}
	op, key := readKey(&reader)
	key.Group = strings.Clone(key.Group)
	r.Op, r.Key, r.StaleEpoch = Op(op), key, reader.Int32()
	_, err := readValue(&reader, snapshotRecord, &r.State)
	return err
}
