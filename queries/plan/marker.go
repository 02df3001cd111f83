package plan

import (
	"fmt"

	"leat/internal/howto"
	"leat/operators"
	"leat/queries/plan/advice"
	"leat/queries/plan/relation"
	"leat/queries/plan/rowformat"
)

// MarkerWarning returns a warning if the rows have a column with the name of the member that marks withdrawals, and
// otherwise "". Only whole rows can have one, because that name is refused for the members that a spec defines.
func (p *Plan) MarkerWarning() string {
	if p.last().rows.Changes != relation.Retract || rowformat.Column(p.Row, operators.WithdrawnMember) == nil {
		return ""
	}
	return fmt.Sprintf(`the rows have a column %q, and a member of that name also marks deleted rows, so a reader of the `+
		`results may take a row for deleted; rename the column with %s, and run %s`,
		operators.WithdrawnMember, advice.Select(rowformat.ColumnNames(p.Row), nil), howto.RebuildQuery.For(p.Name))
}
