package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/queries/manage"
	"leat/queries/source/store"
)

// describeLevels gives shop.t a citext, and an enum with labels like "low=1 high=2". Without labels, both are text.
func (s *sourceScene) describeLevels(labels string, renames ...store.LabelChange) {
	s.writer.Tables()[0].Describe(s.levels(labels, renames...))
}

// levels returns the table for describeLevels.
func (s *sourceScene) levels(labels string, renames ...store.LabelChange) store.Table {
	level := store.Column{Name: "level", Type: store.Text, Declared: "level", Family: store.FamilyEnum}
	email := store.Column{Name: "email", Type: store.Text, Declared: "citext", Family: store.FamilyCitext}
	enum := store.Enum{ID: 7}
	for _, word := range strings.Fields(labels) {
		var l store.Label
		_, err := fmt.Sscan(strings.Replace(word, "=", " ", 1), &l.Text, &l.Order)
		s.check(err)
		enum.Labels = append(enum.Labels, l)
	}
	d := store.Table{Name: "public.t", State: store.Following, Key: idKey, LabelChanges: renames}
	if labels == "" {
		level.Declared, level.Family, email.Declared, email.Family = "text", store.FamilyText, "text", store.FamilyText
	} else {
		d.Enums = map[string]store.Enum{"level": enum}
	}
	d.Columns = []store.Column{idColumn, level, email}
	return d
}

func ticket(id int, level string) string {
	return fmt.Sprintf(`%d={"id":%[1]d,"level":%q,"email":%q}`, id, level, []string{"ada", "Ada"}[id%2])
}

// withTickets runs a test with the rows 1 "low" and 2 "high", and a view w that passes them on.
func withTickets(t *testing.T, test func(*sourceScene)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, idKey, idColumn)
		s.describeLevels("low=1 high=2")
		s.commit(ticket(1, "low"), ticket(2, "high"))
		s.create(sqlSpec("w", "SELECT * FROM shop.t"))
		test(s)
	})
}

// TestViewsFollowTheirEnums has each view over the table, and over another view.
func TestViewsFollowTheirEnums(t *testing.T) {
	t.Parallel()
	const listed = "SELECT string_agg(id::text, '' ORDER BY level) AS v FROM %s"
	rename := []store.LabelChange{{Column: "level", From: "low", To: "minor"}}
	for name, c := range map[string]struct {
		statement, labels string
		renames           []store.LabelChange
		row, want         string
		rebuilt           bool
	}{
		"added last":        {listed, "low=1 high=2 fatal=3", nil, ticket(3, "fatal"), "123", false},
		"added first":       {listed, "none=-1 low=1 high=2", nil, ticket(3, "none"), "312", false},
		"added in between":  {listed, "low=1 medium=1.5 high=2", nil, ticket(3, "medium"), "132", false},
		"renamed":           {listed, "minor=1 high=2", rename, ticket(1, "minor"), "12", false},
		"numbered again":    {listed, "low=1 medium=2 high=3", nil, ticket(3, "medium"), "132", true},
		"in another order":  {listed, "high=1 low=2", nil, ticket(1, "low"), "21", true},
		"no longer an enum": {listed, "", nil, ticket(1, "low"), "21", true},
		"named in advance": {
			"SELECT min(id)::text AS v FROM %s WHERE level > 'medium'", "low=1 medium=1.5 high=2", nil, ticket(3, "medium"),
			"2", true,
		},
		"no longer citext": {"SELECT count(DISTINCT email)::text AS v FROM %s", "", nil, ticket(1, "low"), "2", true},
		"citext in a pattern": {
			"SELECT count(*)::text AS v FROM %s WHERE email LIKE 'a_a'", "", nil, ticket(1, "low"), "1", true,
		},
		"citext in one of several patterns": {
			"SELECT count(*)::text AS v FROM %s WHERE email ~ ANY ('{^a}')", "", nil, ticket(1, "low"), "1", true,
		},
		"citext in an equality": {
			"SELECT count(*)::text AS v FROM %s WHERE email = 'ada'", "", nil, ticket(1, "low"), "1", true,
		},
		"citext as text": {
			"SELECT lower(email) AS v FROM %s WHERE email::text LIKE '_da' GROUP BY 1", "", nil, ticket(1, "low"), "ada", false,
		},
		"enum as text": {
			"SELECT min(id)::text AS v FROM %s WHERE level::text >= 'low'", "high=1 low=2", nil, ticket(1, "low"), "1", false,
		},
		"only compared for equality": {
			"SELECT count(DISTINCT level)::text AS v FROM %s WHERE level <> 'low'", "high=1 low=2 x=3", nil, ticket(3, "x"),
			"2", false,
		},
		"the first rows": {
			"SELECT level AS v FROM %s ORDER BY level LIMIT 1", "none=0 low=1 high=2", nil, ticket(3, "none"), "none", false,
		},
	} {
		for _, from := range []string{"shop.t", "w"} {
			t.Run(name+" over "+from, func(t *testing.T) {
				withTickets(t, func(s *sourceScene) {
					s.create(sqlSpec("q", fmt.Sprintf(c.statement, from)))
					settle()
					before, passing := s.stored("q").ID, s.stored("w").Revision
					s.describeLevels(c.labels, c.renames...)
					s.commit(c.row)
					s.wantTable("q", fmt.Sprintf(`{"v":%q}`, c.want))
					if rebuilt := s.stored("q").ID != before; rebuilt != c.rebuilt {
						s.t.Errorf("the view has been rebuilt: %t, want %t", rebuilt, c.rebuilt)
					}
					if c.labels != "" && s.stored("w").Revision != passing {
						s.t.Error("the view that only passes the labels on has been changed")
					}
					s.restartManager(func(*manage.ManagerConfig) {})
					s.commit(c.row)
					s.wantTable("q", fmt.Sprintf(`{"v":%q}`, c.want))
				})
			})
		}
	}
}

