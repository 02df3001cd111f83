package statebudget

import (
	"slices"
	"testing"
)

func TestKeyedStateSharesTheBudget(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	for _, c := range []struct {
		name           string
		resident       int64
		wanted, shares []int64 // in MiB, of a budget of 300
	}{
		{"all fit, and each may use what is spare", 0, []int64{50, 100}, []int64{100, 150}},
		{"large ones share what a small one leaves", 0, []int64{20, 500, 4000}, []int64{90, 90, 90}},
		{"one of the large ones fits", 0, []int64{20, 80, 4000}, []int64{100, 100, 100}},
		{"windows come first", 150, []int64{500, 500}, []int64{50, 50}},
	} {
		b := New(300*mib, nil)
		windows := reservation{budget: b}
		windows.resize(c.resident * mib)
		jobs, got := make([]reservation, len(c.wanted)), make([]int64, len(c.wanted))
		for range 2 { // in the second round each knows of the others
			for i := range jobs {
				jobs[i].budget = b
				got[i] = jobs[i].Share(c.wanted[i]*mib, 0) / mib
			}
		}
		if !slices.Equal(got, c.shares) {
			t.Errorf("%s: the shares are %v MiB, want %v", c.name, got, c.shares)
		}
	}
}

func TestRestingJobIsAskedForItsMemory(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	for name, grow := range map[string]func(*reservation){
		"keyed state": func(r *reservation) { r.Share(150*mib, 0) },
		"windows":     func(r *reservation) { r.resize(150 * mib) },
	} {
		b := New(300*mib, nil)
		resting, other := reservation{budget: b}, reservation{budget: b}
		resting.Share(150*mib, 150*mib)
		grow(&other)
		if len(resting.Pressure()) == 0 || resting.Share(150*mib, 150*mib) != 100*mib {
			t.Errorf("%s of another job has grown, and the resting one may keep its memory", name)
		}
		other.Release()
		if resting.Share(150*mib, 100*mib) != 200*mib {
			t.Errorf("the job with %s has ended, and its memory is not free", name)
		}
	}
}

func TestJobsThatGiveWayKeepOnlySpareMemory(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	b := New(300*mib, nil)
	first, second, next := reservation{budget: b}, reservation{budget: b}, reservation{budget: b}
	expect := func(when string, r *reservation, wanted, held, share int64) {
		t.Helper()
		if got := r.Share(wanted*mib, held*mib) / mib; got != share {
			t.Errorf("%s: the share is %d MiB, want %d", when, got, share)
		}
	}
	first.GiveWay(true)
	second.GiveWay(true)
	expect("alone", &first, 80, 80, 200)
	expect("beside another that gives way", &second, 80, 80, 120)
	expect("all fit", &next, 40, 40, 184)
	if len(first.Pressure()) > 0 {
		t.Error("a job is asked for memory that nobody needs")
	}
	expect("they no longer fit", &next, 70, 70, 184)
	if len(first.Pressure()) == 0 {
		t.Error("a job is not asked for the memory that it has borrowed")
	}
	expect("the rest", &first, 80, 80, 50)
	second.Release()
	expect("the rest after a release", &first, 80, 50, 130)
	expect("nothing is spare", &next, 500, 70, 192)
	expect("nothing is spare", &first, 80, 50, 8)
	first.GiveWay(false)
	expect("it no longer gives way", &first, 500, 8, 100)
}
