package queries

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs/parquetfile"
	"leat/connectors"
	"leat/connectors/sinks/files"
	"leat/internal/memory"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// lake is the folder of the place "lake".
type lake string

func newLake(t *testing.T) lake { return lake(filepath.Join(t.TempDir(), "lake")) }

func (l lake) start(t *testing.T, b *fakebus.Bus, options ...func(*manage.ManagerConfig)) *managed {
	t.Helper()
	places, err := files.ParsePlaces("lake="+string(l), nil)
	if err != nil {
		t.Fatal(err)
	}
	b.SetTime(time.Now().UnixMilli())
	return startManager(t, b, "one", append(options, func(c *manage.ManagerConfig) {
		c.SinkKinds, c.Sinks = connectors.Outside{Files: places}.SinkKinds(), b.Sinks()
	})...)
}

// names returns the names of all files, also those beside the place.
func (l lake) names(t *testing.T) (names []string) {
	t.Helper()
	synctest.Wait()
	err := filepath.WalkDir(filepath.Dir(string(l)), func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			names = append(names, strings.TrimPrefix(path, string(l)+"/"))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

var runInName = regexp.MustCompile(`-\d{8}T\d{6}_[a-z2-7]{8}-0*(\d+)\.`)

// rows returns each row after the name of its file, which is shortened to QUERY-OFFSET. The result is sorted.
func (l lake) rows(t *testing.T) (rows []string) {
	t.Helper()
	for _, name := range l.names(t) {
		content, err := os.ReadFile(filepath.Join(string(l), name))
		if err != nil {
			t.Fatal(err)
		}
		name = runInName.ReplaceAllString(name, "-$1.")
		if !strings.HasSuffix(name, ".parquet") {
			rows = append(rows, name+" "+string(content))
			continue
		}
		r, err := parquetfile.NewReader(bytes.NewReader(content), int64(len(content)))
		for err == nil {
			var row []byte
			if row, err = r.Next(); err == nil {
				rows = append(rows, strings.TrimSuffix(name, ".parquet")+" "+strings.Replace(string(row), `,"_rest":null`, "", 1))
			}
		}
		if !errors.Is(err, io.EOF) {
			t.Fatal(err)
		}
	}
	slices.Sort(rows)
	return rows
}

func (l lake) want(t *testing.T, rows ...string) {
	t.Helper()
	slices.Sort(rows)
	querytest.WantRows(t, "files", l.rows(t), rows...)
}

// wantSinkWarning checks that the query has one warning with a text, or none if the text is empty.
func (m *managed) wantSinkWarning(query, text string) {
	m.t.Helper()
	all := slices.DeleteFunc(m.status(query).Warnings, func(w string) bool { return !strings.Contains(w, "sink files") })
	if len(all) != min(1, len(text)) || !strings.Contains(strings.Join(all, ""), text) {
		m.t.Errorf("the warnings of %s are %q, want %q", query, all, text)
	}
}

func toFiles(members, sink string) string {
	return `{"name":"q","source":{"topic":"in"` + members + `,"sink":{"files":"lake"` + sink + `}}`
}

func TestFilesAreClosedByTimeOrSize(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, b := newLake(t), querytest.Bus(t, []string{`{"n":0}`})
		m := l.start(t, b)
		m.create(toFiles(`}`, `,"every":"1m","max_bytes":21`))
		time.Sleep(40 * time.Second)
		querytest.Append(t, b, 0, `{"n":1}`)
		l.want(t)
		if s := m.status("q"); len(s.Waiting) > 0 || s.Sinks[0].Lag != 2 {
			t.Errorf("a sink that collects rows has the status %+v", s)
		}
		m.stop()
		m = l.start(t, b) // the time of the first row still counts
		defer m.stop()
		time.Sleep(21 * time.Second)
		l.want(t, `q/q-0 {"n":0}`, `q/q-0 {"n":1}`)
		b.SetTime(time.Now().UnixMilli())
		querytest.Append(t, b, 0, `{"n":2}`, `{"n":3}`, `{"n":"a"}`, `{"n":5}`)
		l.want(t, `q/q-0 {"n":0}`, `q/q-0 {"n":1}`) // the batch waits, because a text does not fit
		if _, err := m.edit(toFiles(`},`+withErrors, `,"every":"1m","max_bytes":21`)); err != nil {
			t.Fatal(err)
		}
		l.want(t, `q/q-0 {"n":0}`, `q/q-0 {"n":1}`, `q/q-2 {"n":2}`, `q/q-2 {"n":3}`, `q/q-2 {"n":null,"_rest":{"n":"a"}}`)
		m.wantSinkWarning("q", `1 of its rows with a value in the column "_rest"`)
	})
}

