package kafka

import (
	"slices"
	"testing"
)

func TestSortForFetch(t *testing.T) {
	backlog, live := new(mirror), new(mirror)
	want := []*partition{
		{place: place{mirror: live}, served: 5, reachedMs: 900},
		{place: place{mirror: backlog}, served: 7, reachedMs: 10},
		{place: place{mirror: backlog}, served: 1, reachedMs: 20},
		{place: place{mirror: backlog}, served: 2, reachedMs: 20},
	}
	got := []*partition{want[3], want[2], want[1], want[0]}
	sortForFetch(got)
	for i, p := range got {
		if p != want[i] {
			t.Errorf("partition %d is at position %d", slices.Index(want, p), i)
		}
	}
}
