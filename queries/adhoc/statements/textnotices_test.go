package statements

import (
	"cmp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/source/store"
)

// describeTickets gives shop.t a column of each family, and no rows. The labels of its enum are not known.
func (s *shop) describeTickets(families bool) {
	columns := []store.Column{
		{Name: "k", Declared: "integer", Type: store.Int},
		{Name: "plain", Declared: "character varying(9)", Family: store.FamilyText},
		{Name: "level", Declared: "level", Family: store.FamilyEnum},
		{Name: "levels", Declared: "level[]", Family: store.FamilyEnum, Array: true},
		{Name: "email", Declared: "citext", Family: store.FamilyCitext},
		{Name: "emails", Declared: "citext[]", Family: store.FamilyCitext, Array: true},
		{Name: "price", Declared: "money", Family: store.FamilyCanonical},
		{Name: "seats", Declared: "int4range", Family: store.FamilyRange},
		{Name: "ip", Declared: "inet", Family: store.FamilyInet},
		{Name: "words", Declared: "tsvector", Family: store.FamilyOther},
		{Name: "name", Declared: "character varying", Family: store.FamilyText, Collation: "de"},
		{Name: "nick", Declared: "text", Family: store.FamilyText, Collation: "caseless", Nondeterministic: true},
	}
	for i, c := range columns {
		if !families {
			c = store.Column{Name: c.Name, Declared: c.Declared, Type: c.Type, Array: c.Array}
		}
		c.Type = cmp.Or(c.Type, store.Text)
		columns[i] = c
	}
	s.writer.Tables()[tableT].Describe(store.Table{
		Name: "public.t", State: store.Following, Key: []string{"k"}, Columns: columns,
	})
	s.commit()
}

// wantTextNotices checks which columns the notices of a script name.
func (s *shop) wantTextNotices(script, want string) {
	s.t.Helper()
	results, err := s.Run(s.t.Context(), Request{SQL: script})
	if err != nil {
		s.t.Errorf("%s: %v", script, err)
		return
	}
	var columns []string
	for _, notice := range results[len(results)-1].Notices {
		if rest, ok := strings.CutPrefix(notice, `the result may differ from that of Postgres: column "`); ok {
			columns = append(columns, rest[:strings.Index(rest, `" of "shop.t"`)])
		}
	}
	if got := strings.Join(columns, " "); got != want {
		s.t.Errorf("%s\nhas notices about %q, want %q", script, got, want)
	}
}

