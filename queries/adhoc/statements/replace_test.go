package statements

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/internal/loss"
	"leat/internal/testenv"
	"leat/queries/sql"
	"leat/queries/sql/settings"
	"leat/queries/stored/authz"
)

// versions returns the ID of the current version of each query, followed by that of its rebuild.
func (n *node) versions() map[string]string {
	all, err := n.manager.SQL.Queries(n.t.Context())
	if err != nil {
		n.t.Fatal(err)
	}
	ids := map[string]string{}
	for _, q := range all {
		for _, v := range q.Jobs() {
			ids[q.Name] += v.ID + " "
		}
	}
	return ids
}

// wantRebuilt runs a script like want, and checks which queries have another version afterwards.
func (n *node) wantRebuilt(script, outcome string, rebuilt ...string) {
	n.t.Helper()
	before := n.versions()
	n.want(script, outcome)
	after := n.versions()
	maps.DeleteFunc(after, func(name, id string) bool { return before[name] == id })
	if got := slices.Sorted(maps.Keys(after)); !slices.Equal(got, rebuilt) {
		n.t.Errorf("%s\nhas rebuilt %q, want %q", script, got, rebuilt)
	}
}

// wantNamed checks that the outcome of a request, with the message of its error, has some texts.
func (n *node) wantNamed(r Request, parts ...string) {
	n.t.Helper()
	got, err := n.outcome(n.t.Context(), r)
	for _, part := range parts {
		if text := fmt.Sprint(got, " ", err); !strings.Contains(text, part) {
			n.t.Errorf("%s\n got %s\nlacks %s", r.SQL, text, part)
		}
	}
}

func (n *node) trim(topic string) {
	n.t.Helper()
	if err := n.bus.Trim(topic, 0, 1); err != nil {
		n.t.Fatal(err)
	}
}

// holdReads blocks the reads of a topic until release is called.
func (n *node) holdReads(topic string) (release func()) {
	released := make(chan struct{})
	n.bus.before.Store(new(func(read string) {
		if read == topic {
			<-released
		}
	}))
	release = sync.OnceFunc(func() { close(released) })
	n.t.Cleanup(release)
	return release
}

// withDiamond starts a node on which "pair" reads the view "kept" both directly and through "sums".
func withDiamond(t *testing.T) *node {
	n := start(t, Limits{})
	n.want(`CREATE TABLE s (v int, unused text); INSERT INTO s VALUES (1), (10); CREATE VIEW kept AS SELECT v FROM s;
		CREATE MATERIALIZED VIEW sums AS SELECT sum(v) AS total FROM kept;
		CREATE MATERIALIZED VIEW pair AS SELECT total, (SELECT count(*) FROM kept) AS n FROM sums;
		CREATE MATERIALIZED VIEW twice AS SELECT 2 * total AS total FROM sums;
		CREATE MATERIALIZED VIEW apart AS SELECT max(v) FROM s; SELECT * FROM pair, twice, apart`, "11|2|22|10")
	return n
}

func TestReplacingRebuildsDependents(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := withDiamond(t)
	n.wantRebuilt(`CREATE OR REPLACE VIEW kept AS SELECT v FROM s WHERE v > 5`, `CREATE VIEW; the change rebuilds "sums"…`,
		"pair", "sums", "twice")
	n.want(`SELECT * FROM pair, twice`, "10|1|20")
	n.wantRebuilt(`CREATE OR REPLACE MATERIALIZED VIEW sums AS SELECT 0 AS first, sum(v) + 1 AS total FROM kept`,
		"CREATE MATERIALIZED VIEW; the change rebuilds…", "pair", "sums", "twice")
	n.want(`SELECT * FROM pair, twice`, "11|1|22")
	n.wantRebuilt(`CREATE OR REPLACE VIEW kept AS SELECT max AS v FROM apart`, "CREATE VIEW…", "pair", "sums", "twice")
	n.want(`INSERT INTO s VALUES (20); SELECT * FROM pair, twice`, "21|1|42")
	n.want(`DROP MATERIALIZED VIEW apart`, "2BP01 at apart")
	n.wantRebuilt(`ALTER TABLE s ALTER v TYPE bigint`, "ALTER TABLE…", "apart", "pair", "sums", "twice")
	n.want(`INSERT INTO s VALUES (5000000000); SELECT * FROM pair`, "5000000001|1")
	n.want(`CREATE OR REPLACE MATERIALIZED VIEW fresh AS TABLE twice; TABLE fresh`, "10000000002")
}

