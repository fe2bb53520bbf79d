package partition

// MERGED validate says whether records may be appended, as far as that can be seen without a partition's state: magic, CRC,
// sizes, counts, and the fields, offsets, timestamps and keys of every record, compressed or not. It matches
// UnifiedLog.analyzeAndValidateRecords and LogValidator; docs/reference/differences.md lists the differences.
//
// It is not the place of producer state, epochs or offsets. It changes only the timestamp fields of a batch header, and the CRC.
//
// It owns no goroutines and has no locks. Nothing allocates unless records are refused.
