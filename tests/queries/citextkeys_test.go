package queries

import (
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/fault"
	"leat/queries/manage"
	"leat/queries/source/store"
	"leat/queries/stored/catalogue"
)

var staffColumns = []store.Column{
	{Name: "email", Type: store.Text, Declared: "citext", Family: store.FamilyCitext},
	{Name: "boss", Type: store.Text, Declared: "citext", Family: store.FamilyCitext},
	idColumn,
}

// withStaff runs a test with a table whose key is a citext, and in which ben refers to ada in another spelling.
func withStaff(t *testing.T, test func(*sourceScene)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, []string{"email"}, staffColumns...)
		s.commit(`"ada"={"email":"ada","id":1}`, `"ben"={"email":"ben","boss":"ADA","id":2}`)
		test(s)
	})
}

const withBoss = "SELECT e.email, b.id FROM shop.t e JOIN shop.t b ON b.email = e.boss"

func TestLookupOmitsAnImpliedCitext(t *testing.T) {
	withStaff(t, func(s *sourceScene) {
		const columns = "SELECT e.email, b.id FROM "
		views := []struct{ name, statement, whole string }{
			{"joined", withBoss, "ben ada"},
			{"outer", columns + "shop.t e LEFT JOIN shop.t b ON b.email = e.boss", "ben ada"},
			{"reversed", columns + "shop.t b JOIN shop.t e ON b.email = e.boss", "ada ben"},
			{"twice", withBoss + " JOIN shop.t c ON c.email = b.email", "ben ada ada"},
			{"grouped", columns + "shop.t e JOIN (SELECT email, min(id) id FROM shop.t GROUP BY 1) b ON b.email = boss", "ben ada"},
			{"reader", "TABLE joined", "ben ada"},
		}
		want := func(name, key, row string, kind fault.Kind) {
			s.t.Helper()
			settle()
			got, err := s.Views.View(s.t.Context(), name, strings.Fields(key), nil)
			if string(got) != row || row == "" && fault.KindOf(err) != kind {
				s.t.Errorf("%s has for %q the row %s, %v; want %s", name, key, got, err, row)
			}
		}
		for _, v := range views {
			s.create(sqlSpec(v.name, v.statement))
			want(v.name, "ben", `{"email":"ben","id":1}`, 0)
			want(v.name, v.whole, `{"email":"ben","id":1}`, 0)
			want(v.name, "be", "", fault.NotFound)
		}
		s.commit(`"ben"={"email":"ben","boss":"Ben","id":2}`)
		for _, v := range views {
			want(v.name, "ben", `{"email":"ben","id":2}`, 0)
		}
		s.commit(`"BEN"={"email":"BEN","id":3}`) // as for a letter that the locale of Postgres does not fold
		want("joined", "ben", "", fault.Invalid)
	})
}

func TestSinkKeyKeepsTheRulesOfCitext(t *testing.T) {
	t.Parallel()
	for _, statement := range []string{
		withBoss,
		"SELECT e.email, b.id FROM shop.t b RIGHT JOIN shop.t e ON b.email = e.boss",
		"SELECT boss AS email, count(*) AS n FROM shop.t WHERE boss = 'Ada' GROUP BY 1",
	} {
		t.Run(statement, func(t *testing.T) {
			withStaff(t, func(s *sourceScene) {
				withSinks := func(c *manage.ManagerConfig) { c.Sinks = s.bus.Sinks() }
				s.restartManager(withSinks)
				s.create(sqlSpec("plain", statement))
				s.create(named("q", `"sql":"`+statement+`","sink":{"topic":"out","key":"email"}`))
				settle()
				s.create(named("sunk", `"source":{"topic":"out","table":true}`))
				for _, changes := range [][]string{
					{`"cy"={"email":"cy","boss":"ada","id":3}`},
					{`"Ada"={"email":"Ada","id":4}`, `"ada"=`},
					{`"ben"=`},
				} {
					s.commit(changes...)
					want := s.tableOf("plain")
					if len(want) == 0 {
						s.t.Fatal("the view without a sink has no rows")
					}
					s.wantTable("q", want...)
					s.wantTable("sunk", want...)
					s.wantWarnings("q")
					s.restartManager(withSinks)
				}
			})
		})
	}
}

// TestSinkKeyThatIsUniqueOnlyForText has a numeric without a scale, by whose notation the rows cannot be regrouped.
func TestSinkKeyThatIsUniqueOnlyForText(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		id := store.Column{Name: "id", Type: store.Decimal, Declared: "numeric"}
		s := newSourceScene(t, idKey, staffColumns[0], staffColumns[1], id)
		s.commit(`1={"email":"ada","id":1}`, `2={"email":"ben","boss":"ADA","id":2}`)
		from := func(bosses string) string {
			return named("q", `"sql":"SELECT o.id, b.email FROM shop.t o JOIN `+bosses+`","sink":{"kv":"out","key":"id"}`)
		}
		_, _, _, err := s.Changes.Create(t.Context(), []byte(from("(SELECT DISTINCT email FROM shop.t) b ON b.email = o.boss")))
		s.wantError(err, "group its table by lower() of the column first")
		s.create(from("(SELECT lower(email) AS email FROM shop.t GROUP BY 1) b ON b.email = lower(o.boss)"))
		s.wantTable("q", `{"id":2,"email":"ada"}`)
	})
}

// TestOldViewDoesNotContinueWithCitextAsText: a view that only planner 3 has accepted stops, although its pins compile.
func TestOldViewDoesNotContinueWithCitextAsText(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		id := store.Column{Name: "id", Type: store.Decimal, Declared: "numeric"}
		s := newSourceScene(t, idKey, staffColumns[0], staffColumns[1], id)
		s.commit(`1={"email":"ada","id":1}`, `2={"email":"ben","boss":"ADA","id":2}`)
		const view = `"sql":"SELECT o.id, b.email FROM shop.t o JOIN (SELECT DISTINCT email FROM shop.t) b ON b.email = o.boss"`
		s.create(named("q", view))
		settle()
		(&upgradeRig{t: t, bus: s.bus}).alter(func(e *catalogue.Entry, _ *catalogue.IDs) {
			e.Spec, e.StatefulNodes = []byte(named("q", view+`,"sink":{"kv":"out","key":"id"}`)), nil
			e.PlanRevision, e.SQL.Planner = 0, 3
			for _, table := range e.SQL.Tables {
				table.UserTypes = nil
			}
		})
		settle()
		if got := s.status("q"); !strings.Contains(got.Error, "compared enums and citext as text") {
			t.Errorf("the status is %+v", got)
		}
	})
}

func TestRegroupedViewStopsWhenItsKeyIsNoLongerUnique(t *testing.T) {
	withStaff(t, func(s *sourceScene) {
		s.create(named("q", `"sql":"`+withBoss+`","sink":{"kv":"out","key":"email"}`))
		settle()
		s.check(s.Changes.Restart(s.t.Context(), "q"))
		s.wantTable("q", `{"email":"ben","id":1}`)
		s.describe(idKey, staffColumns...)
		s.commit(`1={"email":"ada","id":1}`, `2={"email":"ben","boss":"ADA","id":2}`, `"ada"=`, `"ben"=`)
		s.wantStopped("q", `may have the same "email"`)
	})
}

// wantStopped checks that a migration has stopped a query, and that the advice contains a given text.
func (s *sourceScene) wantStopped(name, advice string) {
	s.t.Helper()
	settle()
	if status := s.status(name); status.Stale == nil || !strings.Contains(status.Stale.Advice, advice) {
		s.t.Errorf("%s has the status %+v, want the advice %q", name, status, advice)
	}
}
