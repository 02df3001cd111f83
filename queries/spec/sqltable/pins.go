package sqltable

import (
	"maps"
	"slices"

	"leat/queries/spec"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltext"
	"leat/queries/sql/sqltype"
)

// Pins has all that the plan of a statement depends on besides its spec. The catalogue stores it with a query. It is
// immutable.
type Pins struct {
	// Planner is storedPlanner in new pins. Lower numbers are decoded by the catalogue, and do not affect the plan here.
	Planner int `json:"planner"`
	Planning
	Tables map[string]*Definition `json:"tables,omitempty"` // by Request.Name

	hasGivenUnits bool // see HasTimeUnits
}

// storedPlanner is the number by which older nodes select their planner during a rolling upgrade.
const storedPlanner = 5

// Planning says how a statement is planned.
type Planning struct {
	UniqueBy []string `json:"unique_by,omitempty"` // see sql.Options

	SeparateParts bool `json:"separate_parts,omitempty"` // see sql.Options
}

// Over returns the tables of a resolver for statements that are planned in this way.
func (p Planning) Over(r Resolver) Resolver { return planned{Resolver: r, Planning: p} }

// Pins returns the tables that have been looked up.
func (c *Catalog) Pins() *Pins {
	p := &Pins{Planner: storedPlanner, Planning: c.planning, Tables: map[string]*Definition{}}
	for name, e := range c.entries {
		stored := *e.found
		stored.Writer, stored.Described, stored.Origins, stored.Clash = nil, nil, nil, ""
		stored.MessageNotice = ""
		p.hasGivenUnits = p.hasGivenUnits || e.whole.hasUnits() && !e.found.hasUnits()
		if stored.Kind == Stage {
			name = stored.Name
		}
		p.Tables[name] = &stored
	}
	return p
}

// Clone returns a copy in which the members of Tables may be replaced.
func (p *Pins) Clone() *Pins {
	next := *p
	next.Tables = maps.Clone(p.Tables)
	return &next
}

// find returns the pinned table for a request, or nil. p may be nil.
func (p *Pins) find(r Request) *Definition {
	if p == nil {
		return nil
	}
	if d := p.Tables[r.Name]; d != nil && (d.Kind == Stage) == (r.Kind == Stage) {
		return d
	}
	return nil
}

// Resolve implements Resolver. A nil p has no tables.
func (p *Pins) Resolve(r Request) (*Definition, error) {
	switch d := p.find(r); {
	case d == nil:
		return nil, Unknown(r.Name, nil)
	case p.Planner > storedPlanner:
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "the query was planned by a later release").
			WithHint("Upgrade this node.")
	default:
		return d, nil
	}
}

// planned is a result of Planning.Over.
type planned struct {
	Resolver
	Planning
}

// AsText returns the tables of a resolver with their enums and citext as plain text, and without Planning.UniqueBy.
func AsText(r Resolver) Resolver {
	return Planning{SeparateParts: PlanningOf(r).SeparateParts}.Over(ResolverFunc(func(req Request) (*Definition, error) {
		d, err := r.Resolve(req)
		if err != nil {
			return nil, err
		}
		plain := *d
		plain.UserTypes = nil
		return &plain, nil
	}))
}

// PlanningOf returns the planning of the statements that name the tables of a resolver.
func PlanningOf(r Resolver) Planning {
	if p, is := r.(*Pins); is && p != nil {
		return p.Planning
	}
	if p, is := r.(planned); is {
		return p.Planning
	}
	return Planning{}
}

// withPlanning returns a resolver with the Planning of p, or with that of present if p is nil.
func (p *Pins) withPlanning(present Resolver, f ResolverFunc) Resolver {
	if p == nil {
		return PlanningOf(present).Over(f)
	}
	return p.Over(f)
}

// ResolverFunc implements Resolver with a function.
type ResolverFunc func(Request) (*Definition, error)

// Resolve implements Resolver.
func (f ResolverFunc) Resolve(r Request) (*Definition, error) { return f(r) }

// Renewed returns the tables for a query that is computed again with the same spec. It follows the types, user types
// and time units that databases and other queries have now. Declarations, views and inferred types stay as p has them.
func (p *Pins) Renewed(present Resolver) Resolver {
	return p.withPlanning(present, func(r Request) (*Definition, error) {
		d := p.find(r)
		if d == nil {
			return present.Resolve(r)
		}
		if d.Kind != Source && d.Kind != Query && d.Kind != Stage {
			return d, nil
		}
		now, err := present.Resolve(d.again(r))
		if err != nil {
			return nil, err
		}
		return now.withInferredOf(d), nil
	})
}

// Extended returns the tables for a statement that has been edited. The query keeps the types that its state was
// computed with, and learns the columns and the tables that it did not have.
func (p *Pins) Extended(present Resolver) Resolver {
	return p.withPlanning(present, func(r Request) (*Definition, error) {
		d := p.find(r)
		switch {
		case d == nil || d.Kind == Stage:
			return p.Renewed(present).Resolve(r)
		case d.Kind == Declared || d.Kind == View:
			return d, nil
		}
		now, err := present.Resolve(d.again(r))
		if err != nil {
			return nil, err
		}
		both := d.clone()
		both.AddColumns(now)
		both.Origins = now.Origins
		for _, c := range both.Columns[len(d.Columns):] {
			both.setUserType(c.member(), now.UserTypes[c.member()])
		}
		return both, nil
	})
}