func TestFilesAreSmallerWhileMemoryIsShort(t *testing.T) {
	t.Parallel()
	var rows []string
	for i := range 100 {
		rows = append(rows, fmt.Sprintf(`{"s":"%060000d"}`, i))
	}
	for keyBytes, want := range map[int64]int{0: 1, 256 << 20: 2} {
		synctest.Test(t, func(t *testing.T) {
			l, node := newLake(t), memory.NewBudget(256<<20)
			node.Pool(memory.Keys).Add(keyBytes)
			m := l.start(t, querytest.Bus(t, rows), func(c *manage.ManagerConfig) { c.Memory = node })
			m.create(toFiles(`}`, `,"every":"1m"`))
			time.Sleep(2 * time.Minute)
			m.stop()
			if names, written := l.names(t), len(l.rows(t)); len(names) != want || written != len(rows) {
				t.Errorf("beside %d bytes of keys, %d rows are in %q, want %d files", keyBytes, written, names, want)
			}
			if left := node.Pool(memory.QueryBuffers).Used(); left != 0 {
				t.Errorf("%d bytes are left in the pool", left)
			}
		})
	}
}

func TestFileFormats(t *testing.T) {
	t.Parallel()
	const members = `,"until":"end"},"select":{"day":"date(t)","hour":"date_trunc('hour', t)","at":"rfc3339(s)","v":"v"}`
	const folder = "a/b/day=1970-01-02/hour=1970-01-02%2001%3A00%3A00/q-0"
	for format, want := range map[string][]string{
		"parquet": {folder + ` {"at":"1970-01-01T00:00:01.000000Z","v":"=a,\"b\""}`, folder + ` {"at":null,"v":""}`},
		"ndjson": {folder + `.ndjson {"day":"1970-01-02","hour":90000000,` +
			`"at":"1970-01-01T00:00:01.000Z","v":"=a,\"b\""}` + "\n" +
			`{"day":"1970-01-02","hour":90000000,"at":null,"v":""}` + "\n"},
		"csv": {folder + `.csv "day","hour","at","v"` + "\r\n" +
			`"1970-01-02",90000000,"1970-01-01T00:00:01.000Z","'=a,""b"""` + "\r\n" +
			`"1970-01-02",90000000,,""` + "\r\n"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLake(t)
			m := l.start(t, querytest.Bus(t, []string{
				`{"t":90000001,"s":1000,"v":"=a,\"b\""}`, `{"t":90000002,"v":""}`}))
			defer m.stop()
			m.create(toFiles(members, `,"path":"a/b/","partition_by":["day","hour"],"format":"`+format+`"`))
			l.want(t, want...) // at once, because the query has ended
		})
	}
}

func TestMembersWithoutColumnsInCSV(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLake(t)
		m := l.start(t, querytest.Bus(t, []string{`{"a":[1]}`, `{"A":2,"b":true}`}))
		defer m.stop()
		m.create(toFiles(`,"until":"end"}`, `,"format":"csv"`))
		l.want(t, "q/q-0.csv "+`"a","b","_rest"`+"\r\n"+`"[1]",,`+"\r\n"+`,true,"{""A"":2}"`+"\r\n")
		m.wantSinkWarning("q", `for the field "A"`)
	})
}

