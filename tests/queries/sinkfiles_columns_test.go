package queries

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs/compression"
	"leat/codecs/parquetfile"
	"leat/log/bus"
	"leat/queries/manage/preview"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/sink"
)

// rowsIn returns the rows of the Parquet files in a folder, without the names of the files.
func (l lake) rowsIn(t *testing.T, folder string) (rows []string) {
	t.Helper()
	for _, row := range l.rows(t) {
		if name, row, _ := strings.Cut(row, " "); strings.HasPrefix(name, folder+"/") {
			rows = append(rows, row)
		}
	}
	return rows
}

var advisedColumns = regexp.MustCompile(`declare ("columns": .*?) in the sink`)

// If a later batch does not fit the columns of the first, the status suggests a declaration. With that declaration,
// each file has all columns and all values.
func TestAdvisedColumnsHoldAllValues(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		first, later, declared string
		want                   []string // the rows if they are not read as they were written
	}{
		{`{"v":1}`, `{"v":"n/a"}`, `{"v": "json"}`, nil},
		{`{"v":[1]}`, `{"v":true}`, `{"v": "json"}`, nil},
		{`{"v":{"a":1,"b":true}}`, `{"v":{"a":"x","b":false}}`, `{"v": {"a": "json", "b": "bool"}}`, nil},
		{`{"n":1,"v":null}`, `{"n":2,"v":"x"}`, `{"v": "text"}`, nil},
		{`{"n":1,"v":null}`, `{"n":2,"v":null}`, `{"v": "text"}`, nil},
		{`{"n":1,"v":[]}`, `{"n":2,"v":[7]}`, `{"v": ["int"]}`, nil},
		{`{"v":{"a":1,"b":null}}`, `{"v":{"a":2,"b":3}}`, `{"v": {"a": "int", "b": "int"}}`, nil},
		{`{"n":1}`, `{"v":2.5,"n":2}`, `{"v": "float"}`, []string{`{"v":null,"n":1}`, `{"v":2.5,"n":2}`}},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, b := newLake(t), querytest.Bus(t, []string{c.first})
			m := l.start(t, b)
			defer m.stop()
			m.create(toFiles(`}`, `,"every":"1s"`))
			time.Sleep(2 * time.Second)
			querytest.Append(t, b, 0, c.later)
			time.Sleep(2 * time.Second)
			status := m.status("q")
			advice := advisedColumns.FindStringSubmatch(fmt.Sprint(status.Waiting, status.Warnings))
			if advice == nil || advice[1] != `"columns": `+c.declared {
				t.Fatalf("%s after %s gives %q, want %s", c.later, c.first, fmt.Sprint(status.Waiting, status.Warnings), c.declared)
			}
			// The new run cannot see the later row in a sample, so only the declaration helps.
			b = querytest.Bus(t, []string{c.first})
			m = l.start(t, b)
			defer m.stop()
			m.create(toFiles(`}`, `,"every":"1s","path":"again",`+advice[1]))
			time.Sleep(2 * time.Second)
			querytest.Append(t, b, 0, c.later)
			time.Sleep(2 * time.Second)
			want := c.want
			if want == nil {
				want = []string{c.first, c.later}
			}
			if got := l.rowsIn(t, "again"); !slices.EqualFunc(got, want, sameMembers) {
				t.Errorf("with %s, the rows are %s, want %s", advice[1], got, want)
			}
			m.wantSinkWarning("q", "")
		})
	}
}

// layouts returns the different row types of the Parquet files.
func (l lake) layouts(t *testing.T) (list []string) {
	t.Helper()
	for _, name := range l.names(t) {
		content, err := os.ReadFile(filepath.Join(string(l), name))
		if err != nil {
			t.Fatal(err)
		}
		r, err := parquetfile.NewReader(bytes.NewReader(content), int64(len(content)))
		if err != nil {
			t.Fatal(err)
		}
		text, _ := json.Marshal([]any{r.Type().Stored(), r.Without()})
		list = append(list, string(text))
	}
	return slices.Compact(list)
}