func TestUnchangedPlanComputesNothing(t *testing.T) {
	t.Parallel()
	n := withDiamond(t)
	for _, c := range [][2]string{
		{"CREATE OR REPLACE VIEW kept AS select V -- all\nfrom s", "CREATE VIEW"},
		{`CREATE OR REPLACE VIEW kept AS SELECT v, unused FROM s`, "CREATE VIEW"},
		{`CREATE OR REPLACE MATERIALIZED VIEW sums AS SELECT sum(v) AS total FROM kept`, "CREATE MATERIALIZED VIEW"},
		{`create or replace materialized view sums as select SUM( v ) as total /* new */ from kept`, "CREATE MATERIALIZED VIEW"},
		{`SHOW CREATE MATERIALIZED VIEW sums`,
			"sums|CREATE MATERIALIZED VIEW sums AS\nselect SUM( v ) as total /* new */ from kept"},
		{`CREATE OR REPLACE MATERIALIZED VIEW sums WITH (max_disk_bytes = 100000000) AS SELECT sum(v) AS total FROM kept`,
			"CREATE MATERIALIZED VIEW"},
		{`ALTER TABLE s ADD note text, ALTER v SET DEFAULT 7, ALTER unused TYPE varchar`, "ALTER TABLE"},
		{`ALTER TABLE s DROP note, SET (idle_timeout = '9s')`, "ALTER TABLE"},
		{`INSERT INTO s DEFAULT VALUES; SELECT * FROM pair, twice`, "18|3|36"}, // and none of them is outdated
	} {
		n.wantRebuilt(c[0], c[1])
	}
	n.wantRebuilt(`CREATE OR REPLACE MATERIALIZED VIEW twice AS SELECT 2 * total AS "Total" FROM sums`,
		"CREATE MATERIALIZED VIEW", "twice")
}

func TestBrokenDependents(t *testing.T) {
	t.Parallel()
	n := withDiamond(t)
	n.want(`CREATE VIEW doubled AS SELECT total FROM twice; CREATE VIEW texts AS SELECT unused FROM s`, "CREATE VIEW")
	before := n.versions()
	for statement, dependent := range map[string]string{
		`ALTER TABLE s DROP unused`:                                                    `view "texts"`,
		`ALTER TABLE s ALTER v TYPE text`:                                              `materialized view "sums"`,
		`CREATE OR REPLACE VIEW kept AS SELECT v AS w FROM s`:                          `materialized view "sums"`,
		`CREATE OR REPLACE VIEW kept AS SELECT unused AS v FROM s`:                     `materialized view "sums"`,
		`CREATE OR REPLACE MATERIALIZED VIEW sums AS SELECT sum(v) AS other FROM kept`: `materialized view "`,
		`CREATE OR REPLACE MATERIALIZED VIEW twice AS SELECT total AS other FROM sums`: `view "doubled"`,
	} {
		n.wantNamed(Request{SQL: statement}, "2BP01", dependent, "allow_loss")
	}
	n.wantNamed(Request{SQL: `CREATE OR REPLACE MATERIALIZED VIEW sums AS TABLE twice`}, "cycle")
	n.want(`CREATE OR REPLACE MATERIALIZED VIEW kept AS SELECT 1`, "42P07 at kept")
	if after := n.versions(); !maps.Equal(before, after) {
		t.Errorf("refused statements have changed the versions from %v to %v", before, after)
	}
	n.wantNamed(Request{SQL: `CREATE OR REPLACE VIEW kept AS SELECT v AS w FROM s WHERE v > 5`, AllowLoss: true},
		"CREATE VIEW", `materialized view "sums" does not work with the new definition`)
	n.want(`INSERT INTO s VALUES (2); TABLE sums`, `13; view "sums" is outdated, because it runs with an earlier definition of view "kept"…`)
	if status, _ := n.manager.Status.Get(t.Context(), "sums"); status.Outdated == "" {
		t.Errorf("the status has only the warnings %q", status.Warnings)
	}
	n.want(`CREATE OR REPLACE VIEW kept AS SELECT v FROM s WHERE v > 5; SELECT * FROM sums, pair`, "10|10|1")
	if err := n.manager.Changes.Delete(loss.WithConsent(t.Context(), true), "twice"); err != nil {
		t.Fatal(err)
	}
	if got := n.manager.Changes.BrokenViews(t.Context(), "twice"); len(got) != 1 || !strings.Contains(got[0], `view "doubled"`) {
		t.Errorf("the warnings are %q", got)
	}
}

