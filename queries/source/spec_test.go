package source_test

import (
	"fmt"
	"strings"
	"testing"

	"leat/internal/fault"
	"leat/queries/source"
)

// listed returns the problems of an error, one a line.
func listed(err error) string {
	f := fault.As(err)
	if f == nil {
		return fmt.Sprint(err)
	}
	problems, _ := f.Detail["problems"].([]source.Problem)
	var lines []string
	for _, p := range problems {
		lines = append(lines, strings.TrimSpace(p.Pointer+" "+p.Message+" "+p.SQL))
	}
	return strings.Join(lines, "\n")
}

func TestProblemsOfSpecs(t *testing.T) {
	const head = `{"name":"shop","postgres":"shop",`
	simulate(t, func(r *rig) {
		n := r.start()
		r.must(r.bus.CreateTopic("shop.taken", 1))
		for _, c := range [][]string{ // the spec, and the beginning of each problem
			{``, "the spec is not JSON"},
			{`[]`, "the spec has to be an object"},
			{`{}`, `/name the spec needs "name"`, `the spec needs "postgres"`, `/tables the spec needs "tables"`},
			{head + `"table":["orders"]}`, `/table unknown field "table", did you mean "tables"?`, "/tables the spec needs"},
			{head + `"tables":["orders"],"password":"s3cret"}`, `/password unknown field "password"; there are name, postgres, tables, publication`},
			{head + `"tables":["orders"],"name":"b"}`, `/name field "name" is given twice`},
			{`{"name":"a.b","postgres":1,"tables":[]}`, `/name "a.b" is not a valid source name`, `/postgres "postgres" has to be a non-empty string`, `/tables "tables" has to be an array`},
			{`{"name":"` + strings.Repeat("a", 65) + `","postgres":"shop","tables":["orders"]}`, `/name "aaa`},
			{`{"name":"a","postgres":"postgres://u:s3cret@h/d","tables":["orders"]}`, `/postgres "postgres" has to be a name, not an address`},
			{`{"name":"a","postgres":"host=h password=s3cret","tables":["orders"]}`, `/postgres "postgres" has to be a name, not an address`},
			{`{"name":"a","postgres":"u:s3cret@h/d","tables":["orders"]}`, `/postgres "postgres" has to be a name, not an address`},
			{`{"name":"a","postgres":"shp","tables":["orders"]}`, `/postgres the node has no connection "shp", did you mean "shop"?`},
			{head + `"tables":["orders",5,"orders",{"as":"a b"},{"table":"t","ass":"x"}]}`, "/tables/1 a table has to be", `/tables/2 table "orders" is listed twice`,
				`/tables/3/as "as" becomes part`, "/tables/3 a table has to be", `/tables/4/ass unknown field "ass", did you mean "as"?`},
			{head + `"tables":[` + strings.Repeat(`"t",`, source.MaxTables) + `"t"]}`, "/tables a source can have up to 500 tables, not 501"},
			{head + `"tables":["nothing","keyless"]}`, "/tables/0 no such table", "/tables/1 no key add a key;", "the slot has no limit"},
			{head + `"tables":["orders","public.orders"]}`, "/tables/1 table public.orders is listed twice", "the slot"},
			{head + `"tables":["orders",{"table":"customers","as":"orders"}]}`, `/tables/1 table public.customers would get the topic "shop.orders"`, "the slot"},
			{head + `"tables":[{"table":"orders","as":"taken"}]}`, `/tables/0 topic "shop.taken" already exists`, "the slot"},
			{head + `"tables":[{"table":"orders","as":"` + strings.Repeat("a", 245) + `"}]}`, "/tables/0 the name of the topic", "the slot"},
		} {
			s, err := n.Parse([]byte(c[0]), "")
			if err == nil {
				_, err = n.Create(r.Context(), s)
			}
			got := strings.Split(listed(err), "\n")
			fits := len(got) == len(c)-1 && !strings.Contains(listed(err), "s3cret")
			for i := 0; fits && i < len(got); i++ {
				fits = strings.HasPrefix(got[i], c[i+1])
			}
			if !fits {
				r.Errorf("%.100s has the problems\n%s\nwant %q", c[0], listed(err), c[1:])
			}
		}
		r.hasTopics("shop.taken")
	})
}
