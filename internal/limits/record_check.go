package limits

import "time"

// Checks of records against their schemas.
const (
	// RecordCheckDepth is how deeply a JSON record may be nested in a topic with schema validation,
	// as in Jackson. Avro may have 200 levels and Protobuf 100, because their libraries read no more.
	RecordCheckDepth = 1_000
	// RecordCheckSteps is the work that the check of any key or value may take. A step is about the
	// visit of one field.
	RecordCheckSteps = 20_000
	// RecordCheckStepsPerByte is the work that each of its bytes adds to that.
	RecordCheckStepsPerByte = 100
	// RecordEmptyValues is how many items and records without any bytes an Avro key or value may have,
	// and each of its bytes adds one. A few bytes can stand for billions, and a consumer builds each.
	RecordEmptyValues = 1 << 20
	// RecordCheckBatchSteps is the work for all records of one batch. It is a few seconds, and
	// such long checks share half of the broker's decoders. Beyond it the batch gets MESSAGE_TOO_LARGE.
	RecordCheckBatchSteps = 200_000_000
	// RecordCheckWait is how long a Produce request may wait for the registry, and for the compilation
	// of its schemas. It then gets REQUEST_TIMED_OUT, which clients retry.
	RecordCheckWait = 10 * time.Second
)