// TestInferredNumbersAreWidened: all files get the wider column, because readers take the types of the first one.
func TestInferredNumbersAreWidened(t *testing.T) {
	t.Parallel()
	const others = `"at":"x","o":{"l":[true,null]},"j":[1,"a"]`
	for _, c := range []struct {
		values, want string // of the field v, each in a file of its own
		waits        bool
	}{
		{`19 20 19.5 21`, `19 19.5 20 21`, false},
		{`[1] [2,2.5]`, `[1] [2,2.5]`, false},
		{`{"a":1,"b":2} {"a":1.5,"b":3}`, `{"a":1,"b":2} {"a":1.5,"b":3}`, false},
		{`1 123456789012345678901 0.25`, `0.25 1.00 123456789012345678901.00`, false},
		{`1 9007199254740993 0.25`, `1 9007199254740993`, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, b := newLake(t), querytest.Bus(t, nil)
			m := l.start(t, b)
			defer func() { m.stop() }()
			m.create(toFiles(`}`, `,"every":"1s","partition_by":["k"]`))
			for i, v := range strings.Fields(c.values) {
				querytest.Append(t, b, 0, fmt.Sprintf(`{"k":%d,"v":%s,%s}`, i%2, v, others))
				time.Sleep(2 * time.Second)
				m.stop()
				m = l.start(t, b)
			}
			var want []string
			for v := range strings.FieldsSeq(c.want) {
				want = append(want, `{"v":`+v+`,`+others+`}`)
			}
			querytest.WantRows(t, c.values, slices.Sorted(slices.Values(l.rowsIn(t, "q"))), want...)
			time.Sleep(time.Minute)
			if s := m.status("q"); len(l.layouts(t)) != 1 || (s.Sinks[0].Lag > 0) != c.waits {
				t.Errorf("%s: the files have the types %s, and the sink is %+v", c.values, l.layouts(t), s.Sinks[0])
			}
			m.wantSinkWarning("q", map[bool]string{true: "is refused"}[c.waits])
		})
	}
}

// sameMembers reports whether two rows have the same fields, in any order.
func sameMembers(a, b string) bool { return maps.Equal(membersOf(a), membersOf(b)) }

func TestDeclaredColumns(t *testing.T) {
	t.Parallel()
	declared := []struct{ typ, value, want string }{
		{`"float"`, `1`, `1`},
		{`"decimal(6, 2)"`, `1.5`, `1.50`},
		{`"timestamp"`, `1000`, `"1970-01-01T00:00:01.000000Z"`},
		{`"timestamp"`, `"1970-01-01 01:00:00+01:00"`, `"1970-01-01T00:00:00.000000Z"`},
		{`"date"`, `86400000`, `"1970-01-02"`},
		{`"STRING"`, `null`, `null`},
		{`{"*":["int"]}`, `{"a":[1],"b":[]}`, `{"a":[1],"b":[]}`},
		{`{"a":"date"}`, `{"a":0,"b":1}`, `{"a":"1970-01-01","b":1}`},
	}
	var columns, selects, record, want []string
	for i, c := range declared {
		name := fmt.Sprintf(`"c%d":`, i)
		columns, selects = slices.Insert(columns, 0, name+c.typ), append(selects, fmt.Sprintf(`%s"c%d"`, name, i))
		record, want = append(record, name+c.value), append(want, name+c.want)
	}
	object := func(members []string) string { return "{" + strings.Join(members, ",") + "}" }
	synctest.Test(t, func(t *testing.T) {
		l := newLake(t)
		m := l.start(t, querytest.Bus(t, []string{object(record)}))
		defer m.stop()
		m.create(toFiles(`,"until":"end"},"select":`+object(selects), `,"columns":`+object(columns)))
		l.want(t, "q/q-0 "+object(want))
		m.wantSinkWarning("q", "")
	})
}

// The column types of the first file also fit sampled rows that are not in that file.
func TestColumnsComeFromASample(t *testing.T) {
	t.Parallel()
	const whole, fraction = `{"n":1,"v":0,"w":null}`, `{"n":2,"v":0.25,"w":"x"}`
	for name, c := range map[string]struct {
		members      string
		before, then []string
	}{
		"earlier records": {`,"start":"latest"}`, []string{fraction}, []string{whole, fraction}},
		"expressions":     {`,"start":"latest"},"select":{"n":"n","v":"v ?? 0","w":"w"}`, []string{fraction}, []string{whole, fraction}},
		"waiting results": {`},"filter":"n < 3"`,
			slices.Concat([]string{whole, fraction}, slices.Repeat([]string{`{"n":3}`}, preview.MaxRecords)), nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, b := newLake(t), querytest.Bus(t, c.before)
			m := l.start(t, b)
			defer m.stop()
			m.create(toFiles(c.members, `,"max_bytes":1`))
			for _, row := range c.then {
				querytest.Append(t, b, 0, row)
				time.Sleep(time.Second)
			}
			if rows := l.rowsIn(t, "q"); len(rows) < 2 || rows[0] != whole || rows[1] != fraction {
				t.Errorf("%s: the rows are %s", name, rows)
			}
			m.wantSinkWarning("q", "")
		})
	}
}

