package spec

import "leat/codecs"

// maxWithinMs limits "within", so that its sum with an event time never overflows.
const maxWithinMs = 10_000 * 365 * msPerDay

// Distinct reads {"by", "within"}, nil if n is.
func (p *Reader) Distinct(n *Node) *Distinct {
	const form = `"distinct" must be an object like {"by": ["id"], "within": "1h"}`
	if n == nil || !p.Object(n, form, "by", "within") {
		return nil
	}
	if n.Member("by") == nil || n.Member("within") == nil {
		p.Invalid(n, `%s: "by" lists the fields that identify a row, and "within" is how long duplicates are dropped`,
			form)
	}
	d := &Distinct{}
	d.By, d.WithinMs = p.ByWithin(n)
	return d
}

// ByWithin reads the members "by" and "within" of a step that compares a row with earlier ones of the same key.
func (p *Reader) ByWithin(n *Node) (by []Field, withinMs int64) {
	within := n.Member("within")
	const bounds = `"within" must be from 1ms to 10,000 years`
	if withinMs = p.positive(within, bounds); withinMs > maxWithinMs {
		p.Invalid(within, bounds)
	}
	var list []*Node
	switch m := n.Member("by"); {
	case m == nil:
	case m.Kind == codecs.String:
		list = []*Node{m}
	case m.Kind != codecs.Array || len(m.Children) == 0 || len(m.Children) > MaxGroupBy:
		p.Invalid(m, `"by" of %q must be a list of 1 to %d fields, like ["id"]`, n.Name, MaxGroupBy)
	default:
		list = m.Children
	}
	for _, m := range list {
		if f, ok := p.FieldOrExpr(m); ok {
			by = append(by, f)
		}
	}
	return by, withinMs
}
