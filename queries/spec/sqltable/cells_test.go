package sqltable

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/codecs/recordfile"
	"leat/internal/testenv"
	"leat/queries/sql/linerecord"
)

// lineTable returns the members of a table with some options, and with columns like "id integer".
func lineTable(t *testing.T, options string, columns ...string) []Member {
	t.Helper()
	d := &Definition{}
	err := json.Unmarshal([]byte(options), &d.Options)
	for _, text := range columns {
		name, typ, _ := strings.Cut(text, " ")
		c := Column{Name: name}
		err = errors.Join(err, c.Type.UnmarshalText([]byte(typ)))
		d.Columns = append(d.Columns, c)
	}
	if err != nil {
		t.Fatal(err)
	}
	return d.Members()
}

// load returns the records that a file becomes, each followed by |, and its error or else its notes.
func load(in io.Reader, members []Member, o recordfile.Options) (records, message string) {
	o.LineTables = func() []recordfile.LineTable { return LineTables(members) }
	file, err := recordfile.Open(in, o)
	for err == nil {
		var record []byte
		if record, err = file.Next(); err == nil {
			if text, ok := jsoncodec.AppendText(nil, record); ok {
				record = text
			}
			records += string(record) + "|"
		}
	}
	if !errors.Is(err, io.EOF) {
		return records, err.Error()
	}
	return records, strings.Join(file.Notes(), "\n")
}

func wantLoad(t *testing.T, members []Member, hints recordfile.Hints, file, records, message string) {
	t.Helper()
	got, said := load(strings.NewReader(file), members, recordfile.Options{Hints: hints})
	if got != records || (said == "") != (message == "") || !strings.Contains(said, message) {
		t.Errorf("%q gives %q and says %q; want %q and %q", file, got, said, records, message)
	}
}

func TestFilesForCSVTable(t *testing.T) {
	t.Parallel()
	table := lineTable(t, `{"format":"csv"}`, "id integer", "zip_code text", "amount numeric")
	const clean, header = "1,007,1234.5|2,,7|", "id,zip_code,amount\n"
	for _, c := range [][3]string{ // the file, its records, and a part of the message
		{header + "1,007,1234.5\n2,,7", clean},
		{"1,007,1234.5\n2,,7\n", clean},
		{"1;007;1234.5\n2;;7\n", clean},
		{"sep=;\nID;Zip Code;Amount\r\n1;007;1.234,5\r\n;;\r\n2;;7\r\n", clean},
		{"amount\tid\tzip_code\n1,234.5\t1.0\t007\n7\t2\t\n", clean},
		{`"id","zip_code","amount"` + "\n" + `"1","007","1234.5"` + "\n" + `"2","","7"`, clean},
		{"id, zip_code, amount\n1, 007, 1234.5\n2, , 7\n", clean},
		{"id,zip_code,amount,\n1,007,1234.5,\n" + header + "2,,7,\n,,,\n", clean},
		{"note,id,zip_code,amount\nx,1,007,1234.5\ny,2,,7\n", clean, `no column for "note"`},
		{"Sales \"May\n\n" + header + "1,007,1234.5\n2,,7\n", clean, "line 3 is the header"},
		{"No,Postcode,Sum\n1,007,1234.5\n2,,7\n", clean, `"No", "Postcode", "Sum" is read as "id"`},
		{header + "1,\"\",\"\"\nNaN,NA,NaN\n2,\"a\r\n\"\"b\",n/a\n", "1,\"\",|,NA,NaN|2,\"a\r\n\"\"b\",|"},
		{"amount,id\n5,1\n", "1,,5|", `lacks "zip_code"`},
		{header + "1,007\n", "1,007,|", "line 2 has fewer cells"},
		{"id;zip_code;amount\n1;a;1.204\n", "", "is ambiguous: add --decimal"},
		{"amount,id,zip\n5,1,a\n", "", `has "zip", which the table lacks`},
		{header + "1,a,\"1,204\"\n", "", "is ambiguous: add --decimal"},
		{header + "\"1,369\",a,\"1,204\"\n", "1369,a,1204|"},
		{"id;zip_code;amount\n1.369;a;1,204\n", "1369,a,1.204|"},
		{header + "1.369,a,1\n", "", `line 2, column "id"`},
		{header + "\"1,000\",a,1\n", "", "is ambiguous: add --decimal"},
		{header + "1,a,1\nx,a,1\n1,a,1,1\n1,\"a,1\n1,a,1\n1,a,1\n", "", "add --skip-line 3,4,5"},
		{header + "1,a,$1\n1,a,$2\n", "", `declare "amount" as text`},
		{"1,a\n2,b\n", "", "put a line with the names"},
		{header + strings.Repeat("1,a,1\nx,a,1\n", 60), "", "bad_records = 'skip'"},
		{header, ""},
		{"", ""},
	} {
		wantLoad(t, table, recordfile.Hints{}, c[0], c[1], c[2])
	}
	hints := recordfile.Hints{SkipLines: []int{3}, Decimal: ',', Null: []string{"shut"}, Separator: '#', HeaderLine: 2}
	wantLoad(t, table, hints, "1#2#3\nid#zip_code#amount\n\"\n1#shut#1.204\n", "1,,1204|", "")
}

