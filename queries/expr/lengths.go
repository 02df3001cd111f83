package expr

// ReadsOnlyLength reports whether the expressions, which may be nil, call len() for a column and do not use its
// contents otherwise.
func ReadsOnlyLength(column int, list ...*Expr) bool {
	lengths, others := 0, 0
	isColumn := func(e *Expr) bool { return e.op == opField && e.col == column }
	var count func(list []*Expr)
	count = func(list []*Expr) {
		for _, e := range list {
			switch {
			case e == nil:
			case isColumn(e):
				others++
			case e.op == opCall && e.call.Name == "len" && isColumn(e.args[0]):
				lengths++
			default:
				count(e.args)
			}
		}
	}
	count(list)
	return lengths > 0 && others == 0
}
