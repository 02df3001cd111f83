package recordfile

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"leat/internal/testenv"
)

// read reads all records of a text, whole and byte by byte, which has to be the same.
func read(t *testing.T, text string, o Options) (records []string, err error) {
	t.Helper()
	for i, in := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))} {
		again, e := readFrom(in, o)
		if i == 0 {
			records, err = again, e
			continue
		}
		if !slices.Equal(records, again) || (err == nil) != (e == nil) || err != nil && err.Error() != e.Error() {
			t.Errorf("%.60q: read whole %q, %v; in bytes %q, %v", text, records, err, again, e)
		}
	}
	return records, err
}

func readFrom(in io.Reader, o Options) (records []string, err error) {
	r, err := Open(in, o)
	for err == nil {
		var record []byte
		if record, err = r.Next(); err == nil {
			records = append(records, string(record))
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return records, err
}

func TestText(t *testing.T) {
	t.Parallel()
	two := []string{`{"a":1}`, `{"a":2}`}
	for name, c := range map[string]struct {
		text      string
		rows, raw []string // read as rows, and not; nil: the same
	}{
		"lines":                       {"{\"a\":1}\n{\"a\":2}\n", two, nil},
		"no last line end":            {"{\"a\":1}\n{\"a\":2}", two, nil},
		"CRLF, blank lines":           {"\r\n{\"a\":1}\r\n   \r\n\r\n{\"a\":2}\r\n", two, nil},
		"CR":                          {"{\"a\":1}\r{\"a\":2}\r", two, nil},
		"a mark in the middle":        {"{\"a\":1}\n\xef\xbb\xbf{\"a\":2}", two, nil},
		"a mark":                      {"\xef\xbb\xbf{\"a\":1}\n{\"a\":2}", two, nil},
		"an array":                    {"[\n  {\"a\": 1},\n  {\n \"a\": 2\n}\n]\n", []string{`{"a": 1}`, `{"a":2}`}, nil},
		"an array on one line":        {`[{"a":1},{"a":2}]`, two, nil},
		"an array after a blank line": {"\n [{\"a\":1},{\"a\":2},]\n", two, nil},
		"two arrays":                  {"[{\"a\":1}]\n[{\"a\":2}]\n", two, []string{`[{"a":1}]`, `[{"a":2}]`}},
		"arrays of scalars":           {"[1,2]\n[3,4]\n", []string{"[1,2]", "[3,4]"}, nil},
		"an array of scalars":         {"[\n1,\n\"b\"\n]", []string{"1", `"b"`}, nil},
		"an empty array":              {"[\n]", nil, nil},
		"an empty array on one line":  {"[]\n", nil, nil},
		"an empty array, then more":   {"[]\n[]\n", []string{"[]", "[]"}, nil},
		"a text sequence":             {"\x1e{\"a\":1}\n\x1e{\"a\":2}\n", two, []string{"\x1e{\"a\":1}", "\x1e{\"a\":2}"}},
		"pretty":                      {"{\n  \"a\": 1\n}\n{\n  \"a\": 2\n}\n", two, nil},
		"pretty behind a line":        {"{\"a\":1}\n{\n  \"a\": 2\n}", two, nil},
		"pretty without line ends":    {"{\n  \"a\": 1\n}{\n  \"a\": 2\n}", two, nil},
		"on one line":                 {`{"a":1}{"a":2}`, two, nil},
		"on one line, three":          {"{\"a\":1} {\"a\":2},{\"a\":3}\n{\"a\":4}", append(slices.Clone(two), `{"a":3}`, `{"a":4}`), nil},
		"on one line, twice":          {"{\"a\":1}{\"a\":2}\n{\"a\":1}\n{\"a\":1} {\"a\":2}\n", []string{`{"a":1}`, `{"a":2}`, `{"a":1}`, `{"a":1}`, `{"a":2}`}, nil},
		"commas at the ends":          {"{\"a\":1},\n{\"a\":2},\n", two, nil},
		"a cut line":                  {"{\"a\":1,\n{\"a\":2}\n{\"a\":3}\n", []string{`{"a":1,`, `{"a":2}`, `{"a":3}`}, nil},
		"a cut text":                  {"{\"a\":\"x\n{\"a\":2}\n", []string{`{"a":"x`, `{"a":2}`}, nil},
		"log lines":                   {"[12, ERROR] a\n[error] b\n{x} c\n", []string{"[12, ERROR] a", "[error] b", "{x} c"}, nil},
		"a number keeps its digits":   {"[{\"a\":1.10,\n\"b\":18446744073709551615}]", []string{`{"a":1.10,"b":18446744073709551615}`}, nil},
		"strings":                     {"\"a\"\n  b\n", []string{`"a"`, "  b"}, nil},
		"nothing":                     {"", nil, nil},
	} {
		if c.raw == nil {
			c.raw = c.rows
		}
		for _, o := range []struct {
			Options
			want []string
		}{{Options{Rows: true}, c.rows}, {Options{}, c.raw}} {
			if got, err := read(t, c.text, o.Options); err != nil || !slices.Equal(got, o.want) {
				t.Errorf("%s, rows %v: %q, %v", name, o.Rows, got, err)
			}
		}
	}
	if got, err := read(t, "[{\"a\":1}]\n{\n}\n", Options{Lines: true}); err != nil || len(got) != 3 {
		t.Errorf("lines as they are: %q, %v", got, err)
	}
	if got, err := read(t, "\xff\xfe\x00\n\x02\r\n\n \t\n\xef\xbb\xbf", Options{Binary: true}); err != nil || !slices.Equal(got, []string{"\xff\xfe\x00", "\x02", " \t", "\xef\xbb\xbf"}) {
		t.Errorf("bytes as they are: %q, %v", got, err)
	}
}

// endless is a text that has no end.
type endless string

func (e endless) Read(b []byte) (n int, err error) {
	for len(b)-n >= len(e) {
		n += copy(b[n:], e)
	}
	return n, nil
}

// TestRecordsWithoutLineEnds: the time for many records on one line grows linearly.
func TestRecordsWithoutLineEnds(t *testing.T) {
	t.Parallel()
	for _, text := range []endless{`{"a":1}`, `{"a":1} , `} {
		r, err := Open(text, Options{Rows: true})
		for i := 0; err == nil && i < 1000; i++ {
			var record []byte
			if record, err = r.Next(); string(record) != `{"a":1}` {
				t.Fatalf("record %d of %q: %q, %v", i, text, record, err)
			}
		}
		if err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestTables(t *testing.T) {
	t.Parallel()
	two := []string{`{"at":1709647620000,"city":"Oslo","amount":12.5}`, `{"at":1709647650000,"city":"Bergen","amount":7}`}
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"commas":                 {"at,city,amount\n1709647620000,Oslo,12.5\n1709647650000,Bergen,7\n", two},
		"tabs":                   {"at\tcity\tamount\r\n1709647620000\tOslo\t12.5\r\n1709647650000\tBergen\t7", two},
		"quotes":                 {"\"at\",\"city\",\"amount\"\n\"1709647620000\",\"Oslo\",\"12.5\"\n\"1709647650000\",\"Bergen\",\"7\"\n", two},
		"others a decimal comma": {"at;city;amount\n1709647620000;Oslo;12,5\n1709647650000;Bergen;7\n", two},
		"sep=":                   {"sep=;\nat;city;amount\n1709647620000;Oslo;12,5\n1709647650000;Bergen;7\n", two},
		"a title":                {"Sales of May;;\n;;\nat;city;amount\n1709647620000;Oslo;12,5\n1709647650000;Bergen;7\n;;\n;;\n", two},
		"a title alone":          {"Sales, May\n\nat,city,amount\n1709647620000,Oslo,12.5\n1709647650000,Bergen,7\n", two},
		"comments":               {"# Exported: today\n# Source: x, y\nat,city,amount\n1709647620000,Oslo,12.5\n\n1709647650000,Bergen,7\n", two},
		"an empty column":        {"at,city,amount,\n1709647620000,Oslo,12.5,\n1709647650000,Bergen,7,\n", two},
		"spaces":                 {"at, city , amount\n1709647620000, Oslo, 12.5\n1709647650000, \"Bergen\", 7\n", two},
		"CR":                     {"at,city,amount\r1709647620000,Oslo,12.5\r1709647650000,Bergen,7\r", two},
		"inches":                 {"id,note\n1,5\" pipe\n2,\"x, \"\"y\"\"\"\n", []string{`{"id":1,"note":"5\" pipe"}`, `{"id":2,"note":"x, \"y\""}`}},
		"spaces, quotes":         {"id, \"note\"\n1, \"x, z\"\n", []string{`{"id":1,"note":"x, z"}`}},
		"kept as text":           {"id,n\n=\"001\",1\n\"=\"\"002\"\"\",2\n", []string{`{"id":"001","n":1}`, `{"id":"002","n":2}`}},
		"a line end inside":      {"id,note\n1,\"a\r\nb, \"\"c\"\"\"\n", []string{`{"id":1,"note":"a\nb, \"c\""}`}},
		"postal codes":           {"zip,n\n01234,1\n90210,2\n", []string{`{"zip":"01234","n":1}`, `{"zip":"90210","n":2}`}},
		"truth and nothing":      {"ok,n,part\nTRUE,,12E5\nfalse,1.5e-07,x\n\\N,1,y\n", []string{`{"ok":true,"n":null,"part":"12E5"}`, `{"ok":false,"n":1.5e-07,"part":"x"}`, `{"ok":null,"n":1,"part":"y"}`}},
		"thousands":              {"a;b;c\n1.234,5;1.234;x\n12;2.000;y\n", []string{`{"a":1234.5,"b":1234,"c":"x"}`, `{"a":12,"b":2000,"c":"y"}`}},
		"points":                 {"a;b\n1.234;1,234\n2.5;2,000\n", []string{`{"a":1.234,"b":1234}`, `{"a":2.5,"b":2000}`}},
		"thousands, points":      {"a,b\n\"1,234.5\",\"1,234\"\n\"-2,000\",7\n", []string{`{"a":1234.5,"b":1234}`, `{"a":-2000,"b":7}`}},
		"below one":              {"a;b;c\n0,250;,5;.5\n0,500;1,5;-.25\n", []string{`{"a":0.250,"b":0.5,"c":0.5}`, `{"a":0.500,"b":1.5,"c":-0.25}`}},
		"numbered rows":          {",price\n0,1.5\n1,2.5\n", []string{`{"column_1":0,"price":1.5}`, `{"column_1":1,"price":2.5}`}},
		"addresses":              {"a;b\n10.100.200.150;1,5\n", []string{`{"a":"10.100.200.150","b":1.5}`}},
		"an apostrophe":          {"a,b\n'=1+1,it's\n''-x,'x\n", []string{`{"a":"=1+1","b":"it's"}`, `{"a":"'-x","b":"'x"}`}},
	} {
		for _, o := range []Options{{Rows: true}, {Name: "x.csv"}, {Name: "x.TSV.gz"}} {
			if got, err := read(t, c.text, o); err != nil || !slices.Equal(got, c.want) {
				t.Errorf("%s, %+v: %q, %v", name, o, got, err)
			}
		}
	}
	for text, want := range map[string]string{
		"one, two\nthree, four\n":          "one, two",
		"12 a, b\n13 a, c\n":               "12 a, b",
		"2024-03-05;x;y\n2024-03-05;x;z\n": "2024-03-05;x;y",
	} {
		if got, err := read(t, text, Options{}); err != nil || got[0] != want {
			t.Errorf("%q is no table where lines are records: %q, %v", text, got, err)
		}
	}
	if got, err := read(t, "2024-03-05;x;y\n2024-03-05;x;z\n", Options{Rows: true}); err != nil || len(got) != 2 {
		t.Errorf("a log is no table: %q, %v", got, err)
	}
	if got, err := read(t, "{\"a\":1}\n", Options{Name: "x.csv"}); err != nil || len(got) != 1 || got[0] != `{"a":1}` {
		t.Errorf("JSON with the name of a table: %q, %v", got, err)
	}
	if got, err := read(t, "city\nOslo\n\nBergen\n", Options{Name: "x.csv"}); err != nil || len(got) != 2 || got[1] != `{"city":"Bergen"}` {
		t.Errorf("one column: %q, %v", got, err)
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		text, want string
		options    Options
		records    int
	}{
		"Latin-1":             {"{\"a\":1}\n{\"a\":\"\xfc\"}\n", "line 2, byte 7 (0xfc)", Options{}, 2},
		"Latin-1 in an array": {"[{\"a\":1},{\"a\":\"\xfc\"}]", "line 1, byte 16 (0xfc)", Options{}, 2},
		"Latin-1 in a table":  {"a,b\n1,\xfc\n2,\xfc\n", "line 2, byte 3 (0xfc)", Options{Rows: true}, 0},
		"an array cut short":  {"[{\"a\":1},\n{\"a\":", "the JSON array that begins in line 1 does not end", Options{}, 1},
		"an array, cut after": {"[{\"a\":1},\n", "does not end", Options{}, 1},
		"an array, broken":    {"[{\"a\":1},\n{\"a\"=2}]", "line 2, in the JSON array that begins in line 1: invalid character", Options{}, 1},
		"an array, no comma":  {"[{\"a\":1},{\"a\":2} {\"a\":3}]", "'{' follows an element", Options{}, 1},
		"behind an object":    {"{\n\"a\":1}\n{\n\"a\":2} x\n", "line 4: 'x' follows", Options{}, 1},
		"a long row":          {"a,b,c\n1,2,3\n1,2,3,4\n", "line 3 of the table has 4 cells", Options{Rows: true}, 0},
		"a quote":             {"a,b\n1,2\n1,\"2\n3\n", "line", Options{Name: "a.csv"}, 0},
		"a quote without end": {"a,b\n1,5\"\n2,\"x\n3,y\n", "line 3, column 3 of the table: misplaced quotation mark", Options{Name: "a.csv"}, 0},
		"a backslash":         {"a,b\n1,\"x \\\"y\\\"\"\n2,z\n", "double each quotation mark", Options{Name: "a.csv"}, 0},
		"an open quote":       {"a,b\n1,2\n2,\"3\n3,4\n4,5\n", "line 3, column 3 of the table: misplaced quotation mark", Options{Name: "a.csv"}, 0},
		"commas in addresses": {"name,address\nAnn,High Street 1,Oslo\nBob,Via Roma 2,Rome\nCid,Rue Verte 3,Paris\n", "line 2 of the table has 3 cells, and its header in line 1 has 2", Options{Name: "a.csv"}, 0},
		"no header":           {"1,Oslo,12.5\n2,Bergen,7\n", "no header", Options{Name: "a.csv"}, 0},
		"a name twice":        {"a,b,a\n1,2,3\n", `columns 1 and 3 of the table are both called "a"`, Options{Name: "a.csv"}, 0},
		"a workbook":          {"PK\x03\x04\x14", "xlsx", Options{}, 0},
		"a page":              {"<!DOCTYPE html>\n<html>", "HTML", Options{Rows: true}, 0},
		"XML":                 {"\n<?xml version=\"1.0\"?>\n<a/>", "XML", Options{Rows: true}, 0},
		"Parquet":             {"PAR1\x15\x04", "the Parquet file is truncated", Options{Rows: true}, 0},
	} {
		got, err := read(t, c.text, c.options)
		if err == nil || !strings.Contains(err.Error(), c.want) || len(got) != c.records {
			t.Errorf("%s: %d records, %v", name, len(got), err)
		}
	}
}

// TestBrokenRows: a table is refused before its first row, with one option that leaves out all of its broken rows.
func TestBrokenRows(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	text, o := "a,b\n1,x\n2,x,y\n3,\"open\n4,x\n5,\"x\"y\n6,x\n7,\"open", Options{Name: "a.csv"}
	if got, err := read(t, text, o); len(got) > 0 || err == nil || !strings.HasSuffix(err.Error(), "add --skip-line 3,4,6,8") {
		t.Errorf("%q, %v", got, err)
	}
	o.Hints.SkipLines = []int{3, 4, 6, 8}
	if got, err := read(t, text, o); len(got) != 3 || err != nil {
		t.Errorf("with the option: %q, %v", got, err)
	}
	// The sample ends within a quoted cell, and a broken row follows it.
	text = "a,b\n1,x\n2,x\n3,x\n4,\"" + strings.Repeat("x\n", sampleBytes/2) + "\"\n5,x,y\n"
	got, err := readFrom(strings.NewReader(text), Options{Name: "a.csv"})
	if len(got) != 4 || err == nil || !strings.Contains(err.Error(), "to leave out this row") {
		t.Errorf("after the sample: %d rows, %v", len(got), err)
	}
}

// TestStrayBytes: a few bytes that are not UTF-8 do not stop a file, whatever its format.
func TestStrayBytes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ text, want string }{
		"a.log":  {"a\nb\nK\xf6ln\n", "Köln"},
		"a.csv":  {"city\nOslo\nK\xf6ln\n", `{"city":"Köln"}`},
		"a.json": {"[\n{},\n{\"city\":\"K\xf6ln\"}]", `{"city":"Köln"}`},
	} {
		got, err := read(t, c.text, Options{Name: name})
		if err != nil || got[len(got)-1] != c.want {
			t.Errorf("%s: %q, %v", name, got, err)
		}
		r, _ := Open(strings.NewReader(c.text), Options{Name: name})
		if notes := r.Notes(); len(notes) != 1 || !strings.HasPrefix(notes[0], "line 3, byte") {
			t.Errorf("%s: the notes are %q", name, notes)
		}
	}
}

// TestStreams: memory does not grow with a file, and records come while it is written.
func TestStreams(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, part := range map[string]string{"lines": "{\"a\":1}\n", "array": "{\"a\":1}\n,", "table": "1,x\n"} {
		in, out := io.Pipe()
		go func() {
			head := map[string]string{"array": "[", "table": "a,b\n"}[name]
			_, err := io.WriteString(out, head)
			for chunk := strings.Repeat(part, 1<<14); err == nil; {
				_, err = io.WriteString(out, chunk)
			}
		}()
		r, err := Open(in, Options{Rows: true})
		if err != nil {
			t.Fatal(err)
		}
		for range 1 << 18 {
			if _, err := r.Next(); err != nil {
				t.Fatal(name, err)
			}
		}
		var text *lookahead
		switch records := r.records.(type) {
		case *textRecords:
			text = records.in
		case *table:
			text = records.in.in
		}
		if held := cap(text.store); held > 2*readBytes && held > sampleBytes+1 {
			t.Errorf("%s: %d bytes are held", name, held)
		}
		in.Close()
	}
	in, out := io.Pipe()
	defer in.Close()
	go func() { _, _ = io.WriteString(out, "{\"a\":1}\n") }()
	r, err := Open(in, Options{Rows: true})
	if err != nil {
		t.Fatal(err)
	}
	if record, err := r.Next(); err != nil || string(record) != `{"a":1}` {
		t.Errorf("%s, %v", record, err)
	}
}

// slowly returns one text per read. Before an empty one it pauses.
type slowly struct{ texts []string }

func (s *slowly) Read(b []byte) (int, error) {
	s.pauses()
	if len(s.texts) == 0 {
		return 0, io.EOF
	}
	n := copy(b, s.texts[0])
	s.texts = s.texts[1:]
	return n, nil
}

func (s *slowly) pauses() bool {
	if len(s.texts) == 0 || s.texts[0] != "" {
		return false
	}
	s.texts = s.texts[1:]
	return true
}

// TestSlowTable: the rows of a table are returned when its writer pauses, and determine the notation of its columns.
func TestSlowTable(t *testing.T) {
	t.Parallel()
	in := &slowly{[]string{"Prices of May\n", "name;price\n", "", "a;2\nb", "", ";1,5\n", "c;1.234\n", "d;3,25\n"}}
	r, err := Open(in, Options{Rows: true, Pauses: in.pauses})
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{`{"name":"a","price":2}`, `{"name":"b","price":1.5}`, `{"name":"c","price":1234}`, `{"name":"d","price":3.25}`} {
		if record, err := r.Next(); err != nil || string(record) != want || len(in.texts) != 3-i {
			t.Errorf("%s, %v, not %s; %d texts are left", record, err, want, len(in.texts))
		}
	}
}

func TestGzip(t *testing.T) {
	t.Parallel()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if _, err := io.WriteString(w, "\xff\xfe{\x00}\x00\r\x00\n\x00"); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if got, err := read(t, packed.String(), Options{}); err != nil || !slices.Equal(got, []string{"{}"}) {
		t.Errorf("%q, %v", got, err)
	}
}
