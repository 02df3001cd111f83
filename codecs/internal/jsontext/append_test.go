package jsontext

import (
	"bytes"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
)

func TestAppendPlain(t *testing.T) {
	t.Parallel()
	for n := range 51 {
		for at := range n {
			for c := range 256 {
				text := bytes.Repeat([]byte{'a'}, n)
				text[at] = byte(c)
				want, plain := "x", SkipPlain(text, 0) == n
				if plain {
					want += `"` + string(text) + `"`
				}
				if got, ok := AppendPlain([]byte("x"), text); ok != plain || string(got) != want {
					t.Fatalf("%q: %q, %v", text, got, ok)
				}
			}
		}
	}
}

func TestAppendInt(t *testing.T) {
	t.Parallel()
	list := []int64{math.MinInt64, math.MaxInt64}
	for power := int64(1); power <= 1e17; power *= 10 {
		list = append(list, power-1, power, -power, 10*power+1)
	}
	r := rand.New(rand.NewPCG(1, 2))
	for i := range int64(10_000) {
		list = append(list, i*10_001, int64(r.Uint64())>>r.IntN(64))
	}
	for _, i := range list {
		if got := AppendInt([]byte("x"), i); string(got) != "x"+strconv.FormatInt(i, 10) {
			t.Fatalf("%d: %s", i, got)
		}
	}
}