func TestFolderNamesStayText(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("é/", 300)
	cut := "k=" + strings.Repeat("é%2F", 44) + "~"
	for _, c := range []struct{ value, folder, rest string }{
		{`"../../x"`, "k=%2E%2E%2F%2E%2E%2Fx", ""},
		{`".."`, "k=%2E%2E", ""},
		{`"a=b\\c%20 \u0000*"`, "k=a%3Db%5Cc%2520%20%00%2A", ""},
		{`"Köln"`, "k=Köln", ""},
		{`1.5`, "k=1.5", ""},
		{`null`, "k=__HIVE_DEFAULT_PARTITION__", ""},
		{`"NULL"`, "k=%4EULL", ""},
		{`""`, "k=__empty__", `""`},
		{`"__HIVE_DEFAULT_PARTITION__"`, "k=%5F_HIVE_DEFAULT_PARTITION__", `"__HIVE_DEFAULT_PARTITION__"`},
		{`"` + long + `"`, cut, `"` + long + `"`},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLake(t)
			m := l.start(t, querytest.Bus(t, []string{`{"k":` + c.value + `,"n":1}`}))
			defer m.stop()
			m.create(toFiles(`,"until":"end"}`, `,"partition_by":"k"`))
			want := `/q-0 {"n":1}`
			if c.rest != "" {
				want = `/q-0 {"n":1,"_rest":{"k":` + c.rest + `}}`
			}
			pattern := "^" + regexp.QuoteMeta("q/"+c.folder) + "([0-9a-f]{16})?" + regexp.QuoteMeta(want) + "$"
			if rows := l.rows(t); len(rows) != 1 || !regexp.MustCompile(pattern).MatchString(rows[0]) {
				t.Errorf("%s is written as %q, want the folder %s", c.value, rows, c.folder)
			}
		})
	}
}

func TestFileSinkMistakes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newLake(t).start(t, querytest.Bus(t, nil))
		defer m.stop()
		for sink, want := range map[string]string{
			`"files":"pond"`:                                       "--files pond=FOLDER",
			`"files":""`:                                           "",
			`"files":"s3://bucket"`:                                "name of a place",
			`"files":"lake","path":"../x"`:                         "folder within the place",
			`"files":"lake","path":"a/../../x"`:                    "folder within the place",
			`"files":"lake","path":"/x"`:                           "folder within the place",
			`"files":"lake","format":"avro"`:                       `"parquet", "ndjson" or "csv"`,
			`"files":"lake","every":0`:                             "duration",
			`"files":"lake","max_bytes":1e12`:                      "number of bytes",
			`"files":"lake","compression":"lz4"`:                   `"zstd", "gzip" or "none"`,
			`"files":"lake","format":"csv","compression":"snappy"`: "for Parquet",
			`"files":"lake","columns":{"dya":"int"}`:               `no field "dya"`,
			`"files":"lake","columns":{"day":"double"}`:            `did you mean "float"`,
			`"files":"lake","columns":{"day":["dat"]}`:             `did you mean "date"`,
			`"files":"lake","columns":{"day":"decimal(39,2)"}`:     "from 1 to 38 digits",
			`"files":"lake","columns":{"day":[]}`:                  "a type must be a name",
			`"files":"lake","columns":["day"]`:                     "has to map output fields to types",
			`"files":"lake","format":"ndjson","columns":{}`:        "applies only to Parquet and CSV",
			`"files":"lake","key":"day"`:                           `"key"`,
			`"files":"lake","partition_by":["dya"]`:                `no field "dya"`,
			`"files":"lake","partition_by":"date(day)"`:            `in "select"`,
		} {
			spec := `{"name":"q","source":{"topic":"in"},"select":{"day":"day"},"sink":{` + sink + `}}`
			_, err := m.Changes.Validate(t.Context(), []byte(spec))
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s gives %v, want %s", sink, err, want)
			}
		}
	})
}

