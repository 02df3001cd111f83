package plan

import (
	"context"
	"iter"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqltype"
)

// fix is a change of the rules that can change what state holds.
type fix struct {
	affects func(*Query) bool
	// conflict is set if the present rules would give wrong rows over the old state, and says why.
	conflict string
}

// The revisions after 0.
const (
	sameRules = iota + 1 // all queries run with the same rules
	// SafeDefaults keeps the microseconds of a schema in keys, and needs consent to leave out late rows.
	SafeDefaults
)

// revisions lists the fixes by the revision that has brought them. Package change brings the affected queries up to
// date.
var revisions = [...][]fix{
	sameRules: {{affects: func(*Query) bool { return true }}},
	SafeDefaults: {
		{affects: masksUnnestedArrays},
		{affects: inheritsZone, conflict: `its windows were days in UTC, which it keeps if it names that time zone`},
		{affects: declaresKeyWithMicroseconds, conflict: CutTimes}, // see also SchemaFixes
		{affects: emitsChangesByDefault},
		{affects: storesOrderOfTimeTexts},
		{affects: comparesCollatedTexts},
	},
}

// Revision numbers the rules by which queries compute their state. Each version of a query stores it.
const Revision = len(revisions) - 1

// fixesOf iterates over the fixes after a revision that affect q. A nil q stands for any query.
func fixesOf(q *Query, since int) iter.Seq[fix] {
	return func(yield func(fix) bool) {
		for _, fixes := range revisions[min(since, Revision)+1:] {
			for _, f := range fixes {
				if (q == nil || f.affects(q)) && !yield(f) {
					return
				}
			}
		}
	}
}

// IsAffected reports whether a revision after the given one affects q. A nil q stands for any query.
func IsAffected(q *Query, since int) bool {
	for range fixesOf(q, since) {
		return true
	}
	return false
}

// Conflict says why q cannot continue the state that it has computed at a revision, or returns "".
func Conflict(q *Query, since int) string {
	for f := range fixesOf(q, since) {
		if f.conflict != "" {
			return f.conflict
		}
	}
	return ""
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

// CutTimes is the conflict of state whose keys lack microseconds.
const CutTimes = "it has cut the times in its keys to milliseconds"

// declaresKeyWithMicroseconds reports whether a statement identifies the rows of a table by a time of a schema.
func declaresKeyWithMicroseconds(q *Query) bool {
	return q.Statement != nil && slices.ContainsFunc(q.Statement.Tables.Found(), hasMicrosecondsInKey)
}

// SchemaFixes says which of the fixes of revision 2 that depend on schemas affect a query.
type SchemaFixes struct {
	FineKeys bool // it groups, joins or identifies rows by a time with microseconds
	Messages bool // it compares whole Protobuf messages
}

// SchemaFixes returns those for q. known is false if the schemas cannot be read.
func (n Names) SchemaFixes(ctx context.Context, q *Query) (f SchemaFixes, known bool) {
	b := n.bindSources(ctx, q)
	if len(b.Problems()) > 0 {
		return f, false
	}
	f.Messages = comparedMessages(b) != nil
	if s := b.Query.Statement; s != nil {
		isFine := func(t *codecs.Type) bool { return t.IsFineTime() && t.WellKnown != codecs.ProtoDuration }
		f.FineKeys = s.GroupedValues(b.SchemaType, isFine) != nil || s.JoinsBy(b.SchemaType, isFine)
	} else {
		f.FineKeys = slices.ContainsFunc(b.Query.Tree(), hasFineKeys)
	}
	return f, true
}

// hasFineKeys reports whether a node of a spec, or one below it in its stage, has a key with microseconds.
func hasFineKeys(n *relation.Node) bool {
	isFine := func(e relation.Expr) bool { return e.Tree.HasMicroseconds() }
	areFine := func(on [2]relation.Output) bool { return isFine(on[0].Expr) && isFine(on[1].Expr) }
	inStage := func(in *relation.Node) bool { return !isOp[relation.Stage](in) && hasFineKeys(in) }
	join, _ := n.Op.(relation.Join)
	return hasFineTableKey(n) || slices.ContainsFunc(join.On, areFine) || slices.ContainsFunc(keysOf(n), isFine) ||
		slices.ContainsFunc(n.Inputs, inStage)
}

// hasFineTableKey reports whether n makes a table whose key has a fraction.
func hasFineTableKey(n *relation.Node) bool {
	return (isOp[relation.Scan](n) || isOp[relation.Latest](n)) &&
		slices.ContainsFunc(n.Key, func(c relation.Column) bool { return hasFraction(n, c) })
}

// hasMicroseconds reports whether a column of a table, which may be nil, can have the microseconds of a schema.
func hasMicroseconds(d *sqltable.Definition, t sqltype.Type) bool {
	return d != nil && d.HasSchema && d.Options["envelope"] == nil && t.IsTime() && !t.Is(sqltype.Date)
}

// HasMicrosecondsInKey reports whether the source is a table whose key revision 1 cuts to milliseconds.
func (s *Source) HasMicrosecondsInKey() bool {
	return s.hasFineKey || s.SQLTable != nil && hasMicrosecondsInKey(s.SQLTable)
}

func hasMicrosecondsInKey(d *sqltable.Definition) bool {
	return slices.ContainsFunc(d.Columns, func(c sqltable.Column) bool {
		return hasMicroseconds(d, c.Type) && slices.Contains(d.Key, c.Name)
	})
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
