package sql

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

var _ = flag.Bool("update", false, "write the transcripts")

// shop is the Catalog of the transcripts.
type shop map[string]*Table

func newShop() shop {
	s := shop{}
	types := map[string]sqltype.Base{
		"at": sqltype.TimestampTZ, "name": sqltype.Text, "key": sqltype.Text, "value": sqltype.JSONB,
	}
	for columns, t := range map[string]*Table{
		"id name":                 {Name: "regions", Changes: true, Key: []int{0}, Rows: 10},
		"id name region":          {Name: "customers", Changes: true, Key: []int{0}, Rows: 1000},
		"id customer amount at":   {Name: "orders", Changes: true, Key: []int{0}, Rows: 100_000},
		"customer pageId at":      {Name: "clicks", EventTime: "at"},
		"customer amount at name": {Name: "payments", EventTime: "at"},
		"key value":               {Name: "names", Namespace: "names"},
		"":                        {Name: "circle", View: "TABLE circle"},
	} {
		for name := range strings.FieldsSeq(columns) {
			c := Column{Name: name, Type: sqltype.Of(max(types[name], sqltype.Int4)), NotNull: name == "id"}
			t.Columns = append(t.Columns, c)
		}
		s[t.Name] = t
	}
	return s
}

func (s shop) Table(name Name) (*Table, error) {
	if t := s[name.Table]; t != nil {
		return t, nil
	}
	return nil, sqlstate.Errorf(sqlstate.UndefinedTable, "no table %q", name.Table)
}

// planOf describes the plan of a continuous query over the shop, and the nodes of its stages.
func planOf(text string) (string, error) {
	s, err := ParseSelect(text)
	if err != nil {
		return "", err
	}
	q, err := Bind(s, Options{Catalog: newShop()})
	if err != nil {
		return "", err
	}
	stages, _, err := q.Stages(StageOptions{Name: "result", Source: func(u Use) *relation.Node {
		scan := relation.NewScan(&expr.Fields{})
		if scan.Table = u.Table.Changes && !u.Versioned; scan.Table {
			scan.Key = []relation.Column{relation.NewColumn("id")}
			scan.Key[0].ID = scan.Record.Field(scan.Key[0].Path)
		}
		return relation.New(relation.Source{}, relation.New(scan))
	}})
	plan := q.Explain()
	for _, stage := range stages {
		var nodes, key string
		for _, n := range stage.Chain()[1:] {
			nodes = " " + strings.TrimPrefix(fmt.Sprintf("%T", n.Op), "relation.") + nodes
		}
		for _, c := range stage.Key {
			key += " " + c.Name
		}
		plan += fmt.Sprintf("%s:%s; table %t; key%s\n", stage.Op.(relation.Stage).Name, nodes, stage.IsTable(), key)
	}
	for _, w := range q.Warnings {
		plan += "warning: " + w + "\n"
	}
	return plan, err
}

// TestTranscripts checks files in which each paragraph has a statement, and then its plan or its error. A plan that
// changes may not fit the state of stored queries, see plan.Revision.
func TestTranscripts(t *testing.T) {
	for _, path := range []string{"testdata/plans.txt", "testdata/refusals.txt"} {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		var paragraphs []string
		for paragraph := range strings.SplitSeq(string(text), "\n\n") {
			statement, _, _ := strings.Cut(paragraph, "\n")
			answer, err := planOf(statement)
			if e := sqlstate.As(err); e != nil {
				answer = strings.TrimRight(fmt.Sprintf("%*s\n%s %s\n%s", e.Position, "^", e.Code, e.Message, e.Hint), "\n") + "\n"
			}
			paragraphs = append(paragraphs, statement+"\n"+answer)
		}
		testenv.Golden(t, path, strings.Join(paragraphs, "\n"))
	}
}

// TestExponentialStatements has statements whose plans would double with each repetition of a part.
func TestExponentialStatements(t *testing.T) {
	chain := func(step string) string {
		text := "WITH t0 AS (SELECT amount AS x FROM orders)"
		for i := range 60 {
			text += fmt.Sprintf(", t%d AS (%s)", i+1, strings.ReplaceAll(step, "$", fmt.Sprint("t", i)))
		}
		return text + " SELECT x FROM t60 WHERE x > 0"
	}
	for _, c := range []struct {
		text    string
		refused bool
	}{
		{chain("SELECT x + x AS x FROM $"), false},
		{chain("SELECT x FROM $ WHERE x IN (TABLE $)"), false},
		{chain("TABLE $ UNION ALL TABLE $"), true},
		{chain("SELECT a.x FROM $ a, $ b"), true},
		{"SELECT " + strings.Repeat("(", 40) + "id > 0" + strings.Repeat(") BETWEEN false AND true", 40) + " FROM orders", true},
		{"SELECT 1 FROM orders GROUP BY CUBE (id" + strings.Repeat(", id", 40) + ")", true},
	} {
		_, err := planOf(c.text)
		if e := sqlstate.As(err); c.refused != (err != nil) || c.refused && e.Code != sqlstate.StatementTooComplex {
			t.Errorf("%.100s: %v", c.text, err)
		}
	}
}

// TestLongLists has lists whose elements would be compared with each other, or with those of another long list.
func TestLongLists(t *testing.T) {
	long := "id" + strings.Repeat(", id", maxOutputs)
	for _, text := range []string{
		"SELECT " + long + " FROM orders ORDER BY unknown",
		"SELECT id FROM orders ORDER BY " + long + " LIMIT 1",
		"SELECT DISTINCT ON (" + long + ") id FROM orders",
		"SELECT rank() OVER (PARTITION BY (" + long + ")) FROM orders",
	} {
		if _, err := planOf(text); err == nil || sqlstate.As(err).Code != sqlstate.ProgramLimitExceeded {
			t.Errorf("%.50s: %v", text, err)
		}
	}
}

// TestTablesAreReadOnce has a subquery whose rows get two readers when its correlation is removed.
func TestTablesAreReadOnce(t *testing.T) {
	plan, err := planOf("SELECT id FROM orders o WHERE amount NOT IN (SELECT pageId FROM clicks WHERE at = o.at)")
	if err != nil || strings.Count(plan, " Scan ") != 2 {
		t.Errorf("%v\n%s", err, plan)
	}
}
