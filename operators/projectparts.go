package operators

import "leat/dataflow"

// The rows of a batch that has come through an exchange are divided among the workers. Each encodes consecutive rows in
// a projection of its own, and the output batch refers to the text of all of them.

// part is the memory of one task.
type part struct {
	projection
	in dataflow.Batch // a shallow copy, because expressions count their work in the batch
	_  [64]byte       // keeps other parts out of its cache lines
}

// Divide implements dataflow.Divider.
func (p *Project) Divide(w dataflow.Workers) (owners int) {
	p.workers = w
	return 1
}

// partsFor returns the parts among which the rows of a batch are divided, or none if that is not worth it.
func (p *Project) partsFor(b *dataflow.Batch) []*part {
	const leastRows = 4
	n := min(p.workers.Len(), len(b.Selected)/leastRows)
	if b.Source >= 0 || n < 2 {
		return nil
	}
	for len(p.parts) < n {
		p.parts = append(p.parts, &part{})
	}
	return p.parts[:n]
}

// encodeParts divides the numbers from 0 to n-1 among the parts, and calls encode for each range. It returns false if a
// part has exceeded its share of maxProjected. The batch then has to be encoded as a whole, which tells whether it is
// really too large.
func (p *Project) encodeParts(parts []*part, b *dataflow.Batch, n int, encode func(o *part, from, to int) error) bool {
	return nil == p.workers.Each(len(parts), n, func(i int) error {
		o := parts[i]
		o.begin(maxProjected / len(parts))
		o.in = *b
		err := encode(o, i*n/len(parts), (i+1)*n/len(parts))
		o.in = dataflow.Batch{}
		if err == nil {
			o.slice()
		}
		return err
	})
}

// encodeDivided is projection.encode on several workers. It returns false, and has changed nothing, if the batch has to
// be encoded as a whole.
func (p *Project) encodeDivided(o *projection, parts []*part, b *dataflow.Batch) bool {
	p.ops = append(p.ops[:0], b.UpsertOps...)
	if !p.encodeParts(parts, b, len(b.Selected), func(o *part, from, to int) error {
		o.in.Selected = b.Selected[from:to]
		if b.UpsertOps != nil {
			o.in.UpsertOps = p.ops
		}
		return o.encode(p, &o.in)
	}) {
		return false
	}
	copy(b.UpsertOps, p.ops)
	o.gather(parts)
	return true
}

// gather makes the output batch of the selected rows of the parts.
func (o *projection) gather(parts []*part) {
	for _, part := range parts {
		from := &part.out
		o.out.Values = appendSelected(o.out.Values, from.Values, from.Selected)
		o.out.Keys = appendSelected(o.out.Keys, from.Keys, from.Selected)
		o.out.Headers = appendSelected(o.out.Headers, from.Headers, from.Selected)
		o.out.Times = appendSelected(o.out.Times, from.Times, from.Selected)
		o.out.Watermarks = appendSelected(o.out.Watermarks, from.Watermarks, from.Selected)
		o.dead = append(o.dead, part.dead...)
	}
	o.selectAll()
}

// appendSelected appends the selected elements of a list, which is either empty or has an element for each row.
func appendSelected[T any](dst, list []T, selected []int32) []T {
	if len(list) == 0 || len(list) == len(selected) {
		return append(dst, list...)
	}
	for _, row := range selected {
		dst = append(dst, list[row])
	}
	return dst
}

// releaseParts drops the text of the parts that have encoded unusually long rows.
func releaseParts(parts []*part) {
	for _, o := range parts {
		o.release(2 * maxProjected / len(parts))
	}
}
