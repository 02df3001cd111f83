package plan

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqltype"
)

// revisions lists the fixes that can change what state holds, by the revision that has brought them. Each fix reports
// whether it affects a query. The first entry is revision 1. Package change brings the affected queries up to date.
var revisions = [...][]func(*Query) bool{
	{func(*Query) bool { return true }}, // all queries run with the same rules
	{
		masksUnnestedArrays,
		inheritsZone,
		hasKeysWithMicroseconds,
		emitsChangesByDefault,
		storesOrderOfTimeTexts,
		comparesCollatedTexts,
	},
}

// Revision numbers the rules by which queries compute their state. Each version of a query stores it.
const Revision = len(revisions)

// IsAffected reports whether a revision after the given one affects q. A nil q stands for any query.
func IsAffected(q *Query, since int) bool {
	affects := func(is func(*Query) bool) bool { return q == nil || is(q) }
	return slices.ContainsFunc(revisions[min(since, Revision):], func(fixes []func(*Query) bool) bool {
		return slices.ContainsFunc(fixes, affects)
	})
}

// masksUnnestedArrays reports whether q may edit an unnested element beside a wildcard. That edits its array too, which
// takes further columns.
func masksUnnestedArrays(q *Query) bool {
	edits := func(s *spec.Query) bool { return s.Wildcard != nil && len(s.Select)+len(s.Wildcard.Drop) > 0 }
	unnests := func(s *spec.Query) bool {
		inSource := func(from spec.Source) bool { return from.At.Member("unnest") != nil }
		return s.At.Member("unnest") != nil || slices.ContainsFunc(s.Sources, inSource)
	}
	return slices.ContainsFunc(q.AllStages(), edits) && slices.ContainsFunc(q.AllStages(), unnests)
}

// hasKeysWithMicroseconds reports whether a statement identifies or groups rows by a time of a schema, which it has cut
// to milliseconds.
func hasKeysWithMicroseconds(q *Query) bool {
	if q.Statement == nil {
		return false
	}
	isFine := func(d *sqltable.Definition, t sqltype.Type) bool {
		return d != nil && d.HasSchema && d.Options["envelope"] == nil && t.IsTime() && !t.Is(sqltype.Date)
	}
	hasFineKey := func(d *sqltable.Definition) bool {
		return slices.ContainsFunc(d.Columns, func(c sqltable.Column) bool {
			return isFine(d, c.Type) && slices.Contains(d.Key, c.Name)
		})
	}
	tables := q.Statement.Tables
	fineType := func(t *sql.Table, c *sql.Column) *codecs.Type {
		if !isFine(tables.Definition(t), c.Type) {
			return nil
		}
		return c.Type.Codec()
	}
	return slices.ContainsFunc(tables.Found(), hasFineKey) ||
		q.Statement.GroupedValues(fineType, func(*codecs.Type) bool { return true }) != nil
}

// emitsChangesByDefault reports whether q has running groups that it has never emitted.
func emitsChangesByDefault(q *Query) bool {
	return q.NeedsMeanings && q.HasEndlessGroups() && q.At.Member("emit") == nil
}

// storesOrderOfTimeTexts reports whether the state of q depends on the order of strings that may be times: those of a
// table, whose rows are withdrawn as they were ranked, or the event times of a stream that no window closes.
func storesOrderOfTimeTexts(q *Query) bool {
	isEventTime := func(e *expr.Expr) bool {
		return slices.ContainsFunc(q.Topics(), func(s *spec.Source) bool {
			return s.EventTime != nil && s.EventTime.Text == e.String()
		})
	}
	isPlainTable := func(s *spec.Source) bool { return s.Described == nil && s.Envelope == "" && s.SQLName == "" }
	var affects func(n *relation.Node) bool
	affects = func(n *relation.Node) (is bool) {
		retracts := len(n.Inputs) > 0 && n.Inputs[0].IsTable()
		switch op := n.Op.(type) {
		case relation.Filter:
			is = retracts && op.Condition.Tree.ComparesTimeTexts()
		case relation.Join:
			is = retracts && op.Condition.Tree.ComparesTimeTexts()
		case relation.TopN:
			is = !op.PerWindow && slices.ContainsFunc(op.By, func(o relation.Ordering) bool { return o.ByTime })
		case relation.Over:
			is = retracts && slices.ContainsFunc(op.Order, func(k relation.SortKey) bool { return k.ByTime })
		case relation.Aggregate:
			is = slices.ContainsFunc(op.Calls, func(c relation.Call) bool {
				f := &c.Function
				return f.ByTime && (retracts || op.Window.Running && isEventTime(f.Ordered())) ||
					retracts && f.Filter.ComparesTimeTexts()
			})
		}
		inStage := func(in *relation.Node) bool { return !isOp[relation.Stage](in) && affects(in) }
		return is || slices.ContainsFunc(n.Inputs, inStage)
	}
	return slices.ContainsFunc(q.Topics(), isPlainTable) && slices.ContainsFunc(q.Tree(), affects)
}

// comparesCollatedTexts reports whether a spec names a column of a source's table that is a char(n), or may be a
// citext. SQL has no name for the latter.
func comparesCollatedTexts(q *Query) bool {
	isNamed := func(f codecs.TypeField) bool {
		t, found := f.Type, false
		q.At.Texts(func(text string) { found = found || strings.Contains(text, f.Name) })
		mayBeCitext := t.Kinds.Has(codecs.String) && t.Logical == codecs.NoLogical && t.Declared == "" && t.Enum == nil
		return found && (mayBeCitext || t.Width > 0)
	}
	return q.SQL == nil && slices.ContainsFunc(q.SourceTables, func(t spec.SourceTable) bool {
		return slices.ContainsFunc(t.Row.Fields, isNamed)
	})
}