// TestBreakingWithConsent: the change is made, and what it has broken is named and can be repaired.
func TestBreakingWithConsent(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ change, check, rows, broken, repair string }{
		{`ALTER TABLE s DROP v`, `SELECT count(*) FROM s`, "2", "apart", `SELECT count(*) FROM s`},
		{`CREATE OR REPLACE VIEW kept AS SELECT v AS w FROM s`, `SELECT sum(w) FROM kept`, "11", "pair", `SELECT 2 FROM apart`},
		{`CREATE OR REPLACE MATERIALIZED VIEW sums AS SELECT count(*) AS n FROM kept`, `SELECT n FROM sums`, "2", "twice",
			`SELECT n FROM sums`},
	} {
		n := withDiamond(t)
		n.want(`CREATE OR REPLACE MATERIALIZED VIEW pair AS SELECT sum(v) FROM kept`, "CREATE MATERIALIZED VIEW")
		n.wantNamed(Request{SQL: c.change}, "2BP01", c.broken)
		n.wantNamed(Request{SQL: c.change, AllowLoss: true}, `materialized view "`+c.broken+`" does not work`)
		n.want(c.check, c.rows)
		n.want(fmt.Sprintf(`CREATE OR REPLACE MATERIALIZED VIEW %s AS %s; TABLE %[1]s`, c.broken, c.repair), "2")
	}
}

