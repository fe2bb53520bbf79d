package limits

// Checks of records against JSON Schemas.
const (
	// RecordCheckJSONValues is the number of values and property names in a JSON record that is
	// checked. The check keeps 12 bytes for each, and a usual record of 20 MB has that many.
	RecordCheckJSONValues = 1 << 21
	// RecordCheckPatternMs is the longest match of a pattern that looks around or refers back. Such a
	// pattern can take exponential time, and a usual one takes microseconds. The steps of a small
	// record end a match sooner.
	RecordCheckPatternMs = 100
)
