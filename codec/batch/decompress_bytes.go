package batch

// DecompressBytes returns the plain form of bytes outside a batch that use a batch's framing. It
// fails with ErrTooLarge beyond maxBytes. It may block; do not call it on an event loop.
func DecompressBytes(src []byte, codec Compression, maxBytes int) ([]byte, error) {
	return decompress(nil, src, codec, maxBytes)
}
