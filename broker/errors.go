package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/errcode"
)

// kafkaError is the Kafka error for err on the data path, or nil for nil. The caller logs the cause
// of UNKNOWN_SERVER_ERROR.
func kafkaError(err error) *kerr.Error { return errcode.Data.Of(err) }

// errorCode is kafkaError as the number on the wire, or 0 for nil.
func errorCode(err error) int16 { return errcode.Data.Code(err) }