// TestConsentToBreakRepeatsNoRows: another dependent keeps its handover, and a loss is reported before a breakage.
func TestConsentToBreakRepeatsNoRows(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE s (v int); INSERT INTO s VALUES (1), (9); CREATE VIEW w AS SELECT v, 0 AS x FROM s WHERE v > 5;
		CREATE MATERIALIZED VIEW a AS SELECT max(x) FROM w;
		CREATE MATERIALIZED VIEW m WITH (sink.topic = 'out') AS SELECT v FROM w; SELECT * FROM a, m`, "0|9")
	got, err := n.outcome(t.Context(), Request{SQL: `CREATE OR REPLACE VIEW w AS TABLE s`, AllowLoss: true})
	if err != nil || !strings.Contains(got, `"a" does not work`) || strings.Contains(got, "a second time") {
		t.Errorf("the outcome is %s (%v)", got, err)
	}
	n.want(`CREATE VIEW u AS SELECT v, 0 AS x FROM s; CREATE MATERIALIZED VIEW b AS SELECT max(x) FROM u;
		CREATE MATERIALIZED VIEW c AS SELECT sum(v) FROM u; SELECT * FROM b, c`, "0|10")
	n.trim("s")
	n.wantRebuilt(`CREATE OR REPLACE VIEW u AS SELECT v + 1 AS v FROM s`, "55000…")
}

func TestRebuildThatWouldLoseRows(t *testing.T) {
	t.Parallel()
	n := withDiamond(t)
	n.trim("s")
	const replace = `CREATE OR REPLACE MATERIALIZED VIEW apart AS SELECT min(v) FROM s`
	n.wantNamed(Request{SQL: replace}, "55000", `the first records of topic "s"`)
	n.wantNamed(Request{SQL: `ALTER TABLE s ALTER v TYPE bigint`}, "55000")
	n.wantRebuilt(`ALTER TABLE s ADD note text`, "ALTER TABLE")
	n.wantRebuilt(`CREATE OR REPLACE MATERIALIZED VIEW twice AS SELECT 3 * total AS total FROM sums`,
		"CREATE MATERIALIZED VIEW", "twice") // its own input is complete
	n.wantOf(Request{SQL: replace + "; TABLE apart", AllowLoss: true}, "10")
	// The new version has never read the deleted record.
	n.want(`CREATE OR REPLACE MATERIALIZED VIEW apart AS SELECT count(v) FROM s; TABLE apart`, "1")

	const view = `CREATE OR REPLACE VIEW kept AS SELECT v + 1 AS v FROM s`
	n.wantRebuilt(view, "55000…")
	n.want(`TABLE sums`, "11")
	n.wantOf(Request{SQL: view + "; TABLE pair", AllowLoss: true}, "11|1")
}

// TestSinkWithoutKeyHoldsItsWriters: no change may make a reader write all rows again.
// That reader cannot be handed over, because it depends on the view in two ways.
func TestSinkWithoutKeyHoldsItsWriters(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE s (v int); INSERT INTO s VALUES (1), (10); CREATE VIEW kept AS TABLE s;
		CREATE MATERIALIZED VIEW first AS TABLE kept; CREATE MATERIALIZED VIEW beside AS SELECT sum(v) FROM kept;
		CREATE MATERIALIZED VIEW again AS TABLE first;
		CREATE MATERIALIZED VIEW sent WITH (sink.topic = 'out') AS TABLE first UNION ALL TABLE again;
		SELECT count(*) FROM sent`, "4")
	n.wantNamed(Request{SQL: `CREATE OR REPLACE MATERIALIZED VIEW first AS SELECT v + 1 AS v FROM kept`}, "55000", `"sent"`,
		"a second time")
	n.wantNamed(Request{SQL: `TRUNCATE s`}, "55000")
	n.wantRebuilt(`CREATE OR REPLACE VIEW kept AS SELECT v FROM s WHERE v > 5`, "55000…")
	n.want(`SELECT count(*) FROM s`, "2")
	const byKey = `CREATE OR REPLACE MATERIALIZED VIEW events WITH (sink.topic = 'spread', sink.key = 'v') AS SELECT v FROM s`
	n.want(byKey+`; SELECT count(*) FROM events`, "2")
	n.want(byKey+` WHERE v > 0; INSERT INTO s VALUES (7); SELECT count(*) FROM events`, "3")
}

