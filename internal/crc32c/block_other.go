//go:build !amd64

package crc32c

import "hash/crc32"

const hasBlocks = false

func updateBlock(sum uint32, b *[blockBytes]byte) uint32 { return crc32.Update(sum, table, b[:]) }
