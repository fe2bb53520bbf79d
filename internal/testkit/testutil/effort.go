package testutil

// Effort chooses how much a test does, such as its number of rounds: nightly in make nightly, else usual.
func Effort[T any](usual, nightly T) T {
	if IsNightly() {
		return nightly
	}
	return usual
}
