package nexmark

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
)

//go:embed statements.sql
var statements string

var columnDeclaration = regexp.MustCompile(`"?(\w+)"? (\w+)`)

// InSQL returns the query with its statement from statements.sql in place of its steps. Like the spec, it reads event
// times only if it needs them.
func (s Spec) InSQL() Spec {
	between := func(before, after string) string {
		_, text, _ := strings.Cut(statements, before)
		text, _, _ = strings.Cut(text, after)
		return text
	}
	name, times := "sql_"+s.Name, ""
	if bytes.Contains(s.JSON, []byte(`"window"`)) || bytes.Contains(s.JSON, []byte(`"ttl"`)) {
		times = `, "event_time": "dateTime", "max_out_of_orderness": "4s"`
	}
	var tables []string
	for kind := range Bid + 1 {
		if s.Reads(kind) {
			columns := columnDeclaration.ReplaceAllString(between("CREATE TABLE "+kind.Topic()+" (", ")"), `"$1": "$2"`)
			tables = append(tables, fmt.Sprintf(`%q: { "topic": %[1]q, "columns": {%s}%s }`, kind.Topic(), columns, times))
		}
	}
	text, _ := json.Marshal(between(name+" AS\n", ";")) // it cannot fail for a string
	return Spec{name, fmt.Appendf(nil, `{"name": "nexmark_%s", "sql": %s, "tables": {%s}}`, name, text,
		strings.Join(tables, ", "))}
}
