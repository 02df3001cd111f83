package sql

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/queries/sql/sqltext"
)

var (
	isQuery    = regexp.MustCompile(`(?i)^[(\s]*(select|with|values|table)\b`)
	createView = regexp.MustCompile(`(?i)^create\s+materialized\s+view`)
	removes    = regexp.MustCompile(`(?i)^(update|delete|truncate|rollback)\b`)
	writes     = regexp.MustCompile(`(?i)^(insert|update|delete)\b`)
	ignored    = regexp.MustCompile(`(?i)^(explain|set\s+(time\s*zone|extra_float_digits))`)
	volatile   = regexp.MustCompile(`(?i)\b(now|random|gen_random_uuid)\s*\(|\bcurrent_timestamp\b`)
)

// constantPeers identifies the statements in window.sql that ask for the first of two peers. The peers are constants,
// so dependsOnStorage cannot reorder them.
const constantPeers = "union all select null, 42"

// suite runs the files of another project. The reference is the answer of Postgres, and not the one in the file.
type suite struct {
	t      *testing.T
	server *testenv.Postgres
	folder string
	// A statement counts once, with its worst verdict, also if several files include it.
	verdicts map[entry]verdict
	rejected map[entry]bool // by Postgres
}

func newSuite(t *testing.T, name string) *suite {
	root := os.Getenv("LEAT_SQL_SUITES")
	if root == "" {
		t.Skip("set LEAT_SQL_SUITES to the folder with the suites, see CONTRIBUTING.md")
	}
	return &suite{t, startPostgres(t), filepath.Join(root, name), map[entry]verdict{}, map[entry]bool{}}
}

// runFile calls run in a subtest, with an empty database and a new node.
func (s *suite) runFile(name string, entries []entry, run func(*mirror, []entry)) {
	s.t.Run(name, func(t *testing.T) {
		m := &mirror{pg: connect(t, s.server), leat: startNode(t)}
		m.appends = !slices.ContainsFunc(entries, func(e entry) bool { return removes.MatchString(e.text) })
		m.pg.must("DROP SCHEMA public CASCADE; CREATE SCHEMA public; SET statement_timeout = '60s'")
		run(m, slices.DeleteFunc(entries, func(e entry) bool { return ignored.MatchString(e.text) }))
	})
}

func (s *suite) note(e entry, v verdict) {
	if volatile.MatchString(e.text) || v.outcome == wrong && strings.Contains(e.text, constantPeers) {
		v = verdict{outcome: undefined}
	}
	worst := s.verdicts[e]
	worst.worsen(v)
	s.verdicts[e] = worst
}

// compareQueries runs each query once.
func (s *suite) compareQueries(m *mirror, entries []entry) {
	changed := false
	for _, e := range entries {
		if e.data != "" {
			if _, err := m.pg.conn.CopyFrom(s.t.Context(), strings.NewReader(e.data), e.text); err != nil {
				m.pg.t.Fatalf("%s: %v", e.place, err)
			}
			continue
		}
		want, err := m.pg.run(e.text)
		if !isQuery.MatchString(e.text) {
			changed = true
			continue
		}
		if err != nil {
			s.rejected[e] = true
			continue
		}
		if changed {
			m.refresh()
		}
		changed = false
		s.note(e, judgeQuery(m, e.text, want))
	}
}

func judgeQuery(m *mirror, query string, want answer) verdict {
	missing, ordered := m.provide(query), hasOrder(query)
	v := m.leat.judge(query, want, ordered)
	if v.outcome == wrong && ordered && m.dependsOnStorage(query, want, true) { // the order has ties
		v = m.leat.judge(query, want, false)
	}
	switch {
	case v.outcome == refused && missing != nil, errors.Is(missing, errRows):
		return judgeError(missing)
	case strings.HasPrefix(v.reason, "other rows") && m.dependsOnStorage(query, want, false):
		return verdict{outcome: undefined}
	}
	return v
}

func hasOrder(query string) bool {
	depth := 0
	for token := range sqltext.Tokens(query, 0) {
		switch {
		case token.Text == "(":
			depth++
		case token.Text == ")":
			depth--
		case depth == 0 && token.Is("order"):
			return true
		}
	}
	return false
}

