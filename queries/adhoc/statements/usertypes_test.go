package statements

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/queries/source/store"
	"leat/queries/sql"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
)

// describeLevels gives shop.t two enums and two citexts, one of which has a collation.
func (s *shop) describeLevels(labels ...store.Label) {
	text := func(name, declared string, f store.Family) store.Column {
		return store.Column{Name: name, Declared: declared, Type: store.Text, Family: f}
	}
	name := text("name", "citext", store.FamilyCitext)
	name.Collation = "de"
	s.writer.Tables()[tableT].Describe(store.Table{
		Name: "public.t", State: store.Following, Key: []string{"k"},
		Columns: []store.Column{
			{Name: "k", Declared: "integer", Type: store.Int}, text("plain", "text", store.FamilyText), name,
			text("level", "level", store.FamilyEnum), text("mood", "mood", store.FamilyEnum),
			text("email", "citext", store.FamilyCitext),
		},
		Enums: map[string]store.Enum{
			"level": {ID: 1, Labels: append([]store.Label{{Text: "low", Order: 1}, {Text: "high", Order: 2}}, labels...)},
			"mood":  {ID: 2, Labels: []store.Label{{Text: "sad", Order: 1}}},
		},
	})
}

func startLevels(t *testing.T) *shop {
	s := startShop(t)
	s.describeLevels()
	s.writer.Tables()[tableT].Put(nil, []byte("1"), []byte(`{"k":1,"level":"low","mood":"sad","plain":"i","email":"A"}`))
	s.writer.Tables()[tableT].Put(nil, []byte("2"), []byte(`{"k":2,"level":"high","mood":"sad","plain":"i","email":"a"}`))
	s.commit()
	return s
}

// TestEnumsAsTextStillWork has statements that Postgres refuses. They compare texts, and say so where that matters.
func TestEnumsAsTextStillWork(t *testing.T) {
	t.Parallel()
	s := startLevels(t)
	for _, c := range []struct{ statement, rows, notices string }{
		{`SELECT k FROM shop.t WHERE level > plain`, "1", "level"},
		{`SELECT k FROM shop.t WHERE level > 'i'::text`, "1", "level"},
		{`SELECT count(*) FROM shop.t WHERE level < mood`, "2", "level mood"},
		{`SELECT max(coalesce(level, 'none')) FROM shop.t`, "low", "level"},
		{`SELECT max(x) FROM (SELECT level x FROM shop.t UNION ALL SELECT plain FROM shop.t) s`, "low", "level"},
		{`SELECT max(upper(level) || '!') FROM shop.t WHERE level LIKE '%' AND level <> plain`, "LOW!", ""},
		{`SELECT k FROM shop.t ORDER BY level COLLATE "C" LIMIT 1`, "2", "level"},
		{`CREATE MATERIALIZED VIEW m AS SELECT email::text FROM shop.t GROUP BY 1; SELECT count(*) FROM m`, "2", ""},
		{`CREATE TABLE kept (l varchar(4)); INSERT INTO kept SELECT max(level) FROM shop.t; TABLE kept`, "high", ""},
	} {
		if c.notices != "" {
			c.rows += "; …"
		}
		s.want(c.statement, c.rows)
		s.wantTextNotices(c.statement[strings.LastIndex(c.statement, ";")+1:], c.notices)
	}
}

func TestCitextPatternIgnoresCaseForALiteral(t *testing.T) {
	t.Parallel()
	s := startLevels(t)
	for condition, want := range map[string]string{
		`'a' LIKE email`: "2", `'A' !~ email`: "0", `'A' LIKE ANY (ARRAY[email])`: "2",
	} {
		s.want("SELECT count(*) FROM shop.t WHERE "+condition, want)
	}
	s.want(`SELECT count(*) FROM shop.t WHERE 'a'::text LIKE email`, "1; …")
}

func TestStringAggSortsItsCitextAsText(t *testing.T) {
	t.Parallel()
	s := startLevels(t)
	s.want(`SELECT string_agg(email, '' ORDER BY email, k DESC) FROM shop.t`, "Aa")
	s.want(`SELECT string_agg(k::text, '' ORDER BY email, k DESC) FROM shop.t`, "21")
}

func TestNoticesThatRemainForEnumsAndCitext(t *testing.T) {
	t.Parallel()
	s := startLevels(t)
	_, _, _, err := s.manager.Changes.Create(t.Context(), []byte(`{"name":"spec","source":{"topic":"shop.t","table":true}}`))
	s.check(err)
	for statement, want := range map[string]string{
		`SELECT max(level), count(DISTINCT name) FROM shop.t WHERE email LIKE 'a%' AND email = plain`: "",
		`SELECT replace(email, 'a', '') FROM shop.t`:                                                  "email",
		`SELECT regexp_match(email, 'a') FROM shop.t`:                                                 "email",
		`SELECT k FROM shop.t ORDER BY name`:                                                          "name",
		`SELECT k FROM shop.t ORDER BY name COLLATE "C"`:                                              "",
		`SELECT max(level) FROM spec`:                                                                 "level",
	} {
		s.wantTextNotices(statement, want)
	}
}