func TestViewThatCannotFollowItsEnumSaysWhy(t *testing.T) {
	withTickets(t, func(s *sourceScene) {
		s.create(named("q", `"sql":"SELECT max(level) AS v FROM shop.t","tables":{"shop.t":{"table":false}}`))
		s.wantTable("q", `{"v":"high"}`)
		s.describeLevels("high=1 low=2 fatal=3")
		s.commit(ticket(3, "fatal"))
		s.wantTable("q", `{"v":"high"}`)
		const want = "the values of column level of table public.t have other positions now"
		if status := s.status("q"); status.Stale == nil || !strings.Contains(status.Stale.Message, want) {
			s.t.Errorf("the view is stale because of %+v, want %q", status.Stale, want)
		}
	})
}

func TestOldRecordsHaveTheRanksOfRenamedLabels(t *testing.T) {
	withTickets(t, func(s *sourceScene) {
		s.describeLevels("minor=1 high=2", store.LabelChange{Column: "level", From: "low", To: "minor"})
		s.commit()
		s.create(named("q", `"sql":"SELECT max(level) AS v FROM shop.t","tables":{"shop.t":{"table":false}}`))
		s.wantTable("q", `{"v":"high"}`)
	})
}

func TestWarningSaysToRebuildAViewThatIsOlderThanTheType(t *testing.T) {
	withTickets(t, func(s *sourceScene) {
		const statement = "SELECT max(level) AS v FROM shop.t"
		s.describeLevels("")
		s.commit()
		s.create(sqlSpec("q", statement))
		s.describeLevels("low=1 high=2")
		s.commit(ticket(1, "low"))
		s.wantTable("q", `{"v":"low"}`)
		s.wantWarnings("q", "otherwise rebuild the views")
		s.check(s.send(s.Changes.Rebuild, sqlSpec("q", statement)))
		s.wantTable("q", `{"v":"high"}`)
		s.wantWarnings("q")
	})
}

func TestWarningAboutALabelEndsWhenItIsAdded(t *testing.T) {
	withTickets(t, func(s *sourceScene) {
		s.create(sqlSpec("q", "SELECT id FROM w WHERE level = 'fatal'"))
		s.wantWarnings("q", `"fatal" is not a label of the type level`)
		s.describeLevels("low=1 high=2 fatal=3")
		s.commit(ticket(3, "fatal"))
		s.wantTable("q", `{"id":3}`)
		s.wantWarnings("q")
	})
}

func TestGroupsOfCitextAreFoundInAnySpelling(t *testing.T) {
	withTickets(t, func(s *sourceScene) {
		s.create(sqlSpec("q", "SELECT email, count(*) AS n FROM shop.t GROUP BY email"))
		s.wantTable("q", `{"email":"Ada","n":2}`)
		if row, err := s.Views.View(s.t.Context(), "q", []string{"ADA"}, nil); string(row) != `{"email":"Ada","n":2}` {
			s.t.Errorf("the group is %s, %v", row, err)
		}
		s.commit("1=")
		s.wantTable("q", `{"email":"ada","n":1}`)
	})
}

func TestKnownWarningDoesNotPreventARebuild(t *testing.T) {
	withTickets(t, func(s *sourceScene) {
		s.create(sqlSpec("q", "SELECT max(level) AS v FROM shop.t WHERE level <> 'typo'"))
		s.wantTable("q", `{"v":"high"}`)
		s.describeLevels("high=1 low=2")
		s.commit(ticket(1, "low"))
		s.wantTable("q", `{"v":"low"}`)
		s.wantWarnings("q", `"typo" is not a label`)
	})
}