// TestTypesThatAreReadAsTextGetNotices reads the table through a spec, in whose results citext is plain text too.
func TestTypesThatAreReadAsTextGetNotices(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.describeTickets(true)
	_, _, _, err := s.manager.Changes.Create(t.Context(), []byte(`{"name":"t","source":{"topic":"shop.t","table":true}}`))
	s.check(err)
	for column, statements := range map[string][]string{
		"": {
			`SELECT * FROM t ORDER BY k, plain`, `SELECT level, count(email) FROM t WHERE level <> 'low' GROUP BY level`,
			`SELECT DISTINCT level, price, seats, ip, name FROM t`, `SELECT a.k FROM t a JOIN t b USING (level, ip, price)`,
			`SELECT k FROM t WHERE level IN ('a', 'b') AND 'a' = ANY (levels) AND email IS NULL AND ip = '10.0.0.1'`,
			`SELECT lower(email), length(name), level || '!', concat(ip) FROM t WHERE lower(email) = 'a' AND email ILIKE 'a%'`,
			`SELECT max(level::text), count(DISTINCT email::text) FROM t WHERE price::text = '$1.00' AND name LIKE 'a%'`,
			`SELECT level::text FROM t GROUP BY level ORDER BY level::text, max(length(name))`,
			`SELECT k FROM t WHERE name < 'a' COLLATE "C" AND nick COLLATE "C" = 'a' ORDER BY lower(name) COLLATE "C"`,
			`SELECT array_agg(level ORDER BY k), any_value(levels), max_by(email, k), count(DISTINCT level) FROM t`,
			`SELECT lag(email) OVER (PARTITION BY level ORDER BY k), coalesce(price, '0') FROM t`,
			`SELECT k FROM (SELECT k, rank() OVER (ORDER BY level), email = 'a' FROM t) unused`,
			`SELECT email FROM t UNION ALL SELECT email FROM t`, `SELECT level FROM t GROUP BY level::text`,
			`SELECT k FROM t ORDER BY CASE level WHEN 'low' THEN 1 ELSE 2 END`,
		},
		"level": {
			`SELECT k FROM t WHERE level >= 'high'`, `SELECT k FROM t WHERE level BETWEEN 'a' AND 'b' AND k = 1`,
			`SELECT k FROM t ORDER BY level`, `SELECT k FROM t ORDER BY level LIMIT 1`, `SELECT max(level) FROM t`,
			`SELECT greatest(level, 'a') FROM t`, `SELECT rank() OVER (ORDER BY level) FROM t`,
			`SELECT min(level) OVER () FROM t`, `SELECT array_agg(k ORDER BY level) FROM t`,
			`SELECT array_agg(DISTINCT level) FROM t`, `SELECT mode() WITHIN GROUP (ORDER BY level) FROM t`,
			`SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY level) FROM t`, `SELECT max_by(k, level) FROM t`,
			`SELECT ARRAY(SELECT k FROM t ORDER BY level)`, `SELECT count(*) FILTER (WHERE level > 'a') FROM t`,
			`SELECT k FROM t WHERE (k, level) > (1, 'a')`, `SELECT 'a' < ANY (SELECT level FROM t)`,
			`SELECT level FROM t GROUP BY ROLLUP (level) ORDER BY 1`, `SELECT level FROM t GROUP BY 1 HAVING level > 'a'`,
			`SELECT k FROM t ORDER BY coalesce(CASE WHEN k > 1 THEN level END, 'a')`,
			`SELECT max(x) FROM (SELECT lag(level) OVER (ORDER BY k) x FROM t) s`,
			`SELECT max(x[1]) FROM (SELECT array_agg(level) x FROM t) s`,
			`WITH c AS (SELECT NULL::text x UNION ALL SELECT level FROM t) SELECT max(x) FROM c`,
			`SELECT DISTINCT ON (plain) k FROM t ORDER BY plain, level`,
		},
		"levels": {`SELECT max(x) FROM t, unnest(levels) x`, `SELECT k FROM t ORDER BY levels`,
			`SELECT k FROM t WHERE levels[1] > 'a' OR 'a' < ALL (levels)`},
		"email": {
			`SELECT k FROM t WHERE email = 'a'`, `SELECT k FROM t WHERE email NOT IN ('a', 'b', 'c')`,
			`SELECT k FROM t WHERE email LIKE 'a%'`, `SELECT k FROM t WHERE email ~ 'a'`, `SELECT replace(email, 'a', '') FROM t`,
			`SELECT DISTINCT email FROM t`, `SELECT count(DISTINCT email) FROM t`, `SELECT count(*) FROM t GROUP BY email`,
			`SELECT a.k FROM t a LEFT JOIN t b USING (email)`, `SELECT k FROM t WHERE email IN (SELECT email FROM t)`,
			`SELECT count(*) OVER (PARTITION BY email) FROM t`, `SELECT email FROM t EXCEPT SELECT 'a'`,
			`SELECT email FROM t UNION SELECT email FROM t`, `SELECT nullif(email, 'a') FROM t`,
			`SELECT k FROM t WHERE email IS DISTINCT FROM 'a'`, `SELECT DISTINCT ON (email) k FROM t`,
			`SELECT CASE email WHEN 'a' THEN 1 END FROM t`, `SELECT k FROM t WHERE email COLLATE "C" = 'a'`,
		},
		"emails": {`SELECT k FROM t WHERE 'a' = ANY (emails)`, `SELECT k FROM t WHERE emails @> '{a}'`,
			`SELECT array_position(emails, 'a') FROM t`},
		"price": {`SELECT max(price) FROM t`, `SELECT k FROM t WHERE price = '12.5'`},
		"seats": {`SELECT lower(seats) FROM t`, `SELECT k FROM t WHERE seats = '[1,4]'`, `SELECT k FROM t ORDER BY seats`},
		"ip": {`SELECT k FROM t WHERE ip = '10.0.0.1/32'`, `SELECT k FROM t WHERE ip < '10.0.0.1'`, `SELECT ip::text FROM t`,
			`SELECT ip || '' FROM t`},
		"words": {`SELECT length(words) FROM t`, `SELECT DISTINCT words FROM t`},
		"name": {`SELECT k FROM t ORDER BY name`, `SELECT min(lower(name) || 'a') FROM t`,
			`SELECT k FROM t WHERE name::text > plain`, `SELECT string_agg(plain, ',' ORDER BY name) FROM t`},
		"nick":        {`SELECT k FROM t WHERE nick = 'a'`, `SELECT DISTINCT lower(nick) FROM t`},
		"email level": {`SELECT max(level) FROM t WHERE email = 'a'`},
	} {
		for _, statement := range statements {
			s.wantTextNotices(statement, column)
		}
	}
}

