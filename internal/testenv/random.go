package testenv

import (
	"hash/crc32"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// freshSeeds limits fresh seeds, so that tests can convert them to int and add to them.
const freshSeeds = 1 << 30

// SeedOr returns the seed for a random test. LEAT_SEED is a number, or "fresh" for a different seed each time. If it is
// empty, the seed is the fixed one, so that the test has the same input in every run. A test that fails with another
// seed logs the command that runs it again.
func SeedOr(t testing.TB, fixed uint64) uint64 {
	t.Helper()
	seed := chooseSeed(t, fixed)
	t.Cleanup(func() {
		if t.Failed() && seed != fixed {
			t.Logf("run again with: LEAT_SEED=%d go test %s -run '^%s$'", seed, testedPackage(),
				strings.ReplaceAll(t.Name(), "/", "$/^"))
		}
	})
	return seed
}

// chooseSeed returns the seed that LEAT_SEED asks for, or else the fixed one.
func chooseSeed(t testing.TB, fixed uint64) uint64 {
	t.Helper()
	text := os.Getenv("LEAT_SEED")
	if text == "" {
		return fixed
	}
	seed := rand.Uint64N(freshSeeds)
	if text != "fresh" {
		var err error
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf(`LEAT_SEED is %q, want a number or "fresh"`, text)
		}
	}
	return seed
}

// Seed is SeedOr with a fixed seed that is derived from the name of the test, so that subtests have different ones.
func Seed(t testing.TB) uint64 {
	t.Helper()
	return SeedOr(t, seedOfName(t))
}

// QuietSeed is like Seed, for a test that logs its own command to run it again.
func QuietSeed(t testing.TB) uint64 {
	t.Helper()
	return chooseSeed(t, seedOfName(t))
}

func seedOfName(t testing.TB) uint64 {
	return uint64(crc32.ChecksumIEEE([]byte(t.Name()))) % freshSeeds
}

// Seeds returns n consecutive seeds. The first is that of SeedOr, with 0 as the fixed one.
func Seeds(t testing.TB, n int) iter.Seq[uint64] {
	t.Helper()
	first := SeedOr(t, 0)
	return func(yield func(uint64) bool) {
		for i := range uint64(n) {
			if !yield(first + i) {
				return
			}
		}
	}
}

// Rand returns a random number generator that starts from the Seed of a test. It is not safe for concurrent use.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}

// testedPackage returns the package under test in the form that the go command accepts in the root of the module.
func testedPackage() string {
	root, inside := module()
	if root == "" {
		return "."
	}
	return "./" + inside
}

// module finds the root of the module and the package under test in it: tests run in the
// directory of their package. root is "" outside of a module.
func module() (root, inside string) {
	directory, err := os.Getwd()
	if err != nil {
		return "", ""
	}
	for root = directory; root != filepath.Dir(root); root = filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			return root, filepath.ToSlash(strings.TrimPrefix(directory[len(root):], string(filepath.Separator)))
		}
	}
	return "", ""
}
