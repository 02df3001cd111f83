package spec

import (
	"cmp"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/relation"
)

// Over is the field "over", or an element of its list.
type Over struct {
	Per    []Field
	By     []Ranked
	Values []Select // calls of window functions and aggregates
	Filter *Filter  // of the rows with these values; nil = every row
	// Frame has no Values. Distances has the numbers that were written for its bounds, which are negative before the
	// current row. In a range they may be floats.
	Frame     relation.Frame
	Distances [2]codecs.Value

	At, FrameAt *Node // the latter is nil for the default frame
}

// maxOvers is the maximum number of elements of "over".
const maxOvers = 16

// Overs reads the field "over" of a stage.
func (p *Reader) Overs(q *Query, n *Node) (list []Over) {
	const form = `"over" must be an object like {"per": "customer", "by": "created", "values": {"total": "sum(amount)"}}`
	for _, m := range p.oneOrMore(n, maxOvers) {
		if !p.Object(m, form, "per", "by", "values", "rows", "range", "groups", "exclude", "filter") {
			continue
		}
		o := Over{At: m, Filter: p.Filter(m.Member("filter"))}
		for _, e := range p.oneOrMore(m.Member("per"), MaxGroupBy) {
			if f, ok := p.FieldOrExpr(e); ok {
				o.Per = append(o.Per, f)
			}
		}
		for _, e := range p.oneOrMore(m.Member("by"), MaxGroupBy) {
			unsigned, descending := *e, false
			unsigned.Value.Str, descending = strings.CutPrefix(e.Value.Str, "-")
			if f, ok := p.FieldOrExpr(&unsigned); ok && !p.refuseDesc(e) {
				o.By = append(o.By, Ranked{f, descending})
			}
		}
		if values := m.Member("values"); values == nil {
			p.Invalid(m, `%s: "values" has the fields to add to each row`, form)
		} else {
			o.Values = p.AddedValues(q, values, `{"total": "sum(amount)"}`)
		}
		p.frame(&o)
		list = append(list, o)
	}
	return list
}

// oneOrMore returns the elements of a list, or a single value as a list. n may be nil.
func (p *Reader) oneOrMore(n *Node, most int) []*Node {
	switch {
	case n == nil:
		return nil
	case n.Kind != codecs.Array:
		return []*Node{n}
	case len(n.Children) == 0 || len(n.Children) > most:
		p.Invalid(n, "a list in %s must have 1 to %d elements", describe(n), most)
		return nil
	}
	return n.Children
}

// frame reads "rows", "range" or "groups", and "exclude".
func (p *Reader) frame(o *Over) {
	o.Frame.End.Kind = relation.CurrentRow
	if n := o.At.Member("exclude"); n != nil {
		names := []string{"row", "group", "ties"}
		if o.Frame.Exclude = relation.Exclusion(1 + slices.Index(names, n.Value.Str)); o.Frame.Exclude == 0 {
			p.Invalid(n, `"exclude" must be %s`, QuotedList(names))
		}
	}
	for unit, name := range []string{"range", "rows", "groups"} {
		if n := o.At.Member(name); n != nil && o.FrameAt != nil {
			p.Invalid(n, `%q and %q cannot be used together: for several frames, "over" can be a list`, o.FrameAt.Name, name)
		} else if n != nil {
			o.Frame.Unit, o.FrameAt = relation.FrameUnit(unit), n
		}
	}
	switch {
	case o.FrameAt == nil || o.readDistances():
	case o.Frame.Unit == relation.FrameRange:
		p.Invalid(o.FrameAt, `"range" is how far the frame reaches back, like 10 or "1h", or the distances of its start `+
			`and its end, like ["-1h", "1h"]; null means no limit`)
	default:
		p.Invalid(o.FrameAt, `%q is a number like 7 for the last seven, or the distances of the first and the last one, `+
			`like [-3, 3]; null means no limit`, o.FrameAt.Name)
	}
}

