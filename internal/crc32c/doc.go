// Package crc32c is the checksum of record batches (RFC 3720, appendix B.4), for those that are large.
//
// hash/crc32 keeps one unit of a processor busy, that of the CRC32 instruction. Where there is VPCLMULQDQ, the unit of carry-less
// multiplication sums half of each block meanwhile. All other processors, and what is shorter than a block, are left to hash/crc32.
//
// It owns no goroutines and no locks.
package crc32c