func TestForeignDependent(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE shop.t (v int); CREATE TABLE pay (v int); CREATE VIEW shop.v AS TABLE shop.t;
		CREATE MATERIALIZED VIEW secret AS SELECT count(*) FROM shop.v JOIN pay USING (v)`, "CREATE MATERIALIZED VIEW")
	before := n.versions()
	for statement, want := range map[string]string{
		`ALTER TABLE shop.t ALTER v TYPE bigint`:                         "42501",
		`CREATE OR REPLACE VIEW shop.v AS SELECT v + 1 AS v FROM shop.t`: "42501",
		`CREATE OR REPLACE VIEW shop.v AS SELECT v AS other FROM shop.t`: "42501",
	} {
		n.want(`CREATE OR REPLACE VIEW shop.v AS TABLE shop.t`, "CREATE VIEW")
		got, err := n.outcome(t.Context(), Request{SQL: statement, Guard: prefixed{}, AllowLoss: true})
		if text := fmt.Sprint(got, err); !strings.HasPrefix(text, want) || strings.Contains(text, "secret") {
			t.Errorf("%s: %s", statement, text)
		}
	}
	if after := n.versions(); !maps.Equal(before, after) {
		t.Errorf("the versions have changed from %v to %v", before, after)
	}
}

func TestFailedRebuild(t *testing.T) {
	t.Parallel()
	n := withDiamond(t)
	const failing = `CREATE OR REPLACE MATERIALIZED VIEW apart WITH (on_error = 'stop') AS SELECT max(10 / (v - 1)) FROM s`
	for range 2 {
		n.wantNamed(Request{SQL: failing}, "55000", `the rebuild of materialized view "apart" has failed`, "division by zero")
	}
	n.want(`INSERT INTO s VALUES (12); TABLE apart`, "12")
	if status, _ := n.manager.Status.Get(t.Context(), "apart"); status.Outdated == "" {
		t.Errorf("the status has only the warnings %q", status.Warnings)
	}
	running, _, _ := strings.Cut(n.versions()["apart"], " ")
	n.want(`CREATE OR REPLACE MATERIALIZED VIEW apart AS SELECT max(v) FROM s`, "CREATE MATERIALIZED VIEW")
	if got := n.versions()["apart"]; got != running+" " {
		t.Errorf("going back has left the versions %s, want only %s", got, running)
	}
}

// TestFailedRebuildOfADependent: only the change that has caused a failed rebuild starts it again.
func TestFailedRebuildOfADependent(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	const strict, failing = "WITH (on_error = 'stop') AS SELECT max(10 / v) FROM", "CREATE OR REPLACE VIEW kept AS TABLE s"
	n.want(`CREATE TABLE s (v int); INSERT INTO s VALUES (0), (5); CREATE VIEW kept AS SELECT v FROM s WHERE v > 0;
		CREATE MATERIALIZED VIEW own AS SELECT max(v) FROM s; CREATE MATERIALIZED VIEW led `+strict+` kept; TABLE led`, "2")
	n.wantNamed(Request{SQL: `CREATE OR REPLACE MATERIALIZED VIEW own ` + strict + ` s`}, "55000")
	n.wantNamed(Request{SQL: failing}, "division by zero")
	n.wantRebuilt(failing, "55000…", "led")
	n.wantRebuilt(`ALTER TABLE s ALTER v SET DEFAULT 1`, "ALTER TABLE")
	n.wantNamed(Request{SQL: `REFRESH MATERIALIZED VIEW own`}, "55000", "division by zero")
	n.wantOf(Request{SQL: `REFRESH MATERIALIZED VIEW own`, Guard: prefixed{}}, "42501…")
}

// limitedCreator is a token that may read only the names that begin with "shop.".
type limitedCreator struct{ prefixed }

func (limitedCreator) SchemaPrefixes() []string { return []string{"shop."} }

func TestDependentKeepsTheLimitsOfItsCreator(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE shop.a (v int); CREATE TABLE shop.b (v int); CREATE TABLE pay (v int); INSERT INTO shop.b VALUES (2);
		INSERT INTO pay VALUES (900); CREATE VIEW shop.v AS TABLE shop.a`, "CREATE VIEW")
	n.wantOf(Request{SQL: `CREATE MATERIALIZED VIEW shop.m AS SELECT max(v) FROM shop.v`, Guard: limitedCreator{}},
		"CREATE MATERIALIZED VIEW")
	n.wantRebuilt(`CREATE OR REPLACE VIEW shop.v AS TABLE shop.b`, "CREATE VIEW…", "shop.m")
	n.wantNamed(Request{SQL: `CREATE OR REPLACE VIEW shop.v AS TABLE pay`, AllowLoss: true},
		"the token that created it does not cover")
	if err := n.manager.Changes.Restart(t.Context(), "shop.m"); err != nil {
		t.Fatal(err)
	}
	n.want(`TABLE shop.m`, "2…")
}

