package advice

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/operators"
	"leat/queries/expr"
)

// maxAdvisedMembers limits the members that a warning lists for "select".
const maxAdvisedMembers = 40

// Select returns advice for a "select" that keeps the members of whole rows, and has some more. names is nil if the
// members are not known. One that has the name of the marker is renamed.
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
		return text + `, …}, where … lists all other members that the rows should keep`
	}
	return text + "}"
}
