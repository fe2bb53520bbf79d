package crc32c

import "hash/crc32"

// A checksum is a polynomial over GF(2), stored with x⁰ in the highest bit. Appending n bytes
// multiplies the checksum of what came before by x⁸ⁿ, and adds their own.

// Combine returns the checksum of two runs of bytes, one after the other, from those of each.
func Combine(first, second uint32, secondBytes int) uint32 {
	for bit := 0; secondBytes>>bit != 0; bit++ {
		if secondBytes>>bit&1 != 0 {
			first = multiply(first, appending[bit])
		}
	}
	return first ^ second
}

// appending has, at index i, the factor for 2ⁱ bytes.
var appending = func() (factors [63]uint32) {
	factors[0] = 1 << (31 - 8)
	for i := 1; i < len(factors); i++ {
		factors[i] = multiply(factors[i-1], factors[i-1])
	}
	return factors
}()

// multiply is modulo the Castagnoli polynomial.
func multiply(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		product ^= b & -(a >> 31)
		b = b>>1 ^ crc32.Castagnoli&-(b&1) // times x
	}
	return product
}
