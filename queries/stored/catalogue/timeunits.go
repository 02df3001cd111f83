package catalogue

import (
	"context"
	"slices"
	"time"

	"leat/internal/fault"
	"leat/queries/plan"
	"leat/queries/spec"
)

// The descriptions that release 0.5 has stored in Version.Reads lack the units of integer times. They stay as they are,
// because the plan of their reader depends on them. The functions in this file look the units up.

// AsWriter returns the description of a version for its readers. p is its plan.
func (c *Catalogue) AsWriter(ctx context.Context, v *Query, p *plan.Plan) (spec.Writer, error) {
	w := p.AsWriter()
	complete, err := c.withUnits(ctx, v)
	if err != nil || complete == v {
		return w, err
	}
	if p, err = c.Compile(ctx, complete); err != nil {
		return w, err
	}
	now := p.AsWriter()
	w.TimeUnits, w.CountedTime = now.TimeUnits, now.CountedTime
	return w, nil
}

// PlannerWarning says that a version has an outdated plan, and what to do. It is "" for other versions. It is cheap
// enough for every read of a view.
func (c *Catalogue) PlannerWarning(v *Query) string {
	if text := v.Parsed.PlannerWarning(); text != "" || v.SQL == nil || !v.mayLackUnits() {
		return text
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // for a schema that this node does not have yet
	defer cancel()
	complete, err := c.withUnits(ctx, v)
	if err != nil {
		return ""
	}
	return complete.Parsed.PlannerWarning()
}

func (q *Query) mayLackUnits() bool {
	return len(q.Reads) > 0 && (q.SQL == nil || q.SQL.IgnoresUnits())
}

// withUnits returns a copy of a version that knows the units of the queries that it reads. It returns v itself if v
// lacks none. An error is temporary.
func (c *Catalogue) withUnits(ctx context.Context, v *Query) (*Query, error) {
	if !v.mayLackUnits() {
		return v, nil
	}
	if known := v.withUnits.Load(); known != nil {
		return known, nil
	}
	next, lacked := v.Version, false
	next.Reads = slices.Clone(v.Reads)
	for i := range next.Reads {
		read := &next.Reads[i]
		now, err := c.describeAgain(ctx, read)
		if err != nil && (fault.Retryable(err) || ctx.Err() != nil) {
			return nil, err
		}
		if err == nil && len(now.TimeUnits) > len(read.TimeUnits) {
			read.TimeUnits, read.CountedTime = now.TimeUnits, now.CountedTime
			next.SQL, lacked = next.SQL.WithWriter(read), true
		}
	}
	complete := v
	if lacked {
		if other := v.WithVersion(next, v.Role); other.Unreadable == nil {
			complete = other
		}
	}
	v.withUnits.Store(complete)
	return complete, nil
}

// describeAgain returns the description that a writer has today, or the stored one if the writer has been replaced.
func (c *Catalogue) describeAgain(ctx context.Context, stored *spec.Writer) (spec.Writer, error) {
	q, err := c.Readable(stored.Name)
	if err != nil || q.ID != stored.ID {
		return *stored, err
	}
	p, err := c.Compile(ctx, q)
	if err != nil {
		return *stored, err
	}
	return c.AsWriter(ctx, q, p)
}
