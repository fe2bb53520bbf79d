package errcode

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/codec/batch"
	"kaas/coord"
	"kaas/logstore"
	"kaas/meta"
)

// Scope is a kind of request.
type Scope uint8

// The scopes. A row of the table holds a set of them.
const (
	// Data is Produce, Fetch, ListOffsets and OffsetForLeaderEpoch.
	Data Scope = 1 << iota
	// Admin is the requests of package admin.
	Admin
	// Markers is WriteTxnMarkers.
	Markers
)

// table is searched from the top, so for an error that wraps several causes the first row wins.
var table = []struct {
	cause  error
	code   *kerr.Error
	scopes Scope
}{
	{logstore.ErrCorruptMessage, kerr.CorruptMessage, Data},
	{logstore.ErrMessageTooLarge, kerr.MessageTooLarge, Data},
	{logstore.ErrBatchTooLarge, kerr.RecordListTooLarge, Data},
	{logstore.ErrInvalidTimestamp, kerr.InvalidTimestamp, Data},
	{logstore.ErrInvalidRecord, kerr.InvalidRecord, Data},
	{batch.ErrRecordTooLarge, kerr.InvalidRecord, Data},
	{logstore.ErrUnsupportedMagic, kerr.UnsupportedForMessageFormat, Data},
	{logstore.ErrUnsupportedCompression, kerr.UnsupportedCompressionType, Data},
	{logstore.ErrOutOfOrderSequence, kerr.OutOfOrderSequenceNumber, Data},
	{logstore.ErrInvalidProducerEpoch, kerr.InvalidProducerEpoch, Data | Markers},
	{logstore.ErrUnknownProducer, kerr.UnknownProducerID, Data},
	{logstore.ErrInvalidTxnState, kerr.InvalidTxnState, Data},
	{logstore.ErrUnverified, kerr.InvalidTxnState, Data},
	{logstore.ErrCoordinatorFenced, kerr.TransactionCoordinatorFenced, Data | Markers},
	{logstore.ErrOffsetOutOfRange, kerr.OffsetOutOfRange, Data | Admin},
	{logstore.ErrLogDirNotFound, kerr.LogDirNotFound, Admin},
	{logstore.ErrUnknownPartition, kerr.UnknownTopicOrPartition, Admin},
	{logstore.ErrNoProducerMemory, kerr.NotEnoughReplicas, Data},
	// Producers retry this code, so they wait for the promotion within their delivery timeout.
	{logstore.ErrMirrored, kerr.NotEnoughReplicas, Data},
	{logstore.ErrMirrored, kerr.PolicyViolation, Admin | Markers},

	// A marker for __consumer_offsets goes through the group coordinator. Its sender addresses a
	// partition leader, so it expects a leader's error.
	{coord.ErrNotCoordinator, kerr.NotLeaderForPartition, Markers},
	{coord.ErrLoading, kerr.NotLeaderForPartition, Markers},
	{coord.ErrOverloaded, kerr.NotLeaderForPartition, Markers},
	{coord.ErrStalled, kerr.NotLeaderForPartition, Markers},
	{coord.ErrLogFailed, kerr.NotLeaderForPartition, Markers},

	// Another broker has taken the partition over, or will.
	{logstore.ErrFenced, kerr.NotLeaderForPartition, Data | Admin | Markers},
	// A stalled disk may recover. NOT_LEADER_OR_FOLLOWER makes the client refresh its metadata and
	// retry, so it also finds a leader elsewhere.
	{logstore.ErrStalled, kerr.NotLeaderForPartition, Data | Admin | Markers},
	// The partition was closed during the request: its topic is being deleted, or the broker stops.
	{logstore.ErrClosed, kerr.NotLeaderForPartition, Data | Admin | Markers},
	{logstore.ErrStorage, kerr.KafkaStorageError, Data | Admin | Markers},
	// The leader epoch changed between the check and the append.
	{logstore.ErrFencedLeaderEpoch, kerr.NotLeaderForPartition, Data},

	{meta.ErrForbidden, kerr.ClusterAuthorizationFailed, Data | Admin},
	{meta.ErrAlreadyExists, kerr.TopicAlreadyExists, Data | Admin},
	{meta.ErrNotFound, kerr.UnknownTopicOrPartition, Data | Admin},
	{meta.ErrInvalid, kerr.InvalidRequest, Admin},

	{context.DeadlineExceeded, kerr.RequestTimedOut, Data | Admin},
	{context.Canceled, kerr.RequestTimedOut, Data | Admin},
}

// Of returns the Kafka error for err, or nil for nil. An error without a row in the scope is
// UNKNOWN_SERVER_ERROR, and the caller should log its cause.
//
// In Data and Markers, an error that wraps a *kerr.Error keeps that code. Admin handlers have an
// error type of their own for this purpose, which also carries a message.
func (s Scope) Of(err error) *kerr.Error {
	if err == nil {
		return nil
	}
	if code, ok := errors.AsType[*kerr.Error](err); ok && s != Admin {
		return code
	}
	for i := range table {
		if row := &table[i]; row.scopes&s != 0 && errors.Is(err, row.cause) {
			return row.code
		}
	}
	return kerr.UnknownServerError
}

// Code is Of as the number on the wire. It returns 0 for nil.
func (s Scope) Code(err error) int16 {
	if code := s.Of(err); code != nil {
		return code.Code
	}
	return 0
}
