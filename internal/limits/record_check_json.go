package limits

// Checks of records against JSON Schemas.
const (
	// RecordCheckJSONValues is the number of values and property names in a JSON record that is
	// checked. The check keeps 12 bytes for each, and a usual record of 20 MB has that many.
	RecordCheckJSONValues = 1 << 21
	// RecordCheckPatternBytes is the memory for the match of a pattern with a backreference, or with
	// counts in the tens of thousands. Other patterns need none that grows with the text.
	RecordCheckPatternBytes = 4 << 20
)