// TestBrokenRowsForTableThatSkips: a row that cannot be split never becomes a row with misplaced values.
func TestBrokenRowsForTableThatSkips(t *testing.T) {
	t.Parallel()
	table := lineTable(t, `{"format":"csv","bad_records":"skip"}`, "id integer", "city text")
	wantLoad(t, table, recordfile.Hints{}, "city;id\na;x\n1,b;c;2\nc;\"3\nd;4\n", `x,a|1,b;c;2,|c;"3|4,d|`, "skips such rows")
}

func TestOrderOfDatesInFiles(t *testing.T) {
	t.Parallel()
	table := lineTable(t, `{"format":"csv","bad_records":"skip"}`, "day date")
	wantLoad(t, table, recordfile.Hints{}, "day\n1.2.2024\n13.2.2024\n", "", `"13.2.2024" has the day first`)
	wantLoad(t, table, recordfile.Hints{}, "day\n1/2/2024\n", "1/2/2024|", "is read with the month first")
	wantLoad(t, table, recordfile.Hints{}, "day\n1/2/2024\n1/13/2024\n", "1/2/2024|1/13/2024|", "")
}

func TestFilesForSeveralLineTables(t *testing.T) {
	t.Parallel()
	text := lineTable(t, `{"format":"text"}`, "line text")
	wantLoad(t, text, recordfile.Hints{}, "a,b\n\"quoted\"\n {\n}\n", `a,b|"quoted"| {|}|`, "")
	wantLoad(t, text, recordfile.Hints{}, "{main} a\n\"quoted\"\n{\n}\n", `{main} a|"quoted"|{|}|`, "")
	all := append(text, lineTable(t, `{"format":"csv"}`, "a text", "b text")...)
	all = append(all, lineTable(t, `{"format":"csv","delimiter":"\\t"}`, "x text", "y text")...)
	wantLoad(t, all, recordfile.Hints{}, "b,a\n1,2\n", "2,1|", "")
	wantLoad(t, all, recordfile.Hints{}, "y,x\n1,2\n", "2\t1|", "")
	wantLoad(t, all, recordfile.Hints{}, "Name,Town\nAnn,Oslo\n", "Name,Town|Ann,Oslo|", "add --header-line 1")
}

// TestPipeToCSVTable: a row does not wait for a sample.
func TestPipeToCSVTable(t *testing.T) {
	t.Parallel()
	table := lineTable(t, `{"format":"csv"}`, "a integer", "b integer")
	in, out := io.Pipe()
	defer out.Close()
	go func() {
		for _, line := range []string{"b,a\n", "1,2\n"} {
			_, _ = io.WriteString(out, line)
		}
	}()
	file, err := recordfile.Open(in, recordfile.Options{
		Prompt: true, LineTables: func() []recordfile.LineTable { return LineTables(table) },
	})
	if err != nil {
		t.Fatal(err)
	}
	if record, err := file.Next(); string(record) != "2,1" {
		t.Errorf("%q, %v", record, err)
	}
}

// TestRandomFilesForCSVTable: unless a short file is refused, the table can split all of its records.
func TestRandomFilesForCSVTable(t *testing.T) {
	t.Parallel()
	random, table := testenv.Rand(t), lineTable(t, `{"format":"csv"}`, "a integer", "b text")
	decoder := (&linerecord.Format{Name: linerecord.CSV, Columns: []string{"a", "b"}}).Decoder(nil)
	parts := []string{"a", "b", "1", ",", ",", ";", `"`, "\n", "\n", "\r", " ", "b,a\n", "1,x\n", "sep=;\n", "\xff", "1.0"}
	for range 500 {
		file := ""
		for range random.IntN(14) {
			file += parts[random.IntN(len(parts))]
		}
		hints := recordfile.Hints{HeaderLine: random.IntN(8) - 5, SkipLines: []int{random.IntN(9)}}
		records, _ := load(strings.NewReader(file), table, recordfile.Options{Hints: hints})
		for record := range strings.FieldsFuncSeq(records, func(r rune) bool { return r == '|' }) {
			if bad := decoder.Decode([][]byte{[]byte(record)}, &codecs.Columns{}); len(bad) > 0 {
				t.Fatalf("%q with %+v gives %q: %s", file, hints, record, bad[0].Reason)
			}
		}
	}
}