func TestViewIsCreatedWhileItsInputChanges(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE s (v int, note text)`, "CREATE TABLE")
	change := sync.OnceFunc(func() { n.want(`ALTER TABLE s DROP note`, "ALTER TABLE") })
	n.wantOf(Request{SQL: `CREATE VIEW gate AS SELECT note FROM s`, Guard: watchedGuard{unguarded{}, &change}}, "42703…")
}

// TestRepeatedStatementWaitsAgain runs in virtual time, so that a timeout cannot expire before the change is stored.
func TestRepeatedStatementWaitsAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, repeatWaitingStatement)
}

func repeatWaitingStatement(t *testing.T) {
	n := withDiamond(t)
	n.want(`CREATE TABLE other (v int)`, "CREATE TABLE")
	n.want(`INSERT INTO other VALUES (5)`, "INSERT 0 1")
	release := n.holdCommits()
	const replace = `CREATE OR REPLACE MATERIALIZED VIEW sums AS SELECT sum(v) AS total FROM other`
	n.wantNamed(Request{SQL: replace, Timeout: time.Second}, "57014", "the change is stored")
	started := n.versions()
	n.wantNamed(Request{SQL: replace, Timeout: time.Second}, "57014", "the change is stored")
	if again := n.versions(); !maps.Equal(started, again) {
		t.Errorf("the repetition has changed the versions from %v to %v", started, again)
	}
	n.want(`TABLE twice`, "22")
	n.wantNamed(Request{SQL: `REFRESH MATERIALIZED VIEW twice`, Timeout: time.Second / 4}, "57014")
	release()
	n.want(replace+"; TABLE twice", "10")
}

// TestReadsDuringSwitches: each read has the rows of one definition, although the columns change too.
func TestReadsDuringSwitches(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE s (k int, v int); INSERT INTO s SELECT i, 1 FROM generate_series(1, 50) i; CREATE TABLE copy (v bigint);
		CREATE MATERIALIZED VIEW rows AS SELECT k, v FROM s; CREATE MATERIALIZED VIEW groups AS SELECT k, max(v) AS v FROM rows GROUP BY k;
		SELECT count(*) FROM groups`, "50")
	ctx, stop := context.WithCancel(t.Context())
	var readers sync.WaitGroup
	for statement, want := range map[string]string{
		`SELECT count(*), count(DISTINCT v) FROM rows`: "50|1", `SELECT count(*), count(DISTINCT v) FROM groups`: "50|1",
		`SELECT count(*) FROM rows JOIN groups USING (k)`: "50", `SELECT k FROM groups WHERE k = 7`: "7",
		`SELECT * FROM rows WHERE k = 7`: "7|", `INSERT INTO copy SELECT max(v) FROM groups`: "INSERT 0 1",
	} {
		readers.Go(func() {
			for ctx.Err() == nil {
				if got, err := n.outcome(t.Context(), Request{SQL: statement}); !strings.HasPrefix(got, want) {
					t.Errorf("%s: %s (%v)", statement, got, err)
					return
				}
			}
		})
	}
	for i := range 4 {
		n.want(fmt.Sprintf(`CREATE OR REPLACE MATERIALIZED VIEW rows AS SELECT k, v + %d AS v, 0 AS c%[1]d FROM s`, i),
			"CREATE MATERIALIZED VIEW…")
	}
	stop()
	readers.Wait()
}

