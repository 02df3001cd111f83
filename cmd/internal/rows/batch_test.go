package rows

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"leat/codecs/formats"
	"leat/codecs/recordfile"
	"leat/internal/testenv"
)

// cut cuts text into batches and returns the lines of each.
func cut(t testing.TB, in io.Reader) (batches [][]string, numbers []int) {
	t.Helper()
	file, err := recordfile.Open(in, recordfile.Options{})
	if err != nil {
		t.Fatal(err)
	}
	b := Batches{file: file}
	for {
		out, ok, err := b.Next()
		if err != nil {
			t.Fatal(err)
		}
		if !ok {
			return batches, numbers
		}
		lines := strings.SplitAfter(string(out.Bytes), "\n")
		if last := len(lines) - 1; lines[last] != "" || last != out.Lines || last > batchLines {
			t.Fatalf("a batch of %d lines says that it has %d", last, out.Lines)
		}
		if len(out.Bytes) > batchBytes && out.Lines > 1 {
			t.Errorf("a batch of %d lines has %d bytes", out.Lines, len(out.Bytes))
		}
		batches, numbers = append(batches, lines[:out.Lines]), append(numbers, out.Line)
	}
}

// checkCut compares batches with the lines of text: none lost, none added, in
// order, and the number of the first line right.
func checkCut(t testing.TB, text string, batches [][]string, numbers []int) {
	t.Helper()
	type line struct {
		number int
		text   string
	}
	var want []line
	for i, l := range strings.Split(text, "\n") {
		if l = strings.TrimSuffix(l, "\r"); l != "" {
			want = append(want, line{i + 1, l + "\n"})
		}
	}
	for i, lines := range batches {
		if len(lines) > len(want) || numbers[i] != want[0].number {
			t.Fatalf("batch %d of %d lines begins with line %d", i, len(lines), numbers[i])
		}
		for j, l := range lines {
			if l != want[j].text {
				t.Fatalf("batch %d has %q for %q", i, l, want[j].text)
			}
		}
		want = want[len(lines):]
	}
	if len(want) > 0 {
		t.Fatalf("%d lines are missing, from %d on", len(want), want[0].number)
	}
}

func TestBatchesHoldTheLines(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	for range 30 {
		var text strings.Builder
		most := []int{1, 3, 50, 300_000}[r.IntN(4)]
		for range r.IntN([]int{3, 40, 2500}[r.IntN(3)]) {
			if text.Len() > 12<<20 {
				break
			}
			text.WriteString(strings.Repeat("x", r.IntN(most)) + []string{"", "\r"}[r.IntN(2)] + []string{"\n", "\n\n", "\n\r\n"}[r.IntN(3)])
		}
		text.WriteString([]string{"", "end", "end\r"}[r.IntN(3)])
		batches, numbers := cut(t, strings.NewReader(text.String()))
		checkCut(t, text.String(), batches, numbers)
		var packed bytes.Buffer
		z := gzip.NewWriter(&packed)
		if _, err := io.WriteString(z, text.String()); err != nil {
			t.Fatal(err)
		}
		if err := z.Close(); err != nil {
			t.Fatal(err)
		}
		again, _ := cut(t, &packed)
		if len(again) != len(batches) {
			t.Errorf("compressed it is cut into %d batches, not %d", len(again), len(batches))
		}
	}
}

// TestBatchesOfTables: a column is text if the schema says so, whatever its values look like.
func TestBatchesOfTables(t *testing.T) {
	t.Parallel()
	f, err := formats.AvroCodec(`{"type":"record","name":"R","fields":[
		{"name":"id","type":"string"},{"name":"version","type":["null","string"]},{"name":"n","type":"int"}]}`)
	if err != nil {
		t.Fatal(err)
	}
	b, _, err := openBatches(strings.NewReader("id,version,n\n7,1.10,3\n"), "x.csv", f, recordfile.Hints{})
	if err != nil {
		t.Fatal(err)
	}
	batch, _, err := b.Next()
	if err != nil {
		t.Fatal(err)
	}
	record, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(batch.Bytes)))
	if row, reason := f.Row(record); err != nil || reason != "" || string(row) != `{"id":"7","version":"1.10","n":3}` {
		t.Errorf("%s, %s, %v", row, reason, err)
	}
}

func TestBatchesOfDamagedInput(t *testing.T) {
	t.Parallel()
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := io.WriteString(z, strings.Repeat("line\n", 5000)); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	for name, in := range map[string]io.Reader{
		"cut gzip":   bytes.NewReader(packed.Bytes()[:packed.Len()-9]),
		"no gzip":    strings.NewReader("\x1f\x8bnot gzip at all"),
		"read error": io.MultiReader(strings.NewReader("a\nb"), iotest.ErrReader(io.ErrClosedPipe)),
	} {
		b, _, err := openBatches(in, "", nil, recordfile.Hints{})
		for ok := true; ok && err == nil; {
			_, ok, err = b.Next()
		}
		if err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func openBatches(in io.Reader, name string, f *formats.Codec, hints recordfile.Hints) (*Batches, bool, error) {
	file, err := recordfile.Open(in, recordfile.Options{Name: name, Hints: hints}.For(f))
	if err != nil {
		return nil, false, err
	}
	return NewBatches(file, f, hints)
}
