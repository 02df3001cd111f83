package jsoncodec

import (
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/internal/testenv"
)

// lastPage returns a page behind which no memory can be read.
func lastPage(t *testing.T) []byte {
	t.Helper()
	size := os.Getpagesize()
	b, err := syscall.Mmap(-1, 0, 2*size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := syscall.Munmap(b); err != nil {
			t.Error(err)
		}
	})
	if err := syscall.Mprotect(b[size:], syscall.PROT_NONE); err != nil {
		t.Fatal(err)
	}
	return b[:size]
}

// TestVectors decodes records with and without vector instructions, wherever they lie in a page, and
// compares cells with their notation, and errors.
func TestVectors(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	page := lastPage(t)
	for range 100 {
		paths := codecstest.Paths(t, "id", "n", "x", "name_of_thirty_one_characters__", "list", "last")
		paths = paths[:r.IntN(len(paths)+1)]
		one, other := New(paths), New(paths)
		other.vectors = false
		for range 50 {
			record := page[:copy(page, randomEvent(r))]
			if r.IntN(3) > 0 {
				record = page[len(page)-len(record):]
				copy(record, page)
			}
			if r.IntN(8) == 0 {
				record = record[:r.IntN(len(record)+1)]
			}
			if len(record) > 0 && r.IntN(8) == 0 {
				record[r.IntN(len(record))] = "\"\\{}[]:, .0-e\x00\xc3"[r.IntN(15)]
			}
			var a, b codecs.Columns
			if bad, also := one.Decode([][]byte{record}, &a), other.Decode([][]byte{record}, &b); !slices.Equal(bad, also) {
				t.Fatalf("%q: %v, without vectors %v", record, bad, also)
			}
			for k, p := range paths {
				if got, want := a.Cols[k].Value(0), b.Cols[k].Value(0); got != want {
					t.Fatalf("%q at %s: %+v, without vectors %+v", record, p, got, want)
				}
			}
		}
	}
}

// TestOpenings is like TestVectors, for batches of similar records.
func TestOpenings(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	page := lastPage(t)
	for range 1000 {
		paths := codecstest.Paths(t, "id", "n", "x", "name_of_thirty_one_characters__", "list", "last", "", "m.n")
		paths = paths[:r.IntN(len(paths)+1)]
		one, other := New(paths), New(paths)
		other.vectors = false
		write := similarEvents(r)
		for range 10 {
			var batch [][]byte
			for end := len(page) - r.IntN(2)*r.IntN(200); end > len(page)/3 && len(batch) < 11; end -= r.IntN(3) {
				text := write()
				record := page[end-len(text) : end]
				end -= copy(record, text)
				if r.IntN(30) == 0 {
					record = record[:r.IntN(len(record)+1)]
				}
				if len(record) > 0 && r.IntN(30) == 0 {
					record[r.IntN(len(record))] = "\"\\{}[]:, .0-e\x00\xc3"[r.IntN(15)]
				}
				batch = append(batch, record)
			}
			var a, b codecs.Columns
			if bad, also := one.Decode(batch, &a), other.Decode(batch, &b); !slices.Equal(bad, also) {
				t.Fatalf("%q: %v, without vectors %v", batch, bad, also)
			}
			for k, p := range paths {
				for row := range batch {
					if got, want := a.Cols[k].Value(row), b.Cols[k].Value(row); got != want {
						t.Fatalf("%q at %s, row %d: %+v, without vectors %+v", batch, p, row, got, want)
					}
				}
			}
		}
	}
}

