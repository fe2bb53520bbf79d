package limits

const (
	// AuditRefusalsPerSecond is how many audit lines about denials and refused requests are written
	// in a second. More are counted, so that a client without rights cannot fill the disk.
	AuditRefusalsPerSecond = 1000
	// AuditFailedEntries is how many failed entries of one request get an audit line each.
	AuditFailedEntries = 100
	// AuditStringBytes is the length at which a string in an audit line is cut.
	AuditStringBytes = 1024
	// AuditLineValues is how many values, such as partitions or configs, one audit line lists.
	AuditLineValues = 1000
)