// A record that the query never reads does not affect the type of a column.
func TestSampleKeepsTheKindOfAColumn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, b := newLake(t), querytest.Bus(t, []string{`{"n":"junk","o":{"m":[1]}}`})
		m := l.start(t, b)
		defer m.stop()
		m.create(toFiles(`,"start":"latest"},`+withErrors, `,"max_bytes":1`))
		for _, row := range []string{`{"n":1,"o":{"m":2}}`, `{"n":"x","o":{"m":"y"}}`} {
			querytest.Append(t, b, 0, row)
			time.Sleep(time.Second)
		}
		m.wantSinkWarning("q", `{"n": "json", "o": {"m": "json"}}`) // the second row did not fit the integers
	})
}

func TestFoldersWithoutAValue(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ members, sink, created, running string }{
		{`}`, `"partition_by":"country"`, `"partition_by" of the sink names country, which the sampled records of topic "in" ` +
			`do not have; did you mean Country?`, `if you mean "Country"`},
		{`}`, `"partition_by":"country","format":"ndjson"`, "did you mean Country?", `if you mean "Country"`},
		{`}`, `"partition_by":["region"]`, "names region", `as with region ?? 'none'`},
		{`},"select":{"id":"id","region":"region ?? 'none'"}`, `"partition_by":"region"`, "", ""},
		{`}`, `"partition_by":"Country"`, "", ""},
		{`}`, `"columns":{"Contry":"text"}`, `"columns" of the sink names Contry`, ""},
		{`,"table":{"key":"id"}},"filter":"v > 0","select":{"id":"id","c":"Country"}`, `"partition_by":"c"`, "", "they are deletions"},
		{`,"table":{"key":"id"}},"filter":"v > 0"`, `"partition_by":"Country"`, "", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, b := newLake(t), querytest.Bus(t, []string{`{"id":1,"Country":"DE","v":1}`})
			m := l.start(t, b)
			defer m.stop()
			_, warnings, _, err := m.Changes.Create(t.Context(), []byte(toFiles(c.members, `,"every":"1s",`+c.sink)))
			if err != nil || len(warnings) != min(1, len(c.created)) || !strings.Contains(strings.Join(warnings, ""), c.created) {
				t.Errorf("%s gives %q and %v, want %q", c.sink, warnings, err, c.created)
			}
			time.Sleep(2 * time.Second)
			querytest.Append(t, b, 0, `{"id":1,"Country":"DE","v":0}`)
			time.Sleep(2 * time.Second)
			m.wantSinkWarning("q", c.running)
		})
	}
}

func TestCompressedFiles(t *testing.T) {
	t.Parallel()
	row := `{"v":"` + strings.Repeat("ab", 5000) + `"}`
	plain := map[string]string{"ndjson": row + "\n", "csv": `"v"` + "\r\n" + row[5:len(row)-1] + "\r\n"}
	for _, c := range []struct{ format, method, extension string }{
		{"ndjson", "gzip", ".ndjson.gz"}, {"csv", "zstd", ".csv.zst"},
		{"parquet", "zstd", ".parquet"}, {"parquet", "gzip", ".parquet"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLake(t)
			m := l.start(t, querytest.Bus(t, []string{row}))
			defer m.stop()
			m.create(toFiles(`,"until":"end"}`, fmt.Sprintf(`,"format":%q,"compression":%q`, c.format, c.method)))
			name := l.names(t)[0]
			content, err := os.ReadFile(filepath.Join(string(l), name))
			if err != nil || !strings.HasSuffix(name, c.extension) {
				t.Fatalf("%v gives %s: %v", c, name, err)
			}
			magic := map[string]string{"gzip": "\x1f\x8b\x08", "zstd": "\x28\xb5\x2f\xfd"}[c.method]
			if !strings.Contains(string(content), magic) {
				t.Errorf("%s is not compressed with %s", name, c.method)
			}
			if c.format == "parquet" {
				l.want(t, "q/q-0 "+row)
			} else if text, err := compression.Method(c.method).Unpack(nil, content, 1<<20, nil); string(text) != plain[c.format] {
				t.Errorf("%s has %d bytes: %v", name, len(text), err)
			}
			m.must(m.restartAnyway)
			m.wantSinkWarning("q", "an earlier run")
		})
	}
}

// A sink that release 0.4 has begun continues without the column _key.
func TestFilesOfRelease04(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, b := newLake(t), querytest.Bus(t, []string{`{"id":1,"v":2}`})
		progress := bus.Doc{Key: sink.ProgressKey("1", output.Results), Value: []byte("{}")}
		if _, err := b.Transact(t.Context(), bus.Txn{Shard: b.NewShard(""), Puts: []bus.Doc{progress}}); err != nil {
			t.Fatal(err)
		}
		m := l.start(t, b)
		defer m.stop()
		m.create(toFiles(`,"table":{"key":"id"}},"select":{"v":"v"}`, `,"every":"1s"`))
		time.Sleep(time.Minute)
		l.want(t, `q/q-0 {"_op":"upsert","_offset":0,"v":2}`)
		m.wantSinkWarning("q", "have no field that identifies them")
	})
}