// TestStatementIsBoundAgain: a view switches after the SELECT has been bound, and before it has read a row.
func TestStatementIsBoundAgain(t *testing.T) {
	t.Parallel()
	for _, c := range [][2]string{
		{`SELECT * FROM m, gate`, "2|3|0"}, {`INSERT INTO copy SELECT a FROM m, gate; TABLE copy`, "2"},
		{`CREATE TABLE made AS SELECT * FROM m, gate; TABLE made`, "2|3|0"},
	} {
		n := start(t, Limits{Wait: time.Minute})
		n.want(`CREATE TABLE s (v int); INSERT INTO s VALUES (1); CREATE TABLE copy (a int); CREATE TABLE slow (v int);
			CREATE MATERIALIZED VIEW m AS SELECT max(v) AS a FROM s; CREATE MATERIALIZED VIEW gate AS SELECT max(v) FROM slow;
			SELECT * FROM m, gate`, "1|NULL")
		waiting, release := make(chan struct{}), n.holdReads("slow")
		n.produce("slow", nil, `{"v":0}`)
		bound := sync.OnceFunc(func() { close(waiting) })
		var reader sync.WaitGroup
		reader.Go(func() { n.wantOf(Request{SQL: c[0], Guard: watchedGuard{unguarded{}, &bound}}, c[1]) })
		<-waiting
		n.want(`CREATE OR REPLACE MATERIALIZED VIEW m AS SELECT max(v) + 1 AS a, 3 AS b FROM s`, "CREATE MATERIALIZED VIEW")
		release()
		reader.Wait()
	}
}

// watchedGuard calls a function when the view "gate" is looked up.
type watchedGuard struct {
	unguarded
	seen *func()
}

func (g watchedGuard) Reading() Guard { return g }

func (g watchedGuard) CheckTouched(name string, _ authz.Touched) error {
	if name == "gate" {
		(*g.seen)()
	}
	return nil
}

// TestSubscriptionDuringAReplacement: a subscription gets the difference, unless one of its columns changes its type.
func TestSubscriptionDuringAReplacement(t *testing.T) {
	t.Parallel()
	for column, want := range map[string]string{
		"max(v)::bigint": "upsert|3 upsert|2", "max(v)": `column "total" has changed its type`,
		// The subscriber's token may not cover a further table.
		"(max(v) + (SELECT count(*) FROM secret))::bigint": "rebuilt",
	} {
		synctest.Test(t, func(t *testing.T) {
			n := start(t, Limits{})
			const view = `CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT %s AS total FROM s`
			n.want(`CREATE TABLE s (v int); CREATE TABLE secret (v int); INSERT INTO s VALUES (1), (2);`+
				fmt.Sprintf(view, "sum(v)")+`; TABLE v`, "3")
			parsed, err := sql.Parse(`SELECT leat_change, total FROM subscribe(v)
				WHERE leat_change <> 'consistent' LIMIT 2`)
			if err != nil {
				t.Fatal(err)
			}
			var rows changeRows
			var subscriber sync.WaitGroup
			subscriber.Go(func() {
				r := Request{Settings: settings.New("ada", "leat", 1)}
				err = n.ExecutePrepared(t.Context(), r, &Prepared{Statement: parsed[0]}, &rows)
			})
			time.Sleep(time.Second) // of the bubble
			n.wantRebuilt(fmt.Sprintf(view, column), "CREATE MATERIALIZED VIEW", "v")
			subscriber.Wait()
			if got := fmt.Sprint(rows.list, err); !strings.Contains(got, want) {
				t.Errorf("with %s, the subscription has %s, want %s", column, got, want)
			}
		})
	}
}

// changeRows collects rows that have a text and an integer.
type changeRows struct {
	rowStream
	list []string
}

func (c *changeRows) Row(row []codecs.Value) error {
	c.list = append(c.list, fmt.Sprintf("%s|%d", row[0].Str, row[1].Int()))
	return nil
}

