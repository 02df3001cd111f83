package recordfile

import (
	"bytes"
	"errors"
	"io"
	"math"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"leat/codecs/avrocodec"
	"leat/codecs/avrocodec/container"
	"leat/codecs/parquetfile"
)

type memoryFile struct{ *strings.Reader }

func (memoryFile) Close() error { return nil }

// filesOf returns files for pairs of a path and a content.
func filesOf(pairs ...string) (files []File) {
	for i := 0; i < len(pairs); i += 2 {
		files = append(files, File{Name: pairs[i], Path: "/" + pairs[i], Size: int64(len(pairs[i+1])),
			Open: func() (io.ReadCloser, error) { return memoryFile{strings.NewReader(pairs[i+1])}, nil }})
	}
	return files
}

// parquetOf returns a file as the sink of release 0.4 writes it. The first row chooses the columns.
func parquetOf(t *testing.T, rows ...string) string {
	var schema parquetfile.Schema
	var file bytes.Buffer
	schema.Learn([]byte(rows[0]))
	w := parquetfile.NewWriter(&file, &schema, parquetfile.Options{Rest: true})
	for _, row := range rows {
		if err := w.Append([]byte(row)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return file.String()
}

// avroOf returns a file with one record, whose only field has a type of a number.
func avroOf(t *testing.T, kind, logical string, value int64) string {
	const schema = `{"type":"record","name":"R","fields":[{"name":"v","type":["null",{"type":"KIND"LOGICAL}]}]}`
	plain, err := avrocodec.ParseSchema(strings.NewReplacer("KIND", kind, "LOGICAL", "").Replace(schema), nil)
	if err != nil {
		t.Fatal(err)
	}
	record, err := avrocodec.NewEncoder(plain).AppendJSON(nil, []byte(`{"v":`+strconv.FormatInt(value, 10)+`}`))
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	text := strings.NewReplacer("KIND", kind, "LOGICAL", `,"logicalType":"`+logical+`"`).Replace(schema)
	w, err := container.NewWriter(&file, text, container.Null, [16]byte{})
	if err != nil || w.Append(record) != nil || w.Close() != nil {
		t.Fatal("the file is not written: ", err)
	}
	return file.String()
}

// summary returns the records, the error and the notes of a Reader.
func summary(r *Reader, err error) (records, remarks string) {
	for err == nil {
		var record []byte
		if record, err = r.Next(); err == nil {
			records += string(record)
		}
	}
	if !errors.Is(err, io.EOF) {
		return records, err.Error()
	}
	return records, strings.Join(r.Notes(), "; ")
}

func TestFilesOfFolders(t *testing.T) {
	t.Parallel()
	const run, later, one = "/q-20260305T140700_zzzzzzzz-00000000000", "/q-20260305T140701_aaaaaaaa-00000000000", `{"n":1}`
	change := func(op string, offset int) string {
		return `{"_op":"` + op + `","_offset":` + strconv.Itoa(offset) + "}"
	}
	for name, c := range map[string]struct {
		files         []File
		o             Options
		want, remarks string
	}{
		"all values choose the type": {
			files: filesOf("zip=01/n=10/ok=true/f", "{}", "zip=90/n=9.5/ok=NULL/f", "{ }"),
			want:  `{"zip":"01","n":10,"ok":true}{"zip":"90","n":9.5,"ok":null}`, remarks: "ok=NULL is read as null.*--text ok"},
		"versions":         {files: filesOf("v=1.1/w=2.0/f", "{}", "v=1.10/w=2.5/f", "{}"), want: `{"v":"1.1","w":2.0}{"v":"1.10","w":2.5}`},
		"numbers in names": {files: filesOf("m=10/f", "{}", "m=2/f10", one, "m=2/f9", "{}"), want: `{"m":2}{"n":1,"m":2}{"m":10}`},
		"escapes":          {files: filesOf("a%20b=x%2Fy+/f", "{}", "a%20b=5%/f", "{}"), want: `{"a b":"5%"}{"a b":"x/y+"}`},
		"a hint": {files: filesOf("m=2/f", "{}", "m=NULL/f", "{}"), o: Options{Hints: Hints{Text: []string{"m"}}},
			want: `{"m":"2"}{"m":"NULL"}`},
		"a continued run": {files: filesOf(later+"1.ndjson", change("upsert", 1), run+"0.ndjson", change("upsert", 0)),
			o: Options{Table: true}, want: change("upsert", 0) + change("upsert", 1)},
		"only the folders next to the file": {files: filesOf("a=1/lake/b=2/f", "{}"), want: `{"b":2}`},
		"the row comes first":               {files: filesOf("n=2/f", one+"\n"+`{"x":"n"}`+"\ntext"), want: one + `{"x":"n","n":2}text`},
		"no room in the schema": {files: filesOf("m=2/f", one), o: Options{Fits: func(string) bool { return false }},
			want: one, remarks: `"m" .* left out`},
		"formats": {files: filesOf("m=1/a.csv", "n,t\n1,x\n", "m=2/b", parquetOf(t, one)), want: `{"n":1,"t":"x","m":1}{"n":1,"m":2}`},
		"tables that differ": {files: filesOf("a.csv", "zip,n\n10,1\n", "b.csv", "zip,n\n01,1\n"),
			want: `{"zip":10,"n":1}{"zip":"01","n":1}`, remarks: "add --text zip"},
		"zstd that begins with a skippable frame": {
			files: filesOf("a.zst", "\x50\x2a\x4d\x18\x04\x00\x00\x00size"+"\x28\xb5\x2f\xfd\x20\x07\x39\x00\x00"+one), want: one},
		"a damaged file": {files: filesOf("a", one, "b", "PAR1"), want: one, remarks: "^b: .*is truncated"},
		"schemas that differ": {files: filesOf("a", avroOf(t, "int", "", 1), "b", avroOf(t, "long", "", 1)),
			want: "\x02\x02", remarks: "^b: .*same schema"},
		"a sink of release 0.4": {
			files: filesOf("h=2013-01-01%2005%3A00%3A00/k=__empty__"+run+"1.parquet", parquetOf(t, one, `{"n":1.5,"k":""}`),
				"h=__HIVE_DEFAULT_PARTITION__/k=%4EULL"+run+"0.parquet", parquetOf(t, one)),
			want: `{"n":1,"h":null,"k":"NULL"}{"n":1,"h":"2013-01-01T05:00:00.000000Z","k":""}` +
				`{"n":1.5,"h":"2013-01-01T05:00:00.000000Z","k":""}`},
		"an export of changes": {
			files: filesOf("a.csv", "id,_op,_offset\n1,upsert,0\n1,delete,1\n",
				"b.ndjson", `{"id":1,"_op":"delete","_offset":2}`+"\n"+`{"in":{"_op":"delete","_offset":3}}`),
			o: Options{MarkDeletions: true},
			want: `{"id":1,"_op":"upsert","_offset":0}{"id":1,"_op":"delete","_offset":1,"__deleted":"true"}` +
				`{"id":1,"_op":"delete","_offset":2,"__deleted":"true"}{"in":{"_op":"delete","_offset":3}}`},
		"changes": {
			files: filesOf("k=a"+later+"0.ndjson", change("upsert", 0), "k=a"+run+"1.ndjson", change("upsert", 1)+"\n"+change("upsert", 3),
				"k=b"+run+"0.ndjson", change("upsert", 0)+"\n"+change("delete", 2)+"\n"+change("upsert", 4)),
			o: Options{MarkDeletions: true},
			want: change("upsert", 0) + change("upsert", 1) + `{"_op":"delete","_offset":2,"__deleted":"true"}` +
				change("upsert", 3) + change("upsert", 4) + change("upsert", 0),
			remarks: `2 runs .*aaaaaaaa-\*.*contain changes`},
	} {
		got, remarks := summary(OpenAll(c.files, c.o))
		if got != c.want || (remarks == "") != (c.remarks == "") || !regexp.MustCompile(c.remarks).MatchString(remarks) {
			t.Errorf("%s: got %s, want %s; the remarks are %q", name, got, c.want, remarks)
		}
	}
}

func TestOneFileInFolder(t *testing.T) {
	t.Parallel()
	const ofSink, one = "q-20260305T140700_zzzzzzzz-000000000000", `{"n":1}`
	for _, c := range []struct{ name, content, want, note string }{
		{ofSink + ".parquet", parquetOf(t, one), `{"n":1,"city":"York"}`, ""},
		{ofSink + ".ndjson", one, one, ""},
		{"other.parquet", parquetOf(t, one), one, `lack the column "city"`},
		{"other.ndjson", one, one, `lack the column "city"`},
		{"other.ndjson", `{"city":"Hull"}`, `{"city":"Hull"}`, ""},
	} {
		got, notes := summary(Open(strings.NewReader(c.content), Options{Path: "/city=York/" + c.name}))
		if got != c.want || (notes == "") != (c.note == "") || !strings.Contains(notes, c.note) {
			t.Errorf("%s gives %s and the notes %q", c.name, got, notes)
		}
	}
}

func TestInfiniteTimesOfAvro(t *testing.T) {
	t.Parallel()
	for logical, most := range map[string]int64{
		"date": math.MaxInt32, "timestamp-millis": math.MaxInt64, "timestamp-micros": math.MaxInt64,
		"local-timestamp-nanos": math.MaxInt64, "none": math.MaxInt64,
	} {
		kind := map[bool]string{true: "int", false: "long"}[logical == "date"]
		for _, value := range []int64{most, -most, -most - 1, most / 2} {
			_, notes := summary(Open(strings.NewReader(avroOf(t, kind, logical, value)), Options{}))
			if strings.Contains(notes, `"v" has infinite times`) != (logical != "none" && value != most/2) {
				t.Errorf("%d as %s gives the notes %q", value, logical, notes)
			}
		}
	}
}
