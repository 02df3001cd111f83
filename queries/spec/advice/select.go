package advice

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/operators"
	"leat/queries/expr"
)

// maxAdvisedMembers limits the number of fields that Select lists.
const maxAdvisedMembers = 40

// Select returns the text of a "select" that keeps the fields in names, and adds the entries in more. names is nil if
// the fields are unknown. A field that has the name of the withdrawal marker is renamed.
func Select(names, more []string) string {
	other := "is_" + operators.WithdrawnMember
	for slices.Contains(names, other) {
		other += "_"
	}
	var members []string
	for i, name := range names {
		as := name
		if name == operators.WithdrawnMember {
			as = other
		} else if i >= maxAdvisedMembers {
			continue
		}
		value := expr.FieldText(codecs.MemberPath(name))
		members = append(members,
			fmt.Sprintf("%s: %s", codecs.AppendJSONString(nil, as), codecs.AppendJSONString(nil, value)))
	}
	text := `"select": {` + strings.Join(append(members, more...), ", ")
	if names == nil || len(members) < len(names) {
		return text + `, …}, where … lists all other fields that the rows should keep`
	}
	return text + "}"
}