func TestFilesOfRowsThatChange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, b := newLake(t), querytest.Bus(t, []string{`{"id":1,"v":5}`})
		m := l.start(t, b)
		defer m.stop()
		spec := toFiles(`,"table":{"key":"id"}},"filter":"v > 0","select":{"id":"id","_op":"v"}`, `,"every":"1s"`)
		m.create(spec)
		time.Sleep(time.Minute)
		querytest.Append(t, b, 0, `{"id":1,"v":0}`)
		time.Sleep(time.Minute)
		before := []string{
			`q/q-0 {"_op":"upsert","_offset":0,"id":1,"__op":5}`, `q/q-1 {"_op":"delete","_offset":1,"id":1,"__op":null}`}
		l.want(t, before...)
		if _, err := m.rebuild(strings.Replace(spec, "v > 0", "v >= 0", 1)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		l.want(t, append(before, `q/q-2 {"_op":"upsert","_offset":2,"id":1,"__op":0}`)...) // as in the results
		m.wantSinkWarning("q", "")
	})
}

// After an edit, the sink continues its files. An edit may only change when batches end, because a recorded batch has
// to produce the same files again.
func TestFilesAfterEdit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, b := newLake(t), querytest.Bus(t, []string{`{"n":0}`})
		m := l.start(t, b)
		defer m.stop()
		m.create(toFiles(`},"select":{"n":"n"}`, `,"every":"1s"`))
		time.Sleep(time.Minute)
		for _, member := range []string{`"partition_by":"n"`, `"columns":{"n":"float"}`, `"compression":"gzip"`} {
			if _, err := m.edit(toFiles(`},"select":{"n":"n"}`, `,"every":"2s",`+member)); err == nil {
				t.Errorf("an edit has added %s", member)
			}
		}
		if _, err := m.edit(toFiles(`},"select":{"n":"n","day":"date(n)"}`, `,"every":"1s"`)); err != nil {
			t.Fatal(err)
		}
		querytest.Append(t, b, 0, `{"n":1}`)
		time.Sleep(time.Minute)
		l.want(t, `q/q-0 {"n":0}`, `q/q-1 {"n":1,"day":"1970-01-01"}`)
		m.wantSinkWarning("q", `columns for "day" that its first files lack`)
	})
}

func TestEditOfBatches(t *testing.T) {
	t.Parallel()
	for _, members := range []string{`}`, `,"table":{"key":"id"}}`} {
		synctest.Test(t, func(t *testing.T) {
			l, b := newLake(t), querytest.Bus(t, nil)
			m := l.start(t, b)
			defer m.stop()
			m.create(toFiles(members, `,"every":"1s"`))
			putRows(t, b, 0, 0)
			for i, step := range []struct {
				sink string
				rows int
			}{{`,"every":"1h"`, 1}, {``, 1}, {`,"max_bytes":1`, 4}, {`,"every":"1s"`, 5}} {
				if _, err := m.edit(toFiles(members, step.sink)); err != nil {
					t.Fatal(err)
				}
				putRows(t, b, i+1, 0)
				if len(l.rows(t)) != step.rows {
					t.Errorf("after %s the files have %s", step.sink, l.rows(t))
				}
			}
			m.wantSinkWarning("q", "")
		})
	}
}

// No run overwrites the files of another run, and each run warns that they exist.
func TestFilesOfOtherRuns(t *testing.T) {
	t.Parallel()
	spec := toFiles(`}`, `,"path":"p","every":"1s"`)
	for _, c := range []struct {
		query, warning string
		again          func(m *managed)
	}{
		{"q", "an earlier run", func(m *managed) { m.must(m.restartAnyway) }},
		{"q", "an earlier run", func(m *managed) { m.must(m.Changes.Delete); m.create(spec) }},
		{"r", `1 in all: query "q" wrote there too`, func(m *managed) { m.create(strings.Replace(spec, `"q"`, `"r"`, 1)) }},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, b := newLake(t), querytest.Bus(t, []string{`{"n":0}`})
			m := l.start(t, b)
			defer m.stop()
			m.create(spec)
			time.Sleep(time.Minute)
			m.wantSinkWarning("q", "")
			old := l.names(t)
			c.again(m)
			time.Sleep(time.Minute)
			l.want(t, `p/q-0 {"n":0}`, `p/`+c.query+`-0 {"n":0}`)
			m.wantSinkWarning(c.query, c.warning)
			if c.query != "q" {
				m.must(m.Changes.Delete)
			}
			if err := os.Remove(filepath.Join(string(l), old[0])); err != nil {
				t.Fatal(err)
			}
			querytest.Append(t, b, 0, `{"n":1}`)
			time.Sleep(time.Minute)
			m.wantSinkWarning(c.query, "")
		})
	}
}

