package logstore

import (
	"errors"

	"kaas/logstore/logfile"
	"kaas/logstore/partition"
	"kaas/logstore/producer"
	"kaas/logstore/segment"
	"kaas/logstore/validate"
)

// Errors that Append, Read and their like return, wrapped with topic and partition.
var (
	ErrCorruptMessage         = validate.ErrCorruptMessage
	ErrWrongCRC               = validate.ErrWrongCRC
	ErrMessageTooLarge        = validate.ErrMessageTooLarge
	ErrBatchTooLarge          = validate.ErrBatchTooLarge
	ErrInvalidRecord          = validate.ErrInvalidRecord
	ErrInvalidTimestamp       = validate.ErrInvalidTimestamp
	ErrUnsupportedMagic       = validate.ErrUnsupportedMagic
	ErrUnsupportedCompression = validate.ErrUnsupportedCompression
	ErrOutOfOrderSequence     = producer.ErrOutOfOrderSequence
	ErrInvalidProducerEpoch   = producer.ErrInvalidProducerEpoch
	ErrUnknownProducer        = errors.New("unknown producer id")
	ErrInvalidTxnState        = producer.ErrInvalidTxnState
	ErrUnverified             = producer.ErrUnverified
	ErrCoordinatorFenced      = producer.ErrCoordinatorFenced
	ErrNoProducerMemory       = producer.ErrNoMemory
	ErrOffsetOutOfRange       = partition.ErrOffsetOutOfRange
	ErrStorage                = segment.ErrStorage
	ErrStalled                = partition.ErrStalled
	ErrClosed                 = partition.ErrClosed
	ErrLogDirNotFound         = errors.New("no such log directory")
	ErrUnknownPartition       = errors.New("unknown partition")
	ErrFencedLeaderEpoch      = partition.ErrFencedLeaderEpoch
	// ErrWouldBlock is returned with NoWait instead of a wait for the volume. Try again off the event loop.
	ErrWouldBlock = logfile.ErrWouldBlock
)

// RecordError says what is wrong with one record of a refused batch, RejectedError what is wrong with the batch.
type (
	RecordError   = validate.RecordError
	RejectedError = validate.RejectedError
)