// compareViews creates the materialized views, which are plain views in Postgres. It compares all of them whenever the
// file goes on from writing to something else.
func (s *suite) compareViews(m *mirror, entries []entry) {
	views, written := map[*mirrored]entry{}, false
	for _, e := range append(entries, entry{}) {
		if written && !writes.MatchString(e.text) {
			for _, r := range m.relations {
				if created, ok := views[r]; ok {
					s.note(created, judgeView(m, r))
				}
			}
			written = false
		}
		if isQuery.MatchString(e.text) {
			continue
		}
		_, err := m.pg.run(fromRisingWave(e.text))
		switch {
		case writes.MatchString(e.text):
			written = true
		case !createView.MatchString(e.text):
		case err != nil:
			s.rejected[e] = true
		default:
			m.refresh()
			d := m.catalogue[len(m.catalogue)-1]
			m.catalogue = m.catalogue[:len(m.catalogue)-1] // a column with its name must not make provide create it
			missing := m.provide(e.text)
			m.catalogue = append(m.catalogue, d)
			r := m.create(d, e.text, `DROP MATERIALIZED VIEW "`+d.name+`"`)
			if r.err != nil && missing != nil {
				r.err = missing
			}
			views[r] = e
			s.note(e, judgeView(m, r))
		}
		if !written && err == nil {
			m.refresh()
		}
	}
}

func judgeView(m *mirror, view *mirrored) verdict {
	if view.err != nil {
		return judgeError(view.err)
	}
	query := `SELECT * FROM "` + view.name + `"`
	want, err := m.pg.run(query)
	if err != nil {
		return verdict{outcome: undefined}
	}
	if err := m.provide(query); errors.Is(err, errRows) {
		return judgeError(err)
	}
	v := m.leat.judgeView(view.name, want)
	if strings.HasPrefix(v.reason, "other rows") && m.dependsOnStorage(query, want, false) {
		return verdict{outcome: undefined}
	}
	return v
}

// report prints the counts. It fails for each wrong answer, and if fewer than percent of the statements are right.
func (s *suite) report(percent int) {
	var all tally
	byPlace := func(a, b entry) int { return strings.Compare(a.place, b.place) }
	for _, e := range slices.SortedFunc(maps.Keys(s.verdicts), byPlace) {
		v, place := s.verdicts[e], strings.TrimPrefix(e.place, s.folder+"/")
		all.add(v, place+" "+e.text)
		if v.outcome == wrong {
			s.t.Errorf("%s\n%.1500s\ngives %s", place, e.text, v.reason)
		} else if v.outcome == undefined {
			s.t.Logf("%s has no defined answer", place)
		}
	}
	s.t.Logf("summary: Postgres rejects %d statements, and %d have no defined answer; %v", len(s.rejected),
		all.counts[undefined], &all)
	if n := all.counts[right]; n == 0 || 100*n < percent*(len(s.verdicts)-all.counts[undefined]) {
		s.t.Errorf("fewer than %d %% are right", percent)
	}
}

func TestSuiteOfRisingWave(t *testing.T) {
	s := newSuite(t, "risingwave/streaming")
	err := filepath.WalkDir(s.folder, func(path string, _ fs.DirEntry, err error) error {
		if filepath.Ext(path) == ".slt" {
			s.runFile(strings.TrimPrefix(path, s.folder+"/"), readLogicTest(t, path), s.compareViews)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	s.report(95)
}

func TestSuiteOfSQLite(t *testing.T) {
	s := newSuite(t, "sqlite")
	for _, name := range []string{"select1", "select2", "select3"} {
		s.runFile(name, readLogicTest(t, filepath.Join(s.folder, name+".test")), s.compareQueries)
	}
	s.report(95)
}

// TestSuiteOfPostgres expects many refusals, because these files define their own functions and types.
func TestSuiteOfPostgres(t *testing.T) {
	s := newSuite(t, "postgres/sql")
	setup := readRegressionTest(t, filepath.Join(s.folder, "test_setup.sql"))
	for _, name := range []string{"join", "aggregates", "window"} {
		s.runFile(name, slices.Concat(setup, readRegressionTest(t, filepath.Join(s.folder, name+".sql"))), s.compareQueries)
	}
	s.report(60)
}
