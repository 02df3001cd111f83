package plan

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/howto"
	"leat/operators"
	"leat/queries/expr"
	"leat/queries/plan/relation"
	"leat/queries/plan/rowformat"
)

// maxAdvisedMembers limits the members that a warning lists for "select".
const maxAdvisedMembers = 40

// MarkerWarning returns a warning if the rows have a column with the name of the member that marks withdrawals, and
// otherwise "". Only whole rows can have one, because that name is refused for the members that a spec defines.
func (p *Plan) MarkerWarning() string {
	if p.last().rows.Changes != relation.Retract || rowformat.Column(p.Row, operators.WithdrawnMember) == nil {
		return ""
	}
	return fmt.Sprintf(`the rows have a column %q, and a member of that name also marks deleted rows, so a reader of the `+
		`results may take a row for deleted; rename the column with %s, and run %s`,
		operators.WithdrawnMember, selectText(rowformat.ColumnNames(p.Row), nil), howto.RebuildQuery.For(p.Name))
}

// selectText returns advice for a "select" that keeps the members of whole rows, and has some more. names is nil if the
// members are not known. One that has the name of the marker is renamed.
func selectText(names, more []string) string {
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
