package crc32c

import "golang.org/x/sys/cpu"

var hasBlocks = cpu.X86.HasAVX2 && cpu.X86.HasSSE42 && cpu.X86.HasPCLMULQDQ && hasVPCLMULQDQ()

// hasVPCLMULQDQ asks CPUID: package cpu tells of it only together with AVX-512.
func hasVPCLMULQDQ() bool

// updateBlock is crc32.Update.
//
//go:noescape
func updateBlock(sum uint32, b *[blockBytes]byte) uint32
