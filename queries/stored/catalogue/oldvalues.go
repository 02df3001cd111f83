package catalogue

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"leat/dataflow"
	"leat/queries/expr"
	"leat/queries/plan"
	"leat/queries/relation"
)

// OldValuesConflict says why today's rules would give wrong rows over the state of q, which needs an upgrade and has
// the plan p. It returns "" if they can continue that state. renewed has the present types of its inputs, or is p if
// the spec is not valid with them.
func (c *Catalogue) OldValuesConflict(ctx context.Context, q *Query, p, renewed *plan.Plan) string {
	old := q.decodeStamp()
	if conflict := plan.Conflict(q.Parsed, old.revision); conflict != "" {
		return conflict
	}
	if q.schemaFixes().FineKeys {
		return plan.CutTimes
	}
	for i, source := range q.Parsed.Topics() {
		switch {
		case q.HasRawValues(source) && p.Sources[i].ReadsConvertedValues(ctx, c.topics):
			return fmt.Sprintf("release 0.3 has stored the columns of %q as Debezium sent them", source.Topic)
		case q.HasRoundedKey(&p.Sources[i]):
			return fmt.Sprintf("release 0.5 has rounded the numbers in the keys of %q", source.Topic)
		case q.StatefulNodes == nil && old.keyColumn && p.LacksRecordKeyColumn(i):
			return fmt.Sprintf("release 0.3 has stored the rows of %q with other columns", source.Topic)
		}
	}
	if old.noTimeUnits && renewed.SQLPins().HasTimeUnits() {
		return "release 0.5 has taken all integer times for milliseconds"
	}
	if old.noUserTypes && (renewed == p || renewed.DependsOnUserTypes()) {
		return "it has compared enums and citext as text, or its statement is no longer valid"
	}
	differs := func(n *relation.Node) bool { return hadOtherState(p, n) }
	if old.falseKeys && (p.RanksJoinRows() || p.HasNode(differs)) {
		return "release 0.4 has stored its rows in another form, or under other keys"
	}
	for _, e := range p.KeyExpressions() {
		if q.hadOtherValues(p, e) {
			return fmt.Sprintf("an earlier release has computed other values for %s", e)
		}
	}
	return ""
}

// These match the time patterns that release 0.3 applied in another way: with optional sections, and in parse_time also
// with a weekday, with a two-digit year or without a year.
var (
	changedFormat = regexp.MustCompile(`\[`)
	changedParse  = regexp.MustCompile(`[\[Eec]|(^|[^yuY])[yuY]{2}($|[^yuY])|^[^yuY]*$`)
)

// hadOtherValues reports whether the release that created q may have computed other values for e.
func (q *Query) hadOtherValues(p *plan.Plan, e *expr.Expr) bool {
	has := func(is func(plan.Source) bool) bool { return slices.ContainsFunc(p.Sources, is) }
	if q.SQL != nil { // the numbers in jsonb were floats
		return e.Kinds()&expr.KindOther != 0 && has(func(s plan.Source) bool { return q.HasRoundedCells(&s) })
	}
	old := q.decodeStamp()
	switch {
	case old.rawValues && (e.Calls("initcap", nil) ||
		e.Calls("format_time", changedFormat.MatchString) || e.Calls("parse_time", changedParse.MatchString) ||
		strings.Contains(e.String(), "produce_time") && has(q.HadOtherProduceTime)):
		return true
	case old.falseKeys && (e.DividesDecimals() || e.ComputesWithTimes() ||
		p.Unnests && p.HasStages() && e.ConvertsChanges()):
		return true
	}
	return old.undecoded && e.RestoresBytes(p.Unnests)
}

// HadOtherProduceTime reports whether the bare name produce_time has changed its meaning in a source. It was null up to
// release 0.2, and never null in release 0.3.
func (q *Query) HadOtherProduceTime(s plan.Source) bool {
	old := q.decodeStamp()
	return old.rawValues && slices.ContainsFunc(s.Meta, func(m dataflow.MetaColumn) bool {
		return m.Bare && (m.Of == dataflow.GivenTime || m.Of == dataflow.ProduceTime && old.nullProduceTime)
	})
}

// hadOtherState reports whether release 0.4 may have stored the rows of a node in another form, or under other keys.
func hadOtherState(p *plan.Plan, n *relation.Node) bool {
	bare := strings.NewReplacer("(", "", ")", "", " ", "", "left.", "").Replace
	switch op := n.Op.(type) {
	case relation.Project: // it took a field for a part of the key if it was spelled like that part
		return slices.ContainsFunc(n.Inputs[0].Key, func(part relation.Column) bool {
			isSpelled := func(o relation.Output) bool {
				return o.Expr.Tree != nil && bare(o.Expr.Tree.String()) == bare(part.Name)
			}
			yields := func(o relation.Output) bool { return o.Expr.Yields(part) }
			return slices.ContainsFunc(op.Outputs, isSpelled) && !slices.ContainsFunc(op.Outputs, yields)
		})
	case relation.Join: // it assumed that the keys of other queries are never null
		return p.Reads() != nil && len(n.Key) > 0 && n.Key[len(n.Key)-1].IsPresent()
	case relation.TemporalFilter: // it copied the rows of a table
		scan, _ := relation.Find[relation.Scan](n)
		return scan.Table && !n.Facts().Combines
	case relation.Aggregate: // it grouped by the whole value of "lag" if a path led into that
		return slices.ContainsFunc(op.Keys, func(k relation.Output) bool {
			_, isColumn := k.Expr.Column()
			return k.Plain && !isColumn && relation.Has[relation.Lag](n)
		})
	}
	return false
}
