//go:build linux

package main

import "testing"

func TestPeaksOfThirds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		sizes  []int64
		input  int64
		levels bool
	}{
		"saw":           {[]int64{10, 60, 100, 50, 40, 105}, 90, true},
		"early peak":    {[]int64{10, 100, 50, 60, 90, 70}, 90, true},
		"steady growth": {[]int64{10, 20, 30, 40, 50, 60}, 90, false},
		"late growth":   {[]int64{100, 100, 100, 100, 130, 100}, 90, false},
		"too short":     {[]int64{10, 10}, 90, false},
		"few records":   {[]int64{100, 100, 100}, 30, false},
	} {
		if peaks, err := peaksOfThirds(c.sizes, c.input); (err == nil) != c.levels {
			t.Errorf("%s: %v, %v", name, peaks, err)
		}
	}
}