// readDistances sets the bounds of the frame, and reports whether they are valid.
func (o *Over) readDistances() bool {
	n, d, isRange := o.FrameAt, &o.Distances, o.Frame.Unit == relation.FrameRange
	switch length := distanceOf(n, isRange); {
	case n.Kind == codecs.Array && len(n.Children) == 2:
		d[0], d[1] = distanceOf(n.Children[0], isRange), distanceOf(n.Children[1], isRange)
	case length.Kind == codecs.Float:
		d[0], d[1] = codecs.FloatValue(-length.AsFloat()), codecs.IntValue(0)
	case length.Kind == codecs.Int && isRange:
		d[0], d[1] = codecs.IntValue(-length.Int()), codecs.IntValue(0)
	case length.Kind == codecs.Int:
		d[0], d[1] = codecs.IntValue(1-length.Int()), codecs.IntValue(0)
	}
	o.Frame.Start, o.Frame.End = boundAt(d[0], relation.UnboundedPreceding), boundAt(d[1], relation.UnboundedFollowing)
	return d[0].Kind != codecs.Missing && d[1].Kind != codecs.Missing &&
		(d[0].IsNull() || d[1].IsNull() || codecs.Compare(d[0], d[1]) <= 0)
}

// HasDuration reports whether the frame is written with a duration, so that the order is a time.
func (o *Over) HasDuration() bool {
	isText := func(n *Node) bool { return n.Kind == codecs.String }
	return isText(o.FrameAt) || slices.ContainsFunc(o.FrameAt.Children, isText)
}

// distanceOf returns the number or the null at a node, and Missing for anything else. Durations are in ms.
func distanceOf(n *Node, isRange bool) (v codecs.Value) {
	const most = 1 << 53
	switch {
	case n.Kind == codecs.Null:
		return codecs.NullValue()
	case n.Kind == codecs.Int || n.Kind == codecs.Float && isRange:
		if x := n.Value.AsFloat(); x >= -most && x <= most {
			return n.Value
		}
	case n.Kind == codecs.String && isRange:
		text, negative := strings.CutPrefix(n.Value.Str, "-")
		if ms, err := ParseDuration(text); err == nil && negative {
			return codecs.IntValue(-ms)
		} else if err == nil {
			return codecs.IntValue(ms)
		}
	}
	return v
}

func boundAt(distance codecs.Value, unbounded relation.BoundKind) relation.FrameBound {
	if distance.IsNull() {
		return relation.FrameBound{Kind: unbounded}
	}
	switch x := distance.AsFloat(); {
	case x < 0:
		return relation.FrameBound{Kind: relation.Preceding, Offset: int64(-x)}
	case x > 0:
		return relation.FrameBound{Kind: relation.Following, Offset: int64(x)}
	}
	return relation.FrameBound{Kind: relation.CurrentRow}
}

// RefuseEndless reports that an "over" of a stream keeps state for each of its partitions for ever.
func (o *Over) RefuseEndless(r *Reporter) {
	r.Add(o.At.Member("per"), fault.Unprocessable, codeUnboundedState, `"per" keeps state for every key, which would `+
		`grow without bound: use only aggregates in a frame like "range": "1h", or %s`, addLimit)
}

// splitAtOver is called when the sources of a stage have been read. If the stage has "over", the steps before that
// become an implicit stage, because a relation.Over reads the rows of a stage.
func (p *parser) splitAtOver() {
	root, over := p.at.root, p.at.root.Member("over")
	if over == nil || len(p.spec.Sources) == 0 {
		return
	}
	name, members, waits := cmp.Or(p.spec.Sources[0].Topic, "rows"), []string{"source", "join", "having"}, p.at.join != nil
	for _, step := range p.env.Steps {
		if step.Name != over.Name {
			members, waits = append(members, step.Name), waits || step.Waits && root.Member(step.Name) != nil
		}
	}
	if p.at.grouped() { // otherwise "window" and "ttl" belong to "top"
		name, members = "groups", append(members, groupMembers...)
	}
	if waits || p.at.grouped() {
		members = append(members, "allowed_lateness")
	}
	if reader := p.moveToStage(name, members, over, p.at.grouped()); reader.From[0].Changes {
		reader.Table = &Table{At: over}
	}
}
