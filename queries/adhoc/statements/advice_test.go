package statements

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// warnings returns the warnings in the status of the view m, once it has had time to look at its records.
func (n *node) warnings() string {
	time.Sleep(time.Minute) // of the bubble
	status, err := n.manager.Status.Get(n.t.Context(), "m")
	if err != nil {
		n.t.Fatal(err)
	}
	return strings.Join(status.Warnings, "\n") + status.Error
}

// warningCase is a script with a warning, in which the pattern advice finds a statement.
type warningCase struct{ record, script, advice, check, want string }

func warningCases() []warningCase {
	const (
		timed   = `CREATE TABLE s (at timestamptz) WITH (event_time = 'at'%s); `
		windows = `CREATE MATERIALIZED VIEW m AS SELECT count(*) FROM tumble(s, at, '1 minute') GROUP BY window_start`
		whole   = `CREATE MATERIALIZED VIEW m AS TABLE s`
		day     = `SELECT at_utc::date::text FROM s`
		change  = `{"op":"c","before":null,"after":{"id":1,"Zip Code":3,"at":1709647620000000}}`
		changes = `CREATE TABLE s (%s) WITH (envelope = 'debezium'); ` + whole
	)
	plain := fmt.Sprintf(timed, "") + windows
	return []warningCase{
		{"", plain, `live records, run (ALTER TABLE s SET \(max_delay.*?\));`, "", ""},
		{"", fmt.Sprintf(timed, ", max_out_of_orderness = '1m'") + windows,
			`run (ALTER TABLE s RESET \(max_out_of_orderness\), SET \(max_delay = '1m'\));`, "", ""},
		{"", fmt.Sprintf(timed, ", max_ahead = '1h'") + windows, `(ALTER TABLE s SET \(max_out.*?\)) prevents`, "", ""},
		{"", fmt.Sprintf(timed, ", max_delay = '5s'") + `CREATE TABLE r (at timestamptz PRIMARY KEY) WITH (event_time = 'at');
			INSERT INTO r VALUES ('epoch');
			CREATE MATERIALIZED VIEW m AS SELECT s.at FROM s JOIN as_of(r, s.at) r ON r.at = s.at`,
			`later record; run (ALTER TABLE r .*?\))`, "", ""},
		{`{"at":1709647620}`, plain, `seconds: (ALTER .*?\)) reads`, `SELECT at::date::text FROM s`, "2024-03-05"},
		{`{"at":1709647620}`, plain, `milliseconds, run (ALTER .*\))`, `SELECT at::date::text FROM s`, "1970-01-20"},
		{`{"at":20240305}`, plain, `run (ALTER .*), and use at_utc`, day, "2024-03-05"},
		{`{"at":45356}`, plain, `run (ALTER .*), and use at_utc`, day, "2024-03-05"},
		{`{"at":19787}`, plain, `run (ALTER .*), and use at_utc`, day, "2024-03-05"},
		{`{"Zip Code":1}`, `CREATE TABLE s (zip_code int); ` + whole, `column "Zip Code" instead, after (ALTER .*? integer)`,
			`SELECT "Zip Code" FROM s`, "1"},
		{`{"items":[{"sku":1}]}`, `CREATE TABLE s (sku int); ` + whole, `jsonb_array_elements, after (ALTER .*? jsonb)`,
			`SELECT item->>'sku' FROM s, jsonb_array_elements(items) item`, "1"},
		{`{"op":"c","before":null,"after":{"id":1}}`, `CREATE TABLE s (id int); ` + whole, `lack: run (ALTER .*?\))`,
			`TABLE s`, "1"},
		{change, fmt.Sprintf(changes, "zip_code int"), `column "Zip Code" instead, after (ALTER .*? integer)`,
			`SELECT "Zip Code" FROM s`, "3"},
		{change, fmt.Sprintf(timed, `, envelope = 'debezium', "table" = false`) + windows, `microseconds: (ALTER .*?\)) converts`,
			`SELECT at::date::text FROM s`, "2024-03-05"},
	}
}

// TestWarningsAboutViewsHaveStatements runs the statement that a warning names, which has to remove its cause.
func TestWarningsAboutViewsHaveStatements(t *testing.T) {
	t.Parallel()
	for _, c := range warningCases() {
		synctest.Test(t, func(t *testing.T) {
			n := start(t, Limits{})
			if err := n.bus.CreateTopic("s", 1); err != nil {
				t.Fatal(err)
			}
			if c.record != "" {
				n.produce("s", []byte(`{"id":1}`), c.record) // an envelope needs the key
			}
			said, err := n.outcome(t.Context(), Request{SQL: c.script})
			if err != nil {
				said = err.Error()
			}
			advice := regexp.MustCompile(c.advice)
			found := advice.FindStringSubmatch(said)
			if found == nil {
				t.Fatalf("%s gives %s", c.script, said)
			}
			if strings.Contains(said, `drop the view "m"`) {
				n.want(`DROP MATERIALIZED VIEW IF EXISTS m`, "DROP…")
				c.script = strings.Replace(c.script, "s, at,", "s, at_utc,", 1)
			}
			n.want(found[1], strings.Fields(found[1])[0]+" TABLE…")
			if c.check != "" {
				n.want(c.check, c.want+"…")
			}
			_, view, _ := strings.Cut(c.script, "VIEW m")
			if said, _ = n.outcome(t.Context(), Request{SQL: "CREATE MATERIALIZED VIEW again" + view}); advice.MatchString(said) ||
				!strings.HasPrefix(said, "CREATE") {
				t.Errorf("after %s: %s", found[1], said)
			}
		})
	}
}