// TestForecastAfterListingNames: finding "Other" by another case lists all queries, before n1 gets its new columns.
func TestForecastAfterListingNames(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (id int PRIMARY KEY, b int); CREATE TABLE "Other" (id int PRIMARY KEY);
		CREATE VIEW v AS SELECT id, b FROM t; CREATE MATERIALIZED VIEW n1 AS SELECT * FROM v;
		CREATE MATERIALIZED VIEW n2 AS SELECT sum(b) FROM n1`, "CREATE MATERIALIZED VIEW")
	n.wantNamed(Request{SQL: `CREATE OR REPLACE VIEW v AS SELECT id FROM other`}, "2BP01", `materialized view "n2"`)
}

// TestReplacingFromNow: the rows that the old definition has written stay, although their records are gone.
func TestReplacingFromNow(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE s (k int, v int); INSERT INTO s VALUES (0, 1), (0, 10);
		CREATE MATERIALIZED VIEW m AS SELECT k, sum(v) AS total FROM s GROUP BY k; TABLE m`, "0|11")
	n.trim("s")
	const replace = `CREATE OR REPLACE MATERIALIZED VIEW m AS SELECT k, sum(v) AS total, count(*) AS n FROM s GROUP BY k`
	n.wantNamed(Request{SQL: "EXPLAIN " + replace}, "to new records only", "would lose rows: the first records")
	n.wantNamed(Request{SQL: "EXPLAIN " + replace, FromNow: true}, "the view would keep its state")
	n.wantNamed(Request{SQL: replace}, "55000", "from_now")
	session, err := settings.New("ada", "db", 1).With("leat.from_now", "on")
	if err != nil {
		t.Fatal(err)
	}
	n.wantNamed(Request{SQL: replace, Settings: session}, "MATERIALIZED VIEW")
	n.want(`INSERT INTO s VALUES (0, 20); TABLE m`, "0|31|1")
}

// TestReplacingAFilter: SELECT reads all rows of a materialized view without groups, so they follow the new definition,
// and are not given up because their records are gone.
func TestReplacingAFilter(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	const replace = `CREATE OR REPLACE MATERIALIZED VIEW m AS SELECT v FROM s WHERE v > `
	n.want(`CREATE TABLE s (v int); INSERT INTO s VALUES (1), (10); `+replace+`5; TABLE m`, "10")
	n.want(replace+`0; SELECT sum(v) FROM m`, "11")
	n.trim("s")
	n.wantNamed(Request{SQL: replace + "-1"}, "55000", "expired")
	n.want(`SELECT sum(v) FROM m`, "11")
}

// TestRefreshAfterARefusal: only the statement that has been refused fails.
func TestRefreshAfterARefusal(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	const replace = `CREATE OR REPLACE MATERIALIZED VIEW m AS SELECT `
	n.want(`CREATE TABLE s (v int); INSERT INTO s VALUES (0), (5); `+replace+`sum(v) FROM s; TABLE m`, "5")
	n.wantNamed(Request{SQL: replace + `sum(10 / v) FROM s`}, "55000", "division by zero")
	n.want(`REFRESH MATERIALIZED VIEW m; TABLE m`, "5")
}

// TestExplainOfAHandover: EXPLAIN assesses the method that the statement would use.
func TestExplainOfAHandover(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	const view = `MATERIALIZED VIEW m WITH (sink.topic = 'out') AS SELECT v FROM s`
	n.want(`CREATE TABLE s (v int); INSERT INTO s VALUES (1); CREATE `+view+`; TABLE m`, "1")
	const explain = `EXPLAIN CREATE OR REPLACE ` + view + ` WHERE v > 0`
	n.wantNamed(Request{SQL: explain}, "no row would be sent twice", "reads no records")
	n.wantNamed(Request{SQL: explain, AllowLoss: true}, "no row would be sent twice")
}

// TestHandoverOfDependents: the sink of a view gets no row twice if a view that it reads is replaced.
func TestHandoverOfDependents(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"VIEW", "MATERIALIZED VIEW"} {
		n := start(t, Limits{})
		n.want(`CREATE TABLE s (v int); INSERT INTO s VALUES (1), (9); CREATE `+kind+` w AS SELECT v FROM s WHERE v > 5;
			CREATE MATERIALIZED VIEW between_them AS SELECT v FROM w;
			CREATE MATERIALIZED VIEW m WITH (sink.topic = 'out') AS SELECT v FROM between_them; TABLE m`, "9")
		n.want(`CREATE OR REPLACE `+kind+` w AS SELECT v FROM s WHERE v > 0; INSERT INTO s VALUES (2);
			SELECT sum(v) FROM m`, "12")
	}
}
