package testutil

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// repetitionStride separates the seeds of the repetitions of go test -count. It is large because
// searches count up from their seed.
const repetitionStride = 1 << 32

// Seed returns the seed of a test's random choices, and logs how to repeat them.
//
// The seed is a hash of the package's Go files, so every checkout of a commit runs the same cases.
// Each repetition of go test -count gets another seed. KAAS_SEED=N sets the seed of all tests and
// repetitions, and KAAS_SEED=random replaces the hash by a random number. Further calls in a test
// and its subtests return the same seed, so one number repeats the whole test.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed, isNew := seeds.assign(t)
	if isNew {
		t.Logf("to repeat, with the same tags and flags: %s", repeatCommand(t, fmt.Sprint(seed)))
	}
	return seed
}

// SeedOr returns the value of a test's own seed flag, or Seed if that is 0.
func SeedOr(t testing.TB, flagValue uint64) uint64 {
	t.Helper()
	if flagValue != 0 {
		return flagValue
	}
	return Seed(t)
}

// Seeds returns the seeds of a search's runs: n that count up from Seed, then the fixed ones.
// With KAAS_SEED=N it returns N alone. The caller names the seed of a run that fails.
func Seeds(t testing.TB, n int, fixed ...uint64) []uint64 {
	t.Helper()
	first, _ := seeds.assign(t)
	t.Logf("to repeat the run with seed N, with the same tags and flags: %s", repeatCommand(t, "N"))
	if seedIsPinned() {
		return []uint64{first}
	}
	var all []uint64
	for i := range uint64(n) {
		all = append(all, first+i)
	}
	return append(all, fixed...)
}

// Source returns a stream of random bytes that depends on Seed and the test's name.
// Each call starts the stream again.
func Source(t testing.TB) *rand.ChaCha8 {
	t.Helper()
	return rand.NewChaCha8(sha256.Sum256(fmt.Appendf(nil, "%d %s", Seed(t), t.Name())))
}

// Rand returns a generator on Source, for one goroutine.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(Source(t))
}

// seedIsRandom reports whether KAAS_SEED=random asks for new cases.
func seedIsRandom() bool { return os.Getenv("KAAS_SEED") == "random" }

func seedIsPinned() bool { return os.Getenv("KAAS_SEED") != "" && !seedIsRandom() }

func repeatCommand(t testing.TB, seed string) string {
	test, _, _ := strings.Cut(t.Name(), "/")
	command := fmt.Sprintf("KAAS_SEED=%s go test -run '^%s$' %s", seed, test, testedPackage())
	if IsNightly() {
		return "KAAS_NIGHTLY=1 " + command
	}
	return command
}

// seedTable has the seeds of tests by name. Package testing does not tell which repetition is
// running, so the table counts how often each name has started.
type seedTable struct {
	mu sync.Mutex
	// +checklocks:mu
	running map[string]uint64
	// +checklocks:mu
	started map[string]uint64
}

var seeds = newSeedTable()

func newSeedTable() *seedTable {
	return &seedTable{running: map[string]uint64{}, started: map[string]uint64{}}
}

// assign returns the seed that t or one of its parents has, or else gives t one.
func (s *seedTable) assign(t testing.TB) (seed uint64, isNew bool) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := t.Name(); name != "."; name = path.Dir(name) {
		if seed, ok := s.running[name]; ok {
			return seed, false
		}
	}
	seed, err := seedOfRepetition(s.started[t.Name()])
	Must(t, err)
	s.started[t.Name()]++
	s.running[t.Name()] = seed
	t.Cleanup(func() { s.release(t.Name()) })
	return seed, true
}

func (s *seedTable) release(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.running, name)
}

var randomSeed = uint64(rand.Uint32())

func seedOfRepetition(repetition uint64) (uint64, error) {
	if seedIsPinned() {
		text := os.Getenv("KAAS_SEED")
		seed, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return 0, fmt.Errorf(`KAAS_SEED is %q; it must be an unsigned 64-bit number or "random"`, text)
		}
		return seed, nil
	}
	if seedIsRandom() {
		return randomSeed + repetition*repetitionStride, nil
	}
	hash, err := packageHash()
	if err != nil {
		return 0, fmt.Errorf("deriving a seed from the sources: %w; set KAAS_SEED to a number", err)
	}
	return hash + repetition*repetitionStride, nil
}
