package testenv

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// failing stands for a test that fails.
type failing struct {
	testing.TB
	ends   []func()
	logged string
}

func (f *failing) Helper()          {}
func (f *failing) Failed() bool     { return true }
func (f *failing) Name() string     { return "TestOne/of many" }
func (f *failing) Cleanup(e func()) { f.ends = append(f.ends, e) }
func (f *failing) Logf(format string, args ...any) {
	f.logged += fmt.Sprintf(format, args...)
}

func (f *failing) Fatalf(format string, args ...any) {
	f.Logf(format, args...)
	runtime.Goexit()
}

func TestSeedRunsAgain(t *testing.T) {
	t.Setenv("LEAT_SEED", "41")
	f := &failing{}
	if seed := Seed(f); seed != 41 {
		t.Errorf("the seed is %d", seed)
	}
	for _, end := range f.ends {
		end()
	}
	if want := `LEAT_SEED=41 go test ./internal/testenv -run '^TestOne$/^of many$'`; !strings.HasSuffix(f.logged, want) {
		t.Errorf("logged %q, want %q", f.logged, want)
	}
}

func TestSeedsAreFixed(t *testing.T) {
	t.Setenv("LEAT_SEED", "")
	seed := Seed(t)
	if again := Seed(t); again != seed {
		t.Errorf("the seed is %d, and then %d", seed, again)
	}
	if other := Seed(&failing{}); other == seed {
		t.Errorf("two tests have the seed %d", seed)
	}
	if seeds := slices.Collect(Seeds(t, 3)); !slices.Equal(seeds, []uint64{0, 1, 2}) {
		t.Errorf("the seeds are %v", seeds)
	}
}

func TestFreshSeeds(t *testing.T) {
	t.Setenv("LEAT_SEED", "fresh")
	if a, b, c := Seed(t), Seed(t), Seed(t); a == b && b == c {
		t.Errorf("the seed is always %d", a)
	}
}

// TestPorts: tests have different ports, on which they can listen again and again.
func TestPorts(t *testing.T) {
	t.Parallel()
	taken := make(map[int]bool)
	for range 10 {
		first := Ports(t, portBlock-1)
		if taken[first] {
			t.Errorf("port %d is reserved twice", first)
		}
		taken[first] = true
		for range 2 {
			if err := isFree(first + portBlock - 2); err != nil {
				t.Error(err)
			}
		}
	}
}

// What becomes true is waited for, what does not fails the test after Patience.
func TestEventually(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		Eventually(t, "a second is over", func() bool { return time.Since(began) >= time.Second })
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("took %s", took)
		}
		began = time.Now()
		f, ended := &failing{}, make(chan struct{})
		go func() {
			defer close(ended)
			Succeeds(f, "it comes", func() error { return errors.New("it is away") })
		}()
		<-ended
		if want := "not so after 1m30s: it comes: it is away"; f.logged != want || time.Since(began) != Patience {
			t.Errorf("after %s: %q, want %q", time.Since(began), f.logged, want)
		}
	})
}