func TestFilesAfterRestore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, b := newLake(t), querytest.Bus(t, []string{`{"n":0}`})
		m := l.start(t, b)
		m.create(toFiles(`}`, `,"every":"1s"`))
		time.Sleep(time.Minute)
		restored, err := b.Restored()
		if err != nil {
			t.Fatal(err)
		}
		querytest.Append(t, b, 0, `{"n":1}`)
		time.Sleep(time.Minute)
		m.stop()
		m = l.start(t, restored)
		defer m.stop()
		querytest.Append(t, restored, 0, `{"n":2}`)
		time.Sleep(time.Minute)
		l.want(t, `q/q-0 {"n":0}`, `q/q-1 {"n":1}`, `q/q-1 {"n":2}`)
		m.wantSinkWarning("q", "from the number 000000000001 on were written after the backup")
	})
}

// While the store refuses files, the status says so, and the results are kept whatever their retention is.
func TestFilesWaitForTheStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, b := newLake(t), querytest.Bus(t, []string{`{"n":0}`})
		if err := os.WriteFile(string(l), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		m := l.start(t, b, withRetention(b, bus.Retention{TTLMs: 1000}))
		defer m.stop()
		m.create(toFiles(`}`, `,"every":"1s"`))
		b.Pass(time.Minute.Milliseconds())
		time.Sleep(time.Minute)
		if s := m.status("q"); s.State != stateRunning || len(s.Waiting) != 1 || !strings.Contains(s.Sinks[0].Error, string(l)) {
			t.Errorf("the status is %+v", s)
		}
		if err := os.Remove(string(l)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		l.want(t, `q/q-0 {"n":0}`)
		m.wantSinkWarning("q", "")
		m.wantResults() // they have expired
	})
}

// Each row is in exactly one file, even if writes of the progress fail. A batch has more files than one step writes.
func TestFilesExactlyOnce(t *testing.T) {
	t.Parallel()
	random := testenv.Rand(t)
	synctest.Test(t, func(t *testing.T) {
		l, b := newLake(t), querytest.Bus(t, nil)
		outcomes := []fakebus.Outcome{fakebus.LostUnknown, fakebus.AppliedUnknown, fakebus.DelayedUnknown, fakebus.Pass}
		b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
			if txn.Fence == nil || !strings.HasPrefix(txn.Fence.Key, bus.ProgressPrefix) {
				return fakebus.Pass
			}
			return outcomes[random.IntN(len(outcomes))]
		})
		m := l.start(t, b)
		defer m.stop()
		m.create(toFiles(`}`, `,"every":"1s","partition_by":["k"]`))
		var want, got []string
		for n := range 300 {
			querytest.Append(t, b, 0, fmt.Sprintf(`{"k":%d,"n":%d}`, n%70, n))
			want = append(want, fmt.Sprintf(`q/k=%d {"n":%d}`, n%70, n))
			if n > 280 {
				time.Sleep(400 * time.Millisecond)
			}
		}
		time.Sleep(time.Hour)
		for _, row := range l.rows(t) {
			got = append(got, regexp.MustCompile(`/q-\d+`).ReplaceAllString(row, ""))
		}
		slices.Sort(want)
		slices.Sort(got)
		querytest.WantRows(t, "files", got, want...)
	})
}

func TestPlaceInHomeDirectory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, b := newLake(t), querytest.Bus(t, []string{`{"n":0}`})
		places, err := files.ParsePlaces("lake=~/lake", func(string) string { return filepath.Dir(string(l)) })
		if err != nil {
			t.Fatal(err)
		}
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.SinkKinds = connectors.Outside{Files: places}.SinkKinds() })
		m.create(toFiles(`,"until":"end"}`, ""))
		defer m.stop()
		time.Sleep(10 * time.Minute)
		l.want(t, `q/q-0 {"n":0}`)
	})
}
