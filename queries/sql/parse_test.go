package sql

import (
	"slices"
	"strings"
	"testing"
	"time"

	oliphant "github.com/sqlc-dev/oliphant"
	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltext"
)

// TestRefusedStatements: ^ marks the position that the error has to have.
func TestRefusedStatements(t *testing.T) {
	t.Parallel()
	for marked, want := range map[string]string{
		"\ufeffSELECT 'é';\r\nSELECT 'ü' FROM ^FROM":             "42601: syntax error",
		"SELECT (SELECT (SELECT 1 + ^FROM t))":                   `near "FROM"`,
		"SELECT 1 +^":                                            "end of input",
		"SELECT 1 ^/* open":                                      "unterminated",
		"SELECT '^\x00'":                                         "22021",
		"SELECT '^\xff'":                                         "22021",
		"SELECT * FROM t EMIT ^CHANGES":                          "emit = 'changes'",
		"CREATE TABLE t (at date, WATERMARK ^FOR at AS at)":      "event_time",
		"SELECT * FROM a ^ASOF JOIN b ON true":                   "as_of(",
		"SELECT * FROM a x ^ASOF LEFT JOIN b ON true":            "as_of(",
		"SELECT * FROM a LEFT ^ANTI JOIN b ON true":              "NOT EXISTS",
		"SELECT * FROM ^TABLE(TUMBLE(TABLE t, DESCRIPTOR(at)))":  "FROM tumble(",
		"SELECT ^`a` FROM t":                                     "double quotes",
		"SELECT * FROM t QUALIFY ^rank() OVER () = 1":            "subquery",
		"SELECT * FROM page^-views":                              "double quotes",
		"SELECT a, ^FROM t":                                      "last comma",
		"SELECT 1; ^BEGIN":                                       "0A000: BEGIN is not supported; hint: A transaction needs a session",
		"^CREATE UNIQUE INDEX ON t (a)":                          "a unique index is not",
		"CREATE TABLE t AS ^EXECUTE p":                           "Write the SELECT",
		"CREATE TABLE t (a int ^UNIQUE)":                         "PRIMARY KEY",
		"CREATE TABLE t (a int ^CHECK (a > 0))":                  "this constraint",
		"CREATE TABLE t (a int, ^FOREIGN KEY (a) REFERENCES u)":  "this constraint",
		"CREATE TABLE t (a ^bigserial)":                          "Write bigint",
		"CREATE TABLE t (a int, ^a int)":                         "42701",
		"CREATE TABLE t (a int, ^PRIMARY KEY (b))":               "42703",
		"CREATE TABLE t (a int PRIMARY KEY, b int ^PRIMARY KEY)": "42P16",
		"CREATE TABLE t (a int) WITH (a.b = 1, ^a = 2)":          "more than once",
		"CREATE TEMP TABLE ^t (a int)":                           "temporary",
		"^ALTER VIEW v SET (a = 1)":                              "CREATE OR REPLACE VIEW",
		"DELETE FROM t ^RETURNING WITH (OLD AS o) o.a":           "RETURNING WITH is not",
		"UPDATE t SET ^a[1] = 2":                                 "whole column",
		"^COPY t FROM 'rows.csv'":                                "FROM STDIN",
		"COPY t FROM STDIN (^FORMAT binary)":                     "text or csv",
		"EXPLAIN (ANALYZE, ^WAL) SELECT 1":                       "plain EXPLAIN",
	} {
		before, after, _ := strings.Cut(marked, "^")
		_, err := Parse(before + after)
		if e := sqlstate.As(err); e == nil || e.Position != len(before)+1 || !strings.Contains(e.Error(), want) {
			t.Errorf("%q: %#v, want %q", marked, err, want)
		}
	}
}

func TestLimitsOfTheParser(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		before, after    string
		accepted, beyond int
	}{
		{"(", ")", 150, 300},
		{"(SELECT ", ")", 150, 300},
		{"((SELECT ", ") + 1)", 8, 20},
		{"substring(", ", 1)", 8, 20},
		{"CASE WHEN true THEN ", " END", 150, 300},
		{"NOT ", "", 500, 5000},
		{"t.and + ", "", 500, 5000},
		{"", "::int", 500, 5000},
		{"", " BETWEEN 1 AND 2 IS NULL", 300, 5000},
		{"", ", 1 UNION SELECT 1", 500, 5000},
		{"", ", substring(a, 1)", 500, 20_000},
		{"", " OR a = 1", 3000, MaxTextBytes / 8},
	} {
		parse := func(n int) error {
			_, err := ParseSelect("SELECT " + strings.Repeat(c.before, n) + "1" + strings.Repeat(c.after, n))
			return err
		}
		if err := parse(c.accepted); err != nil {
			t.Errorf("%+v: %v", c, err)
		}
		if e := sqlstate.As(parse(c.beyond)); e == nil || !strings.HasPrefix(e.Code, "54") {
			t.Errorf("%+v beyond the limit: %v", c, e)
		}
	}
}

// FuzzParse also checks that package sqltext sees the parentheses and semicolons that the parser does, because the
// limits depend on that.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{
		`SELECT 'a'';(', E'\';(' -- (` + "\n" + `'\'(', $x$ $$;( $x$, "(""", a$b$, $1 /* /* ( */ ; */ + (1); TABLE t`,
		`CREATE TABLE t (a int DEFAULT (1) NOT NULL, b text[], PRIMARY KEY (a)) WITH (a.b = 'c', d)`,
		`CREATE MATERIALIZED VIEW v (a) AS SELECT 1 WITH DATA; DROP VIEW IF EXISTS a, b.c CASCADE`,
		`WITH w AS (VALUES (1)) UPDATE t u SET (a, b) = (1, DEFAULT) FROM w; INSERT INTO t DEFAULT VALUES`,
		"COPY t (a) FROM STDIN CSV HEADER;\na\n\\.\nEXPLAIN SELECT 1",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		defer time.AfterFunc(8*time.Second, func() { panic("parsing takes too long") }).Stop()
		if _, err := Parse(text); err != nil && (sqlstate.As(err) == nil || sqlstate.As(err).Position > len(text)+1) {
			t.Errorf("%#v", err)
		}
		scanned, err := oliphant.Scan(text)
		if err != nil || strings.Contains(text, "\x00") {
			return
		}
		var ours, theirs []int
		for token := range sqltext.Tokens(text, 0) {
			if token.Is("(", ";") {
				ours = append(ours, token.Offset)
			}
		}
		for _, token := range scanned.Tokens {
			if token.Token == ast.Token('(') || token.Token == ast.Token(';') {
				theirs = append(theirs, int(token.Start))
			}
		}
		if !slices.Equal(ours, theirs) {
			t.Errorf("tokens at %v, and for the parser at %v", ours, theirs)
		}
	})
}
