package rows

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// TestRows adds, replaces and removes rows at random. Each is found with its text, views keep theirs, and the memory stays
// near that of the texts.
func TestRows(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 20) {
		random := rand.New(rand.NewPCG(seed, 1))
		var rows Rows
		var index Index
		kept := map[uint32]string{} // text by number
		views := map[string][]byte{}
		hashOf := func(text []byte) uint32 { return uint32(text[0]) << (seed % 9) } // few, so that many are equal
		text := func() []byte {
			return []byte(strings.Repeat(string(rune('a'+random.IntN(26))), 1+random.IntN(1<<random.IntN(13))))
		}
		size, most := 0, 1+random.IntN(500)
		for range 5000 {
			next := text()
			number := uint32(random.IntN(most))
			old, there := kept[number]
			switch {
			case !there:
				number = add(&rows, next)
				if _, used := kept[number]; used {
					t.Fatalf("seed %d: row %d is given twice", seed, number)
				}
				index.Add(hashOf(next), number)
			case random.IntN(2) == 0:
				index.Remove(hashOf([]byte(old)), number)
				rows.Remove(number)
				delete(kept, number)
				next = nil
			default:
				index.Remove(hashOf([]byte(old)), number)
				copy(rows.Remake(number, len(next)), next)
				index.Add(hashOf(next), number)
			}
			size += len(next) - len(old)
			if next != nil {
				kept[number] = string(next)
				views[string(next)] = rows.Get(number)
			}
		}
		memory := 0
		for _, b := range rows.blocks {
			memory += cap(b.data)
		}
		if live := size + headBytes*len(kept); memory > 2*live+2*maxBlockBytes {
			t.Errorf("seed %d: %d bytes for %d", seed, memory, live)
		}
		for number, want := range kept {
			if got := rows.Get(number); string(got) != want || !rows.Has(number) {
				t.Fatalf("seed %d: row %d is %q, want %q", seed, number, got, want)
			}
			found, ok := index.Find(hashOf([]byte(want)), func(n uint32) bool { return n == number })
			if !ok || found != number {
				t.Fatalf("seed %d: row %d is not found", seed, number)
			}
		}
		for want, view := range views {
			if !bytes.Equal(view, []byte(want)) {
				t.Fatalf("seed %d: a view of %q has changed", seed, want)
			}
		}
		for number, old := range kept {
			index.Remove(hashOf([]byte(old)), number)
			rows.Remove(number)
		}
		if _, found := index.Find(hashOf([]byte("a")), func(uint32) bool { return true }); found || rows.Len() > 0 {
			t.Errorf("seed %d: rows are left", seed)
		}
	}
}

// TestRemoveAll removes the oldest rows and scattered ones. The others keep their texts, and the memory is freed.
func TestRemoveAll(t *testing.T) {
	t.Parallel()
	const count = 20_000
	text := func(number uint32) []byte { return bytes.Repeat([]byte{byte(number)}, 100) }
	stays := func(number uint32) bool { return number > count/2 && number%10 == 0 }
	var rows Rows
	var first, second []uint32
	for number := range uint32(count) {
		add(&rows, text(number))
		if stays(number) {
			second = append(second, number)
		} else {
			first = append(first, number)
		}
	}
	rows.RemoveAll(first)
	for number := range uint32(count) {
		if rows.Has(number) != stays(number) || stays(number) && !bytes.Equal(rows.Get(number), text(number)) {
			t.Fatalf("row %d is wrong", number)
		}
	}
	memory := 0
	for _, b := range rows.blocks {
		memory += cap(b.data)
	}
	rows.RemoveAll(second)
	if memory > 3*maxBlockBytes || rows.Len() > 0 {
		t.Errorf("%d bytes for %d rows, and %d numbers are left at the end", memory, len(second), rows.Len())
	}
}

func add(r *Rows, text []byte) uint32 {
	number, to := r.Make(len(text))
	copy(to, text)
	return number
}