func TestKeysOfCitextAreFoundAfterFurtherSteps(t *testing.T) {
	const groups = "SELECT email, count(*) AS n FROM shop.t GROUP BY email"
	withTickets(t, func(s *sourceScene) {
		s.create(sqlSpec("g", groups))
		for _, c := range []struct{ name, members, key string }{
			{"reader", `"sql":"SELECT * FROM g WHERE n > 0"`, "Ada"},
			{"second", `"sql":"SELECT * FROM reader"`, "ADA"},
			{"plain", `"source":{"query":"g"}`, "Ada"},
			{"first", `"sql":"` + groups + ` HAVING count(*) > 0 ORDER BY 2 LIMIT 5"`, "Ada"},
			{"joined", `"sql":"SELECT g.* FROM g JOIN shop.t ON id = n"`, "Ada"},
			{"united", `"sql":"SELECT email::text, count(*) AS n FROM w GROUP BY 1 UNION ALL TABLE g"`, "1 Ada"},
			{"united2", `"sql":"SELECT email::text, count(*) AS n FROM w GROUP BY 1 UNION ALL TABLE g"`, "2 Ada"},
			{"newest", `"sql":"SELECT DISTINCT ON (email) email FROM shop.t ORDER BY email, id",` +
				`"tables":{"shop.t":{"table":false}}`, "Ada"},
		} {
			s.create(named(c.name, c.members))
			settle()
			if row, err := s.Views.View(s.t.Context(), c.name, strings.Fields(c.key), nil); !strings.Contains(string(row), `"Ada"`) {
				s.t.Errorf("%s has the row %s, %v", c.name, row, err)
			}
		}
	})
}

func TestRenamedColumnStaysAnEnum(t *testing.T) {
	withTickets(t, func(s *sourceScene) {
		s.create(named("v", `"sql":"SELECT id, level FROM shop.t","tables":{"shop.t":{"table":false}}`))
		settle()
		d := s.levels("low=1 high=2")
		d.Columns[1].Name, d.NewNames = "priority", map[string]string{"level": "priority"}
		d.Enums = map[string]store.Enum{"priority": d.Enums["level"]}
		s.writer.Tables()[0].Describe(d)
		s.commit(`3={"id":3,"priority":"low"}`)
		settle()
		s.create(sqlSpec("q", "SELECT max(level) AS top FROM v WHERE level <> 'typo'"))
		s.wantTable("q", `{"top":"high"}`)
		s.wantWarnings("q", `"typo" is not a label`)
	})
}

// streamOf returns a query that reads the changes of shop.t.
func streamOf(name, statement string) string {
	return named(name, fmt.Sprintf(`"sql":%q,"tables":{"shop.t":{"table":false}}`, statement))
}

func TestEditLearnsTheTypeOfANewColumn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, idKey, idColumn)
		s.create(streamOf("q", "SELECT id FROM shop.t"))
		s.describeLevels("low=1 high=2")
		s.commit()
		settle()
		s.check(s.send(s.Changes.Edit, streamOf("q", "SELECT id FROM shop.t WHERE level > 'low' AND email = 'ADA'")))
		s.commit(ticket(1, "low"), ticket(2, "high"))
		s.wantRows("q", `{"id":2}`)
	})
}

func TestReadersFollowTheTypesOfAnEditedWriter(t *testing.T) {
	withTickets(t, func(s *sourceScene) {
		citext, text := streamOf("v", "SELECT id, email FROM shop.t"), streamOf("v", "SELECT id, email::text FROM shop.t")
		s.create(citext)
		s.create(sqlSpec("between", "SELECT * FROM v"))
		s.create(sqlSpec("q", "SELECT id FROM \"between\" WHERE email = 'ada' AND id > 2"))
		settle()
		s.check(s.send(s.Changes.Edit, text))
		s.commit(ticket(3, "low"), ticket(4, "low"))
		s.wantRows("q", `{"id":4}`)
		s.check(s.send(s.Changes.Edit, citext))
		s.commit(ticket(5, "low"))
		s.wantRows("q", `{"id":4}`, `{"id":5}`)
		s.create(sqlSpec("groups", "SELECT count(DISTINCT email) AS n FROM v"))
		s.wantError(s.send(s.Changes.Edit, text), `the state of query "groups"`)
	})
}

func TestWarningAboutARenamedLabel(t *testing.T) {
	withTickets(t, func(s *sourceScene) {
		s.describeLevels("minor=1 high=2", store.LabelChange{Column: "level", From: "low", To: "minor"})
		s.commit(ticket(1, "minor"))
		s.create(sqlSpec("q", "SELECT id FROM shop.t WHERE level > 'low'"))
		s.wantTable("q", `{"id":2}`)
		s.wantWarnings("q", `has been renamed to "minor"; the old name has the same position, but is not equal to it`)
	})
}