// setUserType gives a member another user type, or none if u is nil. If d has that enum already, its labels keep their
// ranks, because the state of the query may have them. It replaces d.UserTypes, which other definitions may share.
func (d *Definition) setUserType(member string, u *sqltype.UserType) {
	types := map[string]*sqltype.UserType{}
	for _, name := range slices.Sorted(maps.Keys(d.UserTypes)) {
		known := d.UserTypes[name]
		if u != nil && known.ID == u.ID {
			u = u.With(known)
		}
		if name != member {
			types[name] = known
		}
	}
	if u != nil {
		types[member] = u
	}
	if len(types) == 0 {
		types = nil
	}
	d.UserTypes = types
}

// again returns the request for the same table, even if its name has another meaning by now.
func (d *Definition) again(r Request) Request {
	r.Name, r.Kind = d.Name, d.Kind
	if d.Kind == Source {
		r.Kind = Topic
	}
	return r
}

// AddColumns adds the columns that only another definition has.
func (d *Definition) AddColumns(other *Definition) {
	for _, c := range other.Columns {
		if d.index(c.Name) < 0 && len(d.Columns) < MaxColumns {
			d.Columns = append(d.Columns, c)
		}
	}
}

// withInferredOf returns d with what an earlier definition has, wherever d depends on a sample.
func (d *Definition) withInferredOf(earlier *Definition) *Definition {
	both := d.clone()
	both.Rows = earlier.Rows
	if d.Sampled {
		both.Columns = slices.Clone(earlier.Columns)
	}
	for i, c := range both.Columns {
		if at := earlier.index(c.Name); at >= 0 && c.Inferred {
			both.Columns[i].Type = earlier.Columns[at].Type
		}
	}
	both.dropUnknownKey()
	return both
}

// WithWriter returns the pins of a reader after a query that it reads has changed. The reader gets no new columns, so
// that SELECT * keeps its meaning. p may be nil.
func (p *Pins) WithWriter(w *spec.Writer) *Pins {
	if p == nil {
		return nil
	}
	next := p.Clone()
	for name, d := range p.Tables {
		if d.Kind != Query || d.Name != w.Name {
			continue
		}
		now, kept := OfResults(Query, w).withInferredOf(d), []Column(nil)
		for _, c := range d.Columns {
			if at := now.index(c.Name); at >= 0 {
				kept = append(kept, now.Columns[at])
			}
		}
		now.Columns, now.Writer, now.UserTypes, next.Tables[name] = kept, nil, d.UserTypes, now
		now.dropUnknownKey()
	}
	return next
}

// WithUserTypes returns the pins of a reader with the user types of those members that an edit of a query has given
// other origins. The other members keep their types, whose labels the reader follows itself. p may be nil.
func (p *Pins) WithUserTypes(before, after *spec.Writer) *Pins {
	if p == nil {
		return p
	}
	next := p.Clone()
	for name, d := range p.Tables {
		if d.Kind != Query || d.Name != after.Name {
			continue
		}
		own := *d
		for _, c := range d.Columns {
			if u := after.UserTypes[c.member()]; !u.SameOrigin(before.UserTypes[c.member()]) {
				own.setUserType(c.member(), u)
			}
		}
		next.Tables[name] = &own
	}
	return next
}

// HasStages reports whether one of the tables is a member of "with". p may be nil.
func (p *Pins) HasStages() bool {
	return p != nil && slices.ContainsFunc(slices.Collect(maps.Values(p.Tables)), func(d *Definition) bool {
		return d.Kind == Stage
	})
}

// Widened returns the pins of a query that keeps its state although columns of sources have other types now. present
// has the same tables with those types. The query gets no new columns, so that SELECT * keeps its meaning.
func (p *Pins) Widened(present *Pins) *Pins {
	next := p.Clone()
	for name, d := range p.Tables {
		now := present.Tables[name]
		if now == nil || d.Kind != Source && d.Kind != Stage {
			continue
		}
		wider := *d
		wider.Columns = slices.Clone(d.Columns)
		for i := range wider.Columns {
			c := &wider.Columns[i]
			if at := now.index(c.Name); at >= 0 {
				c.Type, _ = c.Type.Widened(now.Columns[at].Type)
				c.Cells = now.Columns[at].Cells
			}
		}
		next.Tables[name] = &wider
	}
	return next
}

// WithLabels returns the pins of a query that keeps its state although enums have further labels now. present has the
// present descriptions of these types, by the IDs that they have in p.
func (p *Pins) WithLabels(present map[string]*sqltype.UserType) *Pins {
	next := p.Clone()
	for name, d := range p.Tables {
		own := *d
		own.UserTypes = maps.Clone(d.UserTypes)
		for column, u := range d.UserTypes {
			if now := present[u.ID]; now != nil {
				own.UserTypes[column] = u.With(now)
			}
		}
		next.Tables[name] = &own
	}
	return next
}

// ReadAlike reports whether two versions of a query read the same tables in the same way, apart from their columns.
func (p *Pins) ReadAlike(other *Pins) bool {
	return maps.EqualFunc(p.Tables, other.Tables, func(a, b *Definition) bool {
		return a.Name == b.Name && a.Topic == b.Topic && a.Changes == b.Changes && slices.Equal(a.Key, b.Key) &&
			sqltext.Same(a.Select, b.Select) && maps.EqualFunc(a.Options, b.Options, sameOption)
	})
}
