package plan

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"leat/connectors"
)

// tablesOfKeys replaces the short names of tables in a spec.
var tablesOfKeys = strings.NewReplacer(
	"CUSTOMERS", `{"topic":"customers","table":{"key":"id"}}`,
	"ORDERS", `{"topic":"orders","table":{"key":"id"}}`,
	"LINES", `{"topic":"orders","table":{"key":["id","line"]}}`,
	"RECORDS", `{"topic":"orders","table":true}`)

func problemsOfKey(t *testing.T, members string) string {
	_, _, problems := Names{Topics: specTopics{}, SinkKinds: connectors.SinkKinds()}.Compile(t.Context(), []byte(`{"name":"q",`+tablesOfKeys.Replace(members)+`}`))
	var texts []string
	for _, p := range problems {
		texts = append(texts, p.Message)
	}
	return strings.Join(texts, "\n")
}

// TestKeyOfUnmatchedRows: a sink's key may omit the key columns that the filter requires to be null.
func TestKeyOfUnmatchedRows(t *testing.T) {
	t.Parallel()
	join := func(kind, right string) string {
		return fmt.Sprintf(`{"type":%q,"on":[["city","city"]],"left":CUSTOMERS,"right":%s}`, kind, right)
	}
	left, lines := join("left", "ORDERS"), join("left", "LINES")
	third := func(first, kind, on string) string {
		return fmt.Sprintf(`[%s,{"as":"third","type":%q,"on":[[%q,"city"]],"right":ORDERS}]`, first, kind, on)
	}
	for _, c := range []struct {
		join, filter, key string
		unique            bool
	}{
		{left, `"right == nil"`, "left.id", true},
		{left, `"right is null"`, "left.id", true},
		{left, `"nil == right.id"`, "left.id", true},
		{left, `"right.city == nil"`, "left.id", true},
		{left, `"left.city == nil"`, "left.id", true},
		{left, `"not has(right.id)"`, "left.id", true},
		{left, `"left.n > 1 and (right == nil and left.n < 5)"`, "left.id", true},
		{left, `"not (right != nil or left.n > 1)"`, "left.id", true},
		{left, `"right == nil and left.n == 1 or right == nil and left.n == 2"`, "left.id", true},
		{left, `[{"field":"left.n","op":"gt","value":1},{"field":"right","op":"eq","value":null}]`, "left.id", true},
		{left, `[{"field":"right.id","op":"exists","value":false}]`, "left.id", true},
		{left, `[{"not":{"field":"right.id","op":"exists"}}]`, "left.id", true},
		{left, `"right == nil or left.n > 1"`, "left.id", false},
		{left, `"right != nil"`, "left.id", false},
		{left, `"right.total == nil"`, "left.id", false},
		{left, `"not (right == nil and left.n > 1)"`, "left.id", false},
		{left, `"right == nil"`, "right.id", false},
		{join("left", "RECORDS"), `"right.key() == nil"`, "left.id", true},
		{lines, `"right == nil"`, "left.id", true},
		{lines, `"right.id == nil"`, "left.id", false}, // one part of a key may be null
		{join("right", "ORDERS"), `"left == nil"`, "right.id", true},
		{join("right", "ORDERS"), `"left.city == nil"`, "right.id", true},
		{join("full", "ORDERS"), `"left == nil"`, "right.id", true},
		{join("full", "ORDERS"), `"right == nil"`, "left.id", true},
		{join("full", "ORDERS"), `"right.city == nil"`, "left.id", false},
		{third(left, "left", "right.city"), `"right == nil"`, "left.id", true},
		{third(left, "left", "left.name"), `"right == nil"`, "left.id", false},
		{third(left, "left", "left.name"), `"right == nil and third == nil"`, "left.id", true},
		{third(left, "right", "left.name"), `"left == nil"`, "third.id", true},
		{third(left, "anti", "left.name"), `"right == nil"`, "left.id", true},
	} {
		rows, filter, id := `"join":`+c.join, `"filter":`+c.filter, fmt.Sprintf(`"select":{"id":%q}`, c.key)
		for _, members := range []string{
			rows + "," + filter + "," + id,
			`"with":{"s":{` + rows + "," + filter + "," + id + `}},"source":{"query":"s"}`,
			`"with":{"s":{` + rows + `}},"source":{"query":"s"},` + filter + "," + id,
		} {
			got := problemsOfKey(t, members+`,"sink":{"kv":"x","key":"id"}`)
			if c.unique && got != "" || !c.unique && !strings.HasPrefix(got, "several rows") {
				t.Errorf("%s: problems %q", members, got)
			}
		}
	}
}

// TestAdviceAboutKeys: a query whose sink key is refused is accepted after following the advice in the message.
func TestAdviceAboutKeys(t *testing.T) {
	t.Parallel()
	const (
		pairs  = `"join":{"type":"left","on":[["id","customer"]],"left":CUSTOMERS,"right":ORDERS}`
		groups = `"source":ORDERS,"group_by":["id","a.b",{"odd name":"x + 1"}],"aggregate":{"n":"count()"}`
	)
	advice := regexp.MustCompile(`write "key": (.*?)(?:, with "select": \{(.*?)(?:\}|, …\}, where.*)|` +
		`, and add (.*) to "select")?(?:; or.*)?$`)
	for _, c := range []struct{ rows, selects, key string }{
		{pairs, `"id":"left.id"`, "id"},
		{pairs, `"id":"left.id","order":"right.id"`, "id"},
		{pairs, `"id":"left.id","right_id":"1"`, "id"},
		{pairs, "", "left"},
		{`"with":{"s":{` + pairs + `}},"source":{"query":"s"}`, "", "left"},
		{`"join":{"on":[["id","c"]],"left":CUSTOMERS,"right":RECORDS}`, `"id":"left.id"`, "id"},
		{`"join":{"type":"semi","on":[["id","id"]],"left":LINES,"right":ORDERS}`, `"id":"id"`, "id"},
		{`"join":{"type":"anti","on":[["id","id"]],"left":LINES,"right":ORDERS}`, "", "id"},
		{`"source":LINES`, "", "id"},
		{`"source":RECORDS`, "", "id"},
		{groups, "", "id"},
		{groups, `"id":"id"`, "id"},
	} {
		for _, target := range []string{`"kv":"x"`, `"topic":"x"`, `"postgres":"db","table":"x"`} {
			query := func(selects, key string) string {
				if selects = strings.Trim(selects, ","); selects != "" {
					selects = `,"select":{` + selects + `}`
				}
				return c.rows + selects + `,"sink":{` + target + `,"key":` + key + `}`
			}
			first, _, _ := strings.Cut(problemsOfKey(t, query(c.selects, `"`+c.key+`"`)), "\n")
			found := advice.FindStringSubmatch(first)
			if found == nil {
				t.Errorf("%s: no advice in %q", query(c.selects, c.key), first)
			} else if next := query(c.selects+","+found[2]+found[3], found[1]); problemsOfKey(t, next) != "" {
				t.Errorf("%s\nleads to %s\nwith the problems %s", first, next, problemsOfKey(t, next))
			} else if strings.Contains(c.rows, pairs) && found[2] != "" &&
				!strings.HasPrefix(found[2], `"left": "left", "right": "right"`) {
				t.Errorf("%s drops members", first)
			}
		}
	}
}