// TestAfterPositiveIntegers: a member that has only had positive integers may have any other value in any record.
func TestAfterPositiveIntegers(t *testing.T) {
	t.Parallel()
	values := strings.Fields(`0 00 07 -7 7.5 7e1 7x 7/ 7: x , "7" null [] ["a"]`)
	for digits := range 34 {
		values = append(values, strings.Repeat("9876543210", 4)[:digits])
	}
	for _, value := range values {
		for at := range 2 * together {
			batch := slices.Repeat([][]byte{[]byte(`{"a":12,"b":345}`)}, 4*together)
			batch[2*together+at/2] = []byte([]string{`{"a":` + value + `,"b":1}`, `{"a":1,"b":` + value + `}`}[at%2])
			for _, name := range []string{"a", "b"} {
				one, other := New(codecstest.Paths(t, name)), New(codecstest.Paths(t, name))
				other.vectors = false
				var got, want codecs.Columns
				if !slices.Equal(one.Decode(batch, &got), other.Decode(batch, &want)) || !reflect.DeepEqual(got, want) {
					t.Fatalf("%s of %q: %v, without vectors %v", name, batch, got, want)
				}
			}
		}
	}
}

// TestRecordsStayWithVectors: neither literals nor values that need Go code make the decoder read the rest of a record
// on its slower path.
func TestRecordsStayWithVectors(t *testing.T) {
	t.Parallel()
	if !hasVectors {
		t.Skip("needs an amd64 processor with AVX2 and BMI1; without them the decoder has no vector path to test")
	}
	page := lastPage(t) // a record near the end of a page would not be read with vectors
	var batch [][]byte
	for i, text := range []string{
		`{"a":true,"b":null,"c":"x","d":false}`, `{"a":false,"b":1,"c":{"x":1},"d":true}`,
		`{"a":null,"b":-2.5,"c":true,"d":null}`, `{"a":true,"b":"é\n","c":1234567890123456789,"d":false}`,
	} {
		batch = append(batch, append(page[100*i:100*i], text...))
	}
	paths := codecstest.Paths(t, "b", "d")
	d := New(paths)
	checkAgainstOracle(t, d, paths, batch)
	var into codecs.Columns
	d.Decode(batch, &into)
	if !d.closed {
		t.Errorf("readOpenings has read only %d members", d.opened)
	}
	if n, _, at, end := readMembers(batch[0], 1, &d.root.order, 0, &d.found); n != 2 || at != 3 || end != behindValue {
		t.Errorf("readMembers has returned %d members, and has stopped at place %d with %d", n, at, end)
	}
}

// TestLongTextsAcrossPages: neither long strings nor the end of a page within a buffer need the slower path.
func TestLongTextsAcrossPages(t *testing.T) {
	t.Parallel()
	text := `{"a":"` + strings.Repeat("x", 300) + `","b":"` + strings.Repeat("y", 200) + `","c":1}`
	paths := codecstest.Paths(t, "a", "c")
	d, buffer := New(paths), make([]byte, 2*pageBytes)
	for start := 0; start < pageBytes; start += 61 {
		var batch [][]byte
		for i := range together + 1 {
			batch = append(batch, append(buffer[start+i*len(text):][:0], text...))
		}
		checkAgainstOracle(t, d, paths, batch)
		var into codecs.Columns
		into.Reset(len(batch), len(paths))
		d.cols, d.row = into.Cols, 0
		if done := d.open(batch); done != hasVectors {
			t.Fatalf("from byte %d on, readOpenings has read %d members", start, d.opened)
		}
	}
}

// TestRecordsBeyondAGap: the page after a record is not read merely because the next record is at a higher address.
func TestRecordsBeyondAGap(t *testing.T) {
	t.Parallel()
	buffer := make([]byte, 1<<20) // too large for the stack, which may move
	pages := buffer[-endOf(buffer[:0])%pageBytes:]
	record := pages[pageBytes-20 : pageBytes-10]
	for end, readable := range map[int]bool{
		100: false, pageBytes: false, pageBytes + 1: true, 2 * pageBytes: true, 2*pageBytes + 5: false,
	} {
		want := endOf(pages[:pageBytes-overread])
		if readable {
			want = endOf(record)
		}
		if got := limitOf(record, [][]byte{pages[pageBytes+9:][:0], pages[end-5 : end]}); got != want {
			t.Errorf("before a record that ends at %d, the limit is off by %d", end, int(got-want))
		}
	}
}

