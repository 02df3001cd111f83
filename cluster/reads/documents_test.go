package reads

import (
	"fmt"
	"strings"
	"testing"
)

func TestDocsEndAfterMaxBytes(t *testing.T) {
	t.Parallel()
	leader := newShard(t)
	for i := range 9 {
		leader.put(fmt.Sprint("p/", i), strings.Repeat("v", 83)) // it counts as 100 bytes
	}
	for maxBytes, want := range map[int64][2]int{0: {9, 9}, 1: {1, 0}, 300: {4, 3}, 899: {9, 8}, 900: {9, 9}} {
		read := Docs{Prefix: "p/", Limit: 100, MaxBytes: maxBytes}
		docs, err := Do(t.Context(), absent(t, leader.answer), read)
		if got := [2]int{len(docs), read.Fitting(docs)}; err != nil || got != want {
			t.Errorf("%d bytes: sent and fitting are %v, want %v; %v", maxBytes, got, want, err)
		}
	}
}
