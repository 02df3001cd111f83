package aggregates

import (
	"strings"
	"testing"

	"leat/internal/testenv"
)

func TestTextsInPages(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	var all texts
	for range 2 {
		want, bytes := map[uint64]string{}, 0
		for range 200 {
			size := []int{1, 1 + r.IntN(1000), r.IntN(pageBytes) + 1, pageBytes - 1 + r.IntN(3)}[r.IntN(1+r.IntN(4))]
			text := strings.Repeat(string(rune('a'+r.IntN(26))), size)
			want[all.add(text)] = text
			bytes += size
		}
		all.trim()
		for position, text := range want {
			if string(all.at(position, uint64(len(text)))) != text {
				t.Fatalf("the %d bytes at %x have changed", len(text), position)
			}
		}
		if len(want) != 200 || all.len() != bytes || all.capacity() < bytes || all.capacity() > bytes*5/4+pageBytes {
			t.Errorf("%d texts of %d bytes count as %d, and take %d", len(want), bytes, all.len(), all.capacity())
		}
		all.reset()
	}
}
