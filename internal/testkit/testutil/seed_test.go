package testutil

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The other tests also run this one in child processes, and read the cases that it logs.
func TestSubtestsShareTheSeed(t *testing.T) {
	for _, name := range []string{"first", "second"} {
		t.Run(name, func(t *testing.T) {
			seed := Seed(t)
			t.Run("inner", func(t *testing.T) {
				if got := Seed(t); got != seed {
					t.Errorf("the subtest has seed %d, its parent %d", got, seed)
				}
				sampled, skipped := Sample(t, 10_000), 0
				for !sampled() {
					skipped++
				}
				t.Logf("%s drew %d and skipped %d", name, Rand(t).Uint64(), skipped)
			})
		})
	}
}

// runChild runs TestSubtestsShareTheSeed outside the source tree.
func runChild(t *testing.T, seed string, flags ...string) (string, error) {
	t.Helper()
	self, err := os.Executable()
	Must(t, err)
	child := exec.Command(self, append([]string{"-test.v", "-test.run=ShareTheSeed"}, flags...)...)
	child.Dir = t.TempDir()
	child.Env = append(os.Environ(), "KAAS_NIGHTLY=", "KAAS_SEED="+seed)
	out, err := child.CombinedOutput()
	return string(out), err
}

// childCases returns the cases of each repetition, and the seed that the last one says to pass back.
func childCases(t *testing.T, seed string, flags ...string) (cases []string, lastSeed string) {
	t.Helper()
	out, err := runChild(t, seed, flags...)
	cases = regexp.MustCompile(`second drew .*`).FindAllString(out, -1)
	advice := regexp.MustCompile(`KAAS_SEED=(\d+) go test -run '\^TestSubtestsShareTheSeed\$' kaas/`).
		FindAllStringSubmatch(out, -1)
	if err != nil || len(cases) == 0 || len(advice) == 0 {
		t.Fatalf("%v\n%s", err, out)
	}
	return cases, advice[len(advice)-1][1]
}

func TestCasesDoNotDependOnOtherTests(t *testing.T) {
	together, _ := childCases(t, "", "-test.count=3")
	alone, _ := childCases(t, "", "-test.count=3", "-test.run=ShareTheSeed/second")
	if !slices.Equal(alone, together) {
		t.Errorf("alone: %q, with another test: %q", alone, together)
	}
}

func TestEachRepetitionCanBeRepeated(t *testing.T) {
	for _, setting := range []string{"", "random"} {
		cases, seed := childCases(t, setting, "-test.count=2")
		if cases[0] == cases[1] {
			t.Errorf("KAAS_SEED=%s: both repetitions have the cases %q", setting, cases[0])
		}
		again, _ := childCases(t, seed, "-test.count=2")
		if want := []string{cases[1], cases[1]}; !slices.Equal(again, want) {
			t.Errorf("KAAS_SEED=%s gives %q, want %q", seed, again, want)
		}
	}
}

func TestRandomSeedsDiffer(t *testing.T) {
	_, first := childCases(t, "random")
	_, second := childCases(t, "random")
	if first == second {
		t.Errorf("both runs have the seed %s", first)
	}
}

func TestBadSeedIsRefused(t *testing.T) {
	for _, seed := range []string{"abc", "-1", "18446744073709551616"} {
		out, err := runChild(t, seed)
		if err == nil || !strings.Contains(out, fmt.Sprintf("KAAS_SEED is %q; it must be", seed)) {
			t.Errorf("KAAS_SEED=%s: %v\n%s", seed, err, out)
		}
	}
}

func TestSeedsCountUp(t *testing.T) {
	t.Setenv("KAAS_SEED", "")
	if got, want := Seeds(t, 2, 9), []uint64{Seed(t), Seed(t) + 1, 9}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestSeedOverrides(t *testing.T) {
	t.Setenv("KAAS_SEED", "7")
	if got := Seeds(t, 2, 9); !slices.Equal(got, []uint64{7}) {
		t.Errorf("a search has the seeds %v, want 7 alone", got)
	}
	if unset, set := SeedOr(t, 0), SeedOr(t, 3); unset != 7 || set != 3 {
		t.Errorf("%d without a flag and %d with one, want 7 and 3", unset, set)
	}
}

func TestSeedIsTheHashOfThePackage(t *testing.T) {
	t.Setenv("KAAS_SEED", "")
	want, err := hashSources(".")
	Must(t, err)
	t.Chdir(t.TempDir())
	if got, _ := newSeedTable().assign(t); got != want {
		t.Errorf("got %d, want %d", got, want)
	}
}

func TestOnlyGoSourcesChangeTheHash(t *testing.T) {
	hashWith := func(name, text string) uint64 {
		dir := t.TempDir()
		Must(t, os.WriteFile(filepath.Join(dir, "a.go"), []byte("package a"), 0o644))
		Must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		hash, err := hashSources(dir)
		Must(t, err)
		return hash
	}
	plain := hashWith("a.go", "package a")
	for name, want := range map[string]bool{
		"a.go": true, "a_test.go": true,
		"README.md": false, "bin/b.go": false, ".#a.go": false, "_b.go": false, "dir.go/b.go": false,
	} {
		if got := hashWith(name, "package b") != plain; got != want {
			t.Errorf("%s changes the hash: %v, want %v", name, got, want)
		}
	}
	if _, err := hashSources(filepath.Join(t.TempDir(), "missing")); err != nil {
		t.Errorf("without sources: %v", err)
	}
}