func TestTextNoticesReachAllStatements(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.describeTickets(true)
	_, _, _, err := s.manager.Changes.Create(t.Context(), []byte(`{"name":"spec","source":{"topic":"shop.t","table":true}}`))
	s.check(err)
	for _, c := range [][2]string{
		{`CREATE VIEW v AS SELECT k, level AS l FROM shop.t; TABLE v`, ""},
		{`SELECT max(l) FROM v`, "level"},
		{`EXPLAIN SELECT max(l) FROM v`, "level"},
		{`CREATE TABLE kept (l text); INSERT INTO kept SELECT max(l) FROM v`, "level"},
		{`CREATE MATERIALIZED VIEW highest AS SELECT max(l) FROM v`, "level"},
		{`CREATE MATERIALIZED VIEW m AS SELECT k, level AS l, level::text AS label, nick, ip FROM shop.t`, ""},
		{`SELECT * FROM m ORDER BY label`, ""},
		{`SELECT * FROM m ORDER BY l`, "level"},
		{`CREATE MATERIALIZED VIEW levels AS SELECT l, count(*) FROM m GROUP BY l`, ""},
		{`SELECT max(l) FROM levels`, "level"},
		{`CREATE MATERIALIZED VIEW nicks AS SELECT nick, count(*) FROM m GROUP BY nick`, "nick"},
		{`SELECT max(level) FROM spec`, "level"},
	} {
		s.wantTextNotices(c[0], c[1])
	}
	for range 4 { // with kept plans
		s.wantTextNotices(`SELECT count FROM nicks WHERE nick = 'a'`, "nick")
		s.wantTextNotices(`SELECT k FROM shop.t WHERE k = 1 AND ip = '10.0.0.1'`, "")
		s.wantTextNotices(`SELECT k FROM shop.t WHERE k = 1 AND ip = '10.0.0.1/32'`, "ip")
	}
}

// TestTextNoticesForASourceOfRelease05: the source adds the families when it first reaches its database.
func TestTextNoticesForASourceOfRelease05(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startShop(t)
		s.describeTickets(false)
		s.writer.Tables()[tableT].Put(nil, []byte("1"), []byte(`{"k":1}`))
		s.commit()
		s.wantTextNotices(`CREATE MATERIALIZED VIEW m AS TABLE shop.t; SELECT * FROM m ORDER BY plain`, "")
		s.wantTextNotices(`SELECT max(level), min(name) FROM shop.t`, "level")
		s.wantTextNotices(`SELECT max(level), min(name) FROM m`, "level")
		s.describeTickets(true)
		time.Sleep(2 * time.Second)
		s.wantTextNotices(`SELECT max(level), min(name) FROM m`, "level name")
	})
}

// TestTextWarningsInTheStatus: they follow the present description of the table, which a stored query does not have.
func TestTextWarningsInTheStatus(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.describeTickets(false)
	s.want(`CREATE MATERIALIZED VIEW m AS TABLE shop.t; CREATE MATERIALIZED VIEW direct AS SELECT min(name) FROM shop.t;
		CREATE MATERIALIZED VIEW reader AS SELECT min(name) FROM m`, "CREATE MATERIALIZED VIEW")
	s.describeTickets(true)
	for view, want := range map[string]int{"m": 0, "direct": 1, "reader": 1} {
		status, err := s.other.manager.Status.Get(t.Context(), view)
		s.check(err)
		if strings.Count(strings.Join(status.Warnings, "\n"), `column "name" of "shop.t" has the collation "de"`) != want {
			t.Errorf("the warnings of %s are %q, want %d about the collation", view, status.Warnings, want)
		}
	}
}
