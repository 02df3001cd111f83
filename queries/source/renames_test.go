package source_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"leat/queries/source"
)

func TestEditGivesATopicToTheNewNameOfItsTable(t *testing.T) {
	const both = `"tables":["orders","customers"]`
	for _, c := range []struct{ name, before, renames, after string }{ // a rename is from>to
		{"renamed", both, "orders>sold", `"tables":[{"table":"sold","as":"orders"},"customers"]`},
		{"moved", both, "orders>old.orders", `"tables":[{"table":"old.orders","as":"orders"},"customers"]`},
		{"name taken", both, "orders>sold >orders", `"tables":[{"table":"sold","as":"orders"},"customers"]`},
		{"swapped", both, "orders>x customers>orders x>customers",
			`"tables":[{"table":"customers","as":"orders"},{"table":"orders","as":"customers"}]`},
		{"old spec", both, "orders>sold", `"tables":["customers","public.customers2","orders"]`},
		{"discovered", `"schemas":["public"]`, "orders>sold", `"schemas":["public"],"tables":[{"table":"sold","as":"orders"}]`},
		{"discovered and moved away", `"schemas":["public"]`, "orders>old.orders", `"schemas":["public"],"except":["x"]`},
		{"renamed schema", `"schemas":["sales"]`, "sales.orders>shop.orders", `"schemas":["shop"]`},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.kind.Rename("", "customers2")
				n := r.start()
				before := n.follows(c.before)
				for rename := range strings.FieldsSeq(c.renames) {
					from, to, _ := strings.Cut(rename, ">")
					r.kind.Rename(from, to)
				}
				n.follows(c.after)
				after := n.becomes(source.Following, time.Minute)
				r.wantOneCopy(after)
				if warns(after, "is gone") {
					r.Fatal(after.Warnings)
				}
				for _, table := range before.Tables {
					if _, exists := r.bus.Topic(table.Topic); !exists || r.table(table.Topic).Request != 0 {
						r.Errorf("topic %s has been deleted or copied again", table.Topic)
					}
				}
			})
		})
	}
}

func TestRenamedTableHasAWarningWithTheEdit(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start()
		const spec, edit = `{"table":"orders","exclude":["a"]}`, `{"table":"public.sold","as":"orders","exclude":["a"]}`
		n.follow(spec)
		r.kind.Rename("orders", "sold")
		accepted, err := n.Validate(r.Context(), n.spec(spec))
		r.must(err)
		if !strings.Contains(fmt.Sprint(accepted.Warnings), edit) {
			r.Fatal(accepted.Warnings)
		}
		r.wantWarning(n.follows(`"tables":[`+spec+`,"customers"]`), edit)
		s := n.follows(`"tables":[` + edit + `,"customers"]`)
		r.wantOneCopy(s)
		if warns(s, "renamed") || s.Tables[0].Name != "public.sold" {
			r.Fatalf("%+v", s)
		}
	})
}