func TestUnknownLabelsGetANotice(t *testing.T) {
	t.Parallel()
	s := startLevels(t)
	const want = `"hihg" is not a label of the type level, which column "level" of "shop.t" has, so it is compared as ` +
		`plain text; the labels are "low", "high", did you mean "high"?`
	for condition, warns := range map[string]bool{
		`level = 'hihg'`: true, `'hihg' < level`: true, `level IN ('low', 'hihg')`: true, `level = ANY ('{hihg}')`: true,
		`level IS DISTINCT FROM 'hihg'`: true, `greatest(level, 'hihg') = plain`: true, `'hihg' = ANY (ARRAY[level])`: true,
		`k = 1 AND level = 'hihg'`: true, `k = 1 AND level = 'high'`: false, `level::text = 'hihg'`: false,
		`coalesce(level, 'hihg') = 'hihg'`: false, `level LIKE 'hihg'`: false, `email = 'hihg'`: false,
	} {
		for range 4 { // with kept plans
			results, err := s.Run(t.Context(), Request{SQL: "SELECT k FROM shop.t WHERE " + condition})
			s.check(err)
			if slices.Contains(results[0].Notices, want) != warns {
				t.Errorf("%s has the notices %q", condition, results[0].Notices)
			}
		}
	}
}

// TestLookupsDoNotPayForEachLabel counts allocations, so it does not run in parallel.
func TestLookupsDoNotPayForEachLabel(t *testing.T) {
	s := startLevels(t)
	allocations := func() float64 {
		return testing.AllocsPerRun(20, func() { s.want(`SELECT level > 'low' FROM shop.t WHERE k = 2`, "t") })
	}
	few, labels := allocations(), make([]store.Label, 2000)
	for i := range labels {
		labels[i] = store.Label{Text: fmt.Sprint("label ", i), Order: float32(i + 3)}
	}
	s.describeLevels(labels...)
	s.commit()
	if many := allocations(); many > few+float64(len(labels)) {
		t.Errorf("a lookup has %.0f allocations with %d labels, and %.0f with two", many, len(labels), few)
	}
}

// TestSelectKnowsTheNewestLabels reads a view, whose description is kept for a second.
func TestSelectKnowsTheNewestLabels(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startLevels(t)
		s.want(`CREATE MATERIALIZED VIEW m AS TABLE shop.t; SELECT min(level) FROM m`, "low")
		for range 4 { // with kept plans
			s.want(`SELECT level < 'low' FROM m WHERE k = 2`, "f")
		}
		s.describeLevels(store.Label{Text: "none", Order: 0})
		s.writer.Tables()[tableT].Put(nil, []byte("2"), []byte(`{"k":2,"level":"none"}`))
		s.commit()
		s.want(`SELECT min(level) FROM m`, "none")
		s.want(`SELECT level < 'low' FROM m WHERE k = 2`, "t")
	})
}

// textStream is a Stream that keeps its notices, and the first column of its rows.
type textStream struct {
	rowStream
	rows, notices []string
}

func (s *textStream) Notice(text string) { s.notices = append(s.notices, text) }

func (s *textStream) Row(row []codecs.Value) error {
	s.rows = append(s.rows, strings.Clone(row[0].Str))
	return nil
}

func TestSubscriptionsCompareUserTypes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		condition, rows, notice string
		ends                    bool
	}{
		{condition: `level > 'low'`, rows: "high fatal"},
		{condition: `level > 'low' AND email = 'A'`, rows: "high"},
		{condition: `level > plain`, rows: "low", notice: `column "level" of "shop.t"`},
		{condition: `level >= 'fatal' AND k = 1`, rows: "low", notice: `"fatal" is not a label`, ends: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := startLevels(t)
			s.want(`CREATE MATERIALIZED VIEW m AS TABLE shop.t; SELECT count(*) FROM m`, "2")
			parsed, err := sql.Parse("SELECT level FROM subscribe(m) WHERE " + c.condition)
			s.check(err)
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			var to textStream
			ended, r := make(chan error), Request{Settings: settings.New("ada", "leat", 1)}
			go func() { ended <- s.ExecutePrepared(ctx, r, &Prepared{Statement: parsed[0]}, &to) }()
			time.Sleep(time.Second) // of the bubble
			s.describeLevels(store.Label{Text: "none", Order: 0}, store.Label{Text: "fatal", Order: 3})
			s.writer.Tables()[tableT].Put(nil, []byte("3"), []byte(`{"k":3,"level":"none"}`))
			s.writer.Tables()[tableT].Put(nil, []byte("4"), []byte(`{"k":4,"level":"fatal"}`))
			s.commit()
			err = <-ended
			if hasState(err, sqlstate.ObjectNotInPrerequisiteState) != c.ends || !c.ends && ctx.Err() == nil {
				t.Errorf("%s ends with %v", c.condition, err)
			}
			notices := strings.Join(to.notices, "\n")
			if strings.Join(to.rows, " ") != c.rows || !strings.Contains(notices, c.notice) || c.notice == "" && notices != "" {
				t.Errorf("%s gives %q with the notices %q, want %q and %q", c.condition, to.rows, notices, c.rows, c.notice)
			}
		})
	}
}

// TestStatementsThatAreValidOnlyForText has statements that Postgres refuses too, each with its remedy.
func TestStatementsThatAreValidOnlyForText(t *testing.T) {
	t.Parallel()
	s := startLevels(t)
	for _, c := range []struct{ statement, code, remedy, rows string }{
		{
			`SELECT level FROM shop.t GROUP BY level::text ORDER BY 1`, "42803 at level",
			`SELECT level::text FROM shop.t GROUP BY level::text ORDER BY 1 LIMIT 1`, "high",
		},
		{
			`CREATE MATERIALIZED VIEW m AS SELECT email FROM shop.t GROUP BY email::text`, "42803 at email",
			`SELECT count(*) FROM (SELECT any_value(email) FROM shop.t GROUP BY email::text) g`, "2",
		},
		{
			`SELECT DISTINCT level FROM shop.t ORDER BY level::text`, "42P10 at ::text",
			`SELECT DISTINCT level::text FROM shop.t ORDER BY 1 LIMIT 1`, "high",
		},
	} {
		s.want(c.statement, c.code)
		s.want(c.remedy, c.rows)
	}
}
