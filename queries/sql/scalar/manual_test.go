package scalar

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
)

var _ = flag.Bool("update", false, "write docs/sql/functions.md")

const manualHead = `# Functions and operators of SQL

Functions return the same results and error codes as in Postgres 15. A null argument gives null, unless the description says
otherwise. There are also ´CASE´, ´coalesce´, ´nullif´, ´greatest´, ´least´, ´IN´, ´ANY´, ´ALL´, ´IS DISTINCT FROM´ and casts.

- ´random()´ and other volatile functions are refused, because a query must give the same rows when it reads its input again.
- Letters and their cases are those of Unicode, and texts sort by their bytes, as in the locale C.UTF-8.
- A ´numeric´ has at most 308 digits before the point and 400 after it, and the result of a function at most 16 MiB.
- The last digit of a float from trigonometry, ´cbrt´, a logarithm, a power or ´date_part´ may differ from that of Postgres.
- A column of type ´bigint´ is accepted for an ´integer´, and arrays of different numbers can be compared, because schemas
  have one type for all integers.
- A wrong constant, such as an invalid pattern or unit, is an error even if no row needs it.

´go test ./queries/sql/scalar -run TestManual -update´ writes this page from the table of functions.
`

func TestManual(t *testing.T) {
	page := strings.ReplaceAll(manualHead, "´", "`")
	for _, s := range documented() {
		var rows [][2]string
		for _, f := range s.functions {
			switch {
			case f.internal:
			case f.doc != "":
				rows = append(rows, [2]string{manualForms(t, f), f.doc})
			default:
				rows[len(rows)-1][0] += "<br>" + manualForms(t, f)
			}
		}
		page += "\n## " + s.title + "\n\n| call | description |\n|---|---|\n"
		for _, row := range rows {
			page += fmt.Sprintf("| %s | %s |\n", strings.ReplaceAll(row[0], "|", `\|`), strings.ReplaceAll(row[1], "|", `\|`))
		}
	}
	testenv.Golden(t, "../../../docs/sql/functions.md", page)
}

// manualForms lists the calls of an entry, and checks that its types exist.
func manualForms(t *testing.T, f function) string {
	for _, s := range f.signatures() {
		for _, p := range append(s.params, s.result) {
			if !slices.Contains([]string{"", "any", "anynonarray", "anyelement", "anyarray"}, p.pseudo) {
				t.Errorf("%s has the type %s", f.name, p)
			}
		}
	}
	var types, forms []string
	for word := range strings.FieldsSeq(f.each) {
		types = append(types, parameterOf(word).String())
	}
	f.each = ""
	for name := range strings.FieldsSeq(f.name) {
		for _, s := range f.signatures() {
			forms = append(forms, "`"+s.text(name)+"`")
		}
	}
	text := strings.Join(forms, ", ") + " → " + parameterOf(f.gives).String()
	if types != nil {
		text += " (T: " + strings.Join(types, ", ") + ")"
	}
	return text
}