// similarEvents returns a function that makes records in which a member nearly always has the same kind.
func similarEvents(r *rand.Rand) func() string {
	names := []string{"id", "n", "m", "x", "name_of_thirty_one_characters__", "last"}
	names = names[:1+r.IntN(len(names))]
	if r.IntN(8) == 0 {
		names = append(names, "id") // the last member of a name counts
	}
	kinds, nullable := make([]int, len(names)), r.IntN(2) == 0
	for k := range kinds {
		kinds[k] = r.IntN(9)
	}
	return func() string {
		var b strings.Builder
		for k, name := range names {
			value := strconv.Itoa(r.IntN([]int{10, 1e5, 1e15}[r.IntN(3)]))
			switch kinds[k] {
			case 0:
				value = strconv.Quote(strings.Repeat("a text, ", 9)[:r.IntN(36)])
			case 1:
				value = strconv.Quote(strings.Repeat("a text, ", 9)[:r.IntN(70)])
			case 4:
				value = strconv.Quote(strings.Repeat("a text, ", 17)[:r.IntN(132)])
			case 8:
				value = strconv.Quote(strings.Repeat("a text, ", 30)[:100+r.IntN(100)])
			case 5:
				value = "[" + strings.Repeat(`"a", `[:4+r.IntN(2)], r.IntN(3)) + strconv.Quote(strings.Repeat("a text, ", 5)[:r.IntN(35)]) + "]"
			case 6:
				value = strconv.FormatBool(r.IntN(2) == 0)
			case 7:
				value = []string{`"é"`, `"a\n"`, `{"n":[1]}`, "1234567890123456789", "1e3", value}[r.IntN(6)]
			case 2:
				value = strconv.FormatFloat(float64(r.IntN(1e6))/1e3, 'f', -1, 64)
			}
			if r.IntN(3) == 0 && value[0] >= '0' && value[0] <= '9' {
				value = "-" + value
			}
			if nullable && r.IntN(5) == 0 {
				value = "null"
			}
			if r.IntN(100) == 0 {
				value = randomScalar(r)
			}
			b.WriteString("," + strconv.Quote(name) + ":" + value)
		}
		end := "}"
		if r.IntN(30) == 0 {
			end = []string{"} ", "}x", "}}", `,"n":1}`, ",}", " }"}[r.IntN(6)]
		}
		return "{" + b.String()[1:] + end
	}
}

// randomEvent is a record whose members come in the same order most times.
func randomEvent(r *rand.Rand) string {
	space := []string{"", "", " "}[r.IntN(3)]
	var b strings.Builder
	for _, name := range []string{"id", "n", "m", "x", "name_of_thirty_one_characters__", "a name of more than thirty-two characters", "list", "last"} {
		if r.IntN(20) == 0 {
			continue
		}
		b.WriteString("," + space + strconv.Quote(name) + ":" + space + randomScalar(r))
	}
	return "{" + strings.TrimPrefix(b.String(), ",") + "}"
}

func randomScalar(r *rand.Rand) string {
	digits := func(n int) string {
		b := make([]byte, n)
		for i := range b {
			b[i] = '0' + byte(r.IntN(10))
		}
		return string(b)
	}
	text := func() string { return `"` + strings.Repeat("a text, ", 9)[:r.IntN(70)] + `"` }
	switch r.IntN(9) {
	case 6:
		literals := []string{"true", "false", "null", "fals", "alse", "ftrue", "fnull", "nalse", "truee", "True", "nul", "null "}
		return literals[r.IntN(len(literals))]
	case 0:
		return digits(1 + r.IntN(17))
	case 1:
		return strconv.Itoa(r.IntN(1e9))
	case 2:
		return strconv.Itoa(r.IntN(100)) + "." + digits(r.IntN(16))
	case 3:
		return []string{"null", "true", "-1", "-0.5", "1e3", "-0.0", "-", "--1", "-01", "0", "0.0", `"é"`, `"\n"`, `"\"`, "{}", `{"a":[1]}`}[r.IntN(16)]
	case 4:
		return "[" + text() + "," + text() + "]"
	case 5:
		return []string{"[]", `[""]`, `["a", "b"]`, `["a" , "b"]`, `["a",]`, `["a"`, `[1]`}[r.IntN(7)]
	}
	return text()
}