// TestWarningsAboutViewsLackSpecSyntax covers the warnings that have no statement to run.
func TestWarningsAboutViewsLackSpecSyntax(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		n.want(`CREATE TABLE s (op text) WITH (envelope = 'debezium', "table" = false);
			CREATE MATERIALIZED VIEW m WITH (max_disk_bytes = '1MB') AS TABLE s`, "CREATE…")
		n.produce("s", []byte(`{"id":1}`), `{"op":"c","after":{"id":1,"Zip Code":3}}`)
		said := n.warnings()
		for _, want := range []string{`no column op; they have "Zip Code", id`, "max_disk_bytes has no effect"} {
			if !strings.Contains(said, want) {
				t.Errorf("%q is not in %s", want, said)
			}
		}
	})
}

func TestAdviceOnTheKeyOfASink(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (a int PRIMARY KEY, b int)`, "CREATE TABLE")
	for i, body := range []string{`SELECT a, b AS n FROM t`, `SELECT a % 2 AS odd, b, count(*) AS n FROM t GROUP BY 1, 2`} {
		for _, target := range []string{"kv", "topic"} {
			view := func(key string) string {
				return fmt.Sprintf(`CREATE MATERIALIZED VIEW %s%d WITH (sink.%[1]s = 'out_%[1]s%[2]d', %s) AS %s`, target, i, key, body)
			}
			_, err := n.outcome(t.Context(), Request{SQL: view(`sink.key = 'n'`)})
			key := regexp.MustCompile(`sink.key = '.*'`).FindString(fmt.Sprint(err))
			if key == "" {
				t.Fatalf("%s into %s gives %v", body, target, err)
			}
			n.want(view(key), "CREATE MATERIALIZED VIEW…")
		}
	}
}

func TestAdviceOnAJoinWithEarlierRows(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.bus.SetTime(time.Now().UnixMilli())
	const view = `CREATE OR REPLACE MATERIALIZED VIEW m AS SELECT v FROM l JOIN %s r USING (id)`
	n.want(`CREATE TABLE r (id int PRIMARY KEY, v int); INSERT INTO r VALUES (1, 7);
		CREATE TABLE l (id int, at timestamptz) WITH (event_time = 'at'); INSERT INTO l VALUES (1, '1999-01-05')`, "INSERT…")
	_, err := n.outcome(t.Context(), Request{SQL: fmt.Sprintf(view, "as_of(r, l.at)")})
	if !strings.Contains(fmt.Sprint(err), "leave out as_of") {
		t.Fatal(err)
	}
	n.want(fmt.Sprintf(view, "r")+`; TABLE m`, "7…")
}

func TestAdviceAtTheLimitOfAView(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		const view = `CREATE OR REPLACE MATERIALIZED VIEW m WITH (max_state_bytes = '%s') AS
			SELECT count(DISTINCT k) FROM tumble(s, at, '1 hour') GROUP BY window_start`
		n.want(`CREATE TABLE s (at timestamptz, k int) WITH (event_time = 'at');`+fmt.Sprintf(view, "10kB")+
			`; INSERT INTO s SELECT '1999-01-05', k FROM generate_series(1, 5000) k`, "INSERT…")
		if said := n.warnings(); !strings.Contains(said, "raise max_state_bytes with CREATE OR REPLACE MATERIALIZED VIEW m") ||
			strings.Contains(said, "group_by") {
			t.Fatal(said)
		}
		n.want(fmt.Sprintf(view, "10MB")+`; INSERT INTO s VALUES ('1999-01-06', 1); TABLE m`, "5000…")
	})
}

// TestViewsWidenInferredColumns: a SELECT waits for the wider view, also over a table that has kept inferred columns.
func TestViewsWidenInferredColumns(t *testing.T) {
	t.Parallel()
	for _, declaration := range []string{"", "CREATE TABLE s ();"} {
		synctest.Test(t, func(t *testing.T) {
			n := start(t, Limits{})
			if err := n.bus.CreateTopic("s", 1); err != nil {
				t.Fatal(err)
			}
			n.produce("s", nil, `{"v":1}`)
			n.want(declaration+"CREATE MATERIALIZED VIEW m AS SELECT min(v) AS v FROM s", "CREATE…")
			for _, v := range []string{"0.5", "0.12345678901234567891"} {
				n.produce("s", nil, `{"v":`+v+`}`)
				n.want("TABLE m", v)
			}
			if said := n.warnings(); said != "" {
				t.Errorf("after %q, the view has the warnings %s", declaration, said)
			}
		})
	}
}
