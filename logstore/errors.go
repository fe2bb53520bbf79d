package logstore

import (
	"errors"

	"kaas/logstore/logfile"
	"kaas/logstore/partition"
	"kaas/logstore/producer"
	"kaas/logstore/segment"
)

// Errors that Append, Read and their like return, wrapped with topic and partition.
var (
	ErrCorruptMessage         = partition.ErrCorruptMessage
	ErrWrongCRC               = partition.ErrWrongCRC
	ErrMessageTooLarge        = partition.ErrMessageTooLarge
	ErrBatchTooLarge          = partition.ErrBatchTooLarge
	ErrInvalidRecord          = partition.ErrInvalidRecord
	ErrInvalidTimestamp       = partition.ErrInvalidTimestamp
	ErrUnsupportedMagic       = partition.ErrUnsupportedMagic
	ErrUnsupportedCompression = partition.ErrUnsupportedCompression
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
	RecordError   = partition.RecordError
	RejectedError = partition.RejectedError
)
