package avrocodec

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/internal/asked"
	"leat/internal/lists"
)

// maxResolutions is the maximum number of pairs of types that one resolution compares.
const maxResolutions = 1_000_000

// resolver creates plans by the rules of the Avro specification 1.12, "Schema Resolution". It only resolves requested
// values. All others are skipped, so they need not be compatible with the reader's schema.
type resolver struct {
	made    map[resolution]*plan // finished plans, and those of records in progress, which recursive schemas need
	all     []*plan
	steps   int
	whole   asked.Tree // the tree that requests the whole value
	strict  bool       // incompatible types are an error; otherwise they are read with the writer's type
	misfits []string   // descriptions of the incompatible types that were accepted
	lineage *lineage   // nil: only the aliases of the reader count, as the specification says
	place   place      // the innermost field that is being resolved
}

// place is a field of a record in the writer's schema. The zero value is the whole value.
type place struct{ field, record string }

// explain returns err with the place.
func (p place) explain(err error) error {
	if p.field == "" {
		return err
	}
	return fmt.Errorf("field %q of %s: %w", p.field, p.record, err)
}

// resolution identifies a plan: it reads the values that t requests from a value of w as those of r.
type resolution struct {
	w, r   *node
	t      *asked.Tree
	strict bool
}

// resolve returns the measured plan for reading the values that t requests from records of w as records of r.
func resolve(w, r *node, t *asked.Tree) (*plan, error) {
	res := newResolver(true)
	p, err := res.plan(w, r, t)
	if err != nil {
		return nil, err
	}
	measure(p, res.all)
	return p, nil
}

// resolveWhatFits is like resolve, but reads incompatible values with the writer's type. Values that the writer does
// not have are missing. The second result describes these cases, one line each.
func resolveWhatFits(w, r *node, e Evolution, t *asked.Tree) (*plan, []string) {
	res := newResolver(false)
	res.lineage = e.lineage()
	p, err := res.plan(w, r, t)
	if err != nil {
		p, _ = resolve(w, w, nil)
		return p, []string{err.Error()}
	}
	measure(p, res.all)
	return p, res.misfits
}

func newResolver(strict bool) *resolver {
	return &resolver{made: map[resolution]*plan{}, strict: strict}
}

func (res *resolver) add(p plan) *plan {
	res.all = append(res.all, &p)
	return &p
}

// plan returns the plan for reading the values that t requests from a value of w as those of r. If t is nil, nothing is
// requested.
func (res *resolver) plan(w, r *node, t *asked.Tree) (*plan, error) {
	if t == nil {
		r = w
	}
	if w == r || t.Column >= 0 {
		t = &res.whole
	}
	question := resolution{w, r, t, res.strict && w != r}
	if p := res.made[question]; p != nil {
		if p.wire == wireRefuse {
			return nil, errors.New(p.reason)
		}
		return p, nil
	}
	if res.steps++; res.steps > maxResolutions {
		return nil, errors.New("the two Avro schemas are too large to be resolved")
	}
	p, err := res.answer(question)
	if err == nil && t != &res.whole && !w.nests() {
		p, err = res.plan(w, w, nil) // t requests something inside a scalar, which has no contents
	}
	if err == nil {
		res.made[question] = p
	}
	return p, err
}

func (res *resolver) answer(q resolution) (*plan, error) {
	w, r := q.w, q.r
	switch {
	case w.kind == union:
		return res.fromUnion(w, r, q.t)
	case r.kind == union:
		return res.intoUnion(w, r, q.t)
	case w.kind == record && r.kind == record:
		return res.record(q)
	}
	p, ok := scalar(w, r)
	switch {
	case ok:
		return res.add(p), nil
	case isWider(w, r) && !res.strict && res.lineage.WiderNumbers:
		return res.plan(w, w, q.t)
	case w.kind == fixed && r.kind == fixed:
		return res.fixed(w, r)
	case w.kind == enum && r.kind == enum:
		return res.enum(w, r)
	case w.kind == bytesType && r.kind == bytesType:
		p := plan{wire: wireBytes}
		if err := res.setScale(&p, w, r); err != nil {
			return nil, err
		}
		return res.add(p), nil
	case w.kind == array && r.kind == array:
		return res.collection(plan{wire: wireArray}, q)
	case w.kind == mapType && r.kind == mapType:
		return res.collection(plan{wire: wireMap}, q)
	}
	return nil, fmt.Errorf("%s cannot be read as %s", w.typeName(), r.typeName())
}

// scalar returns the plan for two primitive types; ok is false if w is not r and cannot be promoted to it.
func scalar(w, r *node) (plan, bool) {
	switch w.kind {
	case null:
		return plan{wire: wireNull}, r.kind == null
	case boolean:
		return plan{wire: wireBool}, r.kind == boolean
	case intType, long:
		p := plan{wire: wireInt}
		if w.kind == long {
			p.wire = wireLong
		}
		switch r.kind {
		case float:
			p.as = toSingle
		case double:
			p.as = toFloat
		case intType, long:
			p.as = timeUnit(w, r)
			return p, w.kind <= r.kind
		}
		return p, r.kind == float || r.kind == double
	case float:
		return plan{wire: wireFloat}, r.kind == float || r.kind == double
	case double:
		return plan{wire: wireDouble}, r.kind == double
	case stringType:
		if r.kind == bytesType {
			return plan{wire: wireString, as: toBytes}, true
		}
		return plan{wire: wireString}, r.kind == stringType
	case bytesType:
		return plan{wire: wireBytes, as: toText}, r.kind == stringType
	}
	return plan{}, false
}

// timeUnit returns the conversion of a time to milliseconds, if the type in the reader's schema is a time. The unit is
// that of the writer's schema, or of the reader's if the writer's type is not a time.
func timeUnit(w, r *node) conversion {
	unit := r.logical
	if unit == none {
		return plain
	}
	if w.logical != none {
		unit = w.logical
	}
	switch unit {
	case date:
		return days
	case timeMicros, timestampMicros:
		return micros
	case timestampNanos:
		return nanos
	}
	return plain
}

// setScale makes p the plan of a decimal if the reader's type is one.
func (res *resolver) setScale(p *plan, w, r *node) error {
	if r.logical != decimal {
		return nil
	}
	p.as, p.scale = toDecimal, r.scale
	if w.logical == decimal && w.scale != r.scale {
		return fmt.Errorf("a decimal of scale %d cannot be read as one of scale %d", w.scale, r.scale)
	}
	if w.logical == decimal && w.digits > r.digits && !res.strict && !res.lineage.WiderNumbers {
		return res.misfit(res.place.explain(fmt.Errorf("a decimal has up to %d digits, not %d", w.digits, r.digits)))
	}
	return nil
}

// collection resolves the items of an array or a map. Requested items have their own plans.
func (res *resolver) collection(p plan, q resolution) (*plan, error) {
	var rest *asked.Tree
	if q.t == &res.whole {
		rest = q.t
	}
	var err error
	if p.items, err = res.plan(q.w.items, q.r.items, rest); err != nil {
		return nil, fmt.Errorf("items: %w", err)
	}
	for _, a := range partsOf(&p, q.t) {
		part, err := res.plan(q.w.items, q.r.items, a.Tree)
		if err != nil {
			return nil, fmt.Errorf("items: %w", err)
		}
		if p.parts == nil {
			p.parts = map[codecs.Step]*plan{}
		}
		p.parts[a.Step] = part
	}
	return res.add(p), nil
}

// sameName reports whether the name or an alias of r matches the name of w. As the specification requires, namespaces
// are ignored.
func sameName(w, r *node) bool {
	bare := unqualified(w.name)
	return bare == unqualified(r.name) || r.also[bare]
}

func (res *resolver) sameType(w, r *node) bool {
	return sameName(w, r) || res.lineage != nil && res.lineage.sameType(w, r)
}

// matchFields returns the fields of r by the names that they have in w.
func (res *resolver) matchFields(w, r *node) map[string]*field {
	if res.lineage == nil || w == r {
		return readersFields(w, r)
	}
	return res.lineage.fields(w, r)
}

func unqualified(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

func otherName(w, r *node) error {
	return fmt.Errorf("the %s %q cannot be read as %q, which does not have that name as an alias", w.kind, w.name, r.name)
}

func (res *resolver) fixed(w, r *node) (*plan, error) {
	switch {
	case !res.sameType(w, r):
		return nil, otherName(w, r)
	case w.size != r.size:
		return nil, fmt.Errorf("the fixed %q of %d bytes cannot be read as one of %d", w.name, w.size, r.size)
	}
	p := plan{wire: wireFixed, size: w.size, name: w.name}
	switch r.logical {
	case uuid:
		p.as = toUUID
	case duration:
		return res.duration(), nil
	default:
		if err := res.setScale(&p, w, r); err != nil {
			return nil, err
		}
	}
	return res.add(p), nil
}

var durationParts = [...]string{"months", "days", "milliseconds"}

// duration returns the plan of a duration, which is read as a record.
func (res *resolver) duration() *plan {
	p := plan{wire: wireRecord, name: "duration"}
	for _, name := range durationParts {
		p.fields = append(p.fields, newPlanField(name, res.add(plan{wire: wireUint32})))
	}
	return res.add(p)
}

func newPlanField(name string, p *plan) planField {
	return planField{name: name, key: append(codecs.AppendJSONString(nil, name), ':'), p: p}
}

func (res *resolver) enum(w, r *node) (*plan, error) {
	if !res.sameType(w, r) {
		return nil, otherName(w, r)
	}
	p := plan{wire: wireEnum, name: w.name}
	known := make(map[string]bool, len(r.symbols))
	for _, s := range r.symbols {
		known[s] = true
	}
	for _, s := range w.symbols {
		switch {
		case known[s], !r.hasElse && !res.strict:
			p.symbols = append(p.symbols, symbol{s, true})
		default:
			p.symbols = append(p.symbols, symbol{r.symbolElse, r.hasElse})
		}
	}
	return res.add(p), nil
}

// record resolves the fields of two records. If they are incompatible, the plan is changed to one that refuses the
// value, because other plans may already refer to it.
func (res *resolver) record(q resolution) (*plan, error) {
	if !res.sameType(q.w, q.r) {
		return nil, otherName(q.w, q.r)
	}
	p := res.add(plan{wire: wireRecord, name: q.w.name})
	res.made[q] = p
	fields, err := res.fields(q)
	if err != nil {
		*p = plan{wire: wireRefuse, reason: err.Error(), name: q.w.name}
		return nil, err
	}
	p.fields = fields
	return p, nil
}

func (res *resolver) fields(q resolution) ([]planField, error) {
	w, r := q.w, q.r
	res.steps += len(w.fields) + len(r.fields)
	taken := make(map[string]bool, len(r.fields)) // the reader's fields that the writer has
	readers := res.matchFields(w, r)
	fields := make([]planField, 0, len(w.fields))
	for i := range w.fields {
		f := &w.fields[i]
		into := readers[f.name]
		if into != nil {
			taken[into.name] = true
		}
		if into == nil || res.member(q.t, into) == nil {
			p, err := res.plan(f.node, f.node, nil)
			if err != nil {
				return nil, err
			}
			fields = append(fields, planField{name: f.name, p: p, unread: true})
			continue
		}
		p, err := res.field(q, f, into)
		if err != nil {
			return nil, err
		}
		fields = append(fields, newPlanField(into.name, p))
	}
	for i := range r.fields {
		f := &r.fields[i]
		if taken[f.name] || res.member(q.t, f) == nil {
			continue
		}
		if !f.hasDefault {
			if err := res.misfit(fmt.Errorf("%s in the writer's schema has no field %q, and %s", w.name, f.name,
				f.withoutDefault())); err != nil {
				return nil, err
			}
			continue
		}
		p, err := res.plan(f.node, f.node, nil)
		if err != nil {
			return nil, err
		}
		pf := newPlanField(f.name, p)
		pf.absent, pf.value = true, f.binary
		fields = append(fields, pf)
	}
	return fields, nil
}

// member returns the tree of the values that t requests from a field, nil if there are none.
func (res *resolver) member(t *asked.Tree, f *field) *asked.Tree {
	if t == &res.whole {
		return t
	}
	return t.Member(f.name)
}

// field resolves a field that both records have.
func (res *resolver) field(q resolution, f, into *field) (*plan, error) {
	before, outer, here := len(res.misfits), res.place, place{f.name, q.w.name}
	res.place = here
	p, err := res.plan(f.node, into.node, res.member(q.t, into))
	res.place = outer
	if err == nil {
		return p, nil
	}
	res.misfits = res.misfits[:before]
	if err := res.misfit(here.explain(err)); err != nil {
		return nil, err
	}
	return res.plan(f.node, f.node, nil)
}

// misfit records an incompatibility, or returns it as an error if res is strict.
func (res *resolver) misfit(err error) error {
	if !res.strict {
		res.misfits, err = append(res.misfits, err.Error()), nil
	}
	return err
}

// readersFields returns the matching fields of the reader by the names of the writer's fields. They match by name, or
// else by alias. At most one field of the writer matches a field of the reader.
func readersFields(w, r *node) map[string]*field {
	names := make(map[string]*field, len(r.fields))
	for i := range r.fields {
		names[r.fields[i].name] = &r.fields[i]
	}
	written := make(map[string]bool, len(w.fields))
	for i := range w.fields {
		written[w.fields[i].name] = true
	}
	for i := range r.fields {
		f := &r.fields[i]
		if written[f.name] {
			continue
		}
		for _, alias := range f.aliases {
			if written[alias] && names[alias] == nil {
				names[alias] = f
				break
			}
		}
	}
	return names
}

// fromUnion resolves every branch of a writer's union separately. If a branch is incompatible, only the records with
// that branch are refused. But unless res is strict, a field may have become nullable, or a number wider.
func (res *resolver) fromUnion(w, r *node, t *asked.Tree) (*plan, error) {
	p := plan{wire: wireUnion, branchDetails: w.branchDetails()}
	var refused error
	readable := len(w.branches) == 0
	for _, b := range w.branches {
		into := r
		if w == r {
			into = b
		}
		before := len(res.misfits)
		bp, err := res.plan(b, into, t)
		switch {
		case err == nil:
			readable = true
		case b.kind == null && !res.strict:
			refused = err
			bp, _ = res.plan(b, b, nil) // cannot fail: null can be read as itself
		case !res.strict && slices.ContainsFunc(r.branches, func(narrow *node) bool { return isWider(b, narrow) }):
			readable, res.misfits = true, append(res.misfits, err.Error())
			bp, _ = res.plan(b, b, t) // cannot fail: a number can be read as itself
		default:
			refused = err
			res.misfits = res.misfits[:before]
			bp = res.add(plan{wire: wireRefuse, reason: err.Error(), name: b.typeName()})
		}
		p.branches = append(p.branches, bp)
	}
	if !readable {
		return nil, refused
	}
	return res.add(p), nil
}

// intoUnion resolves w with the branch of r that has the same type, else with the first branch to which w can be
// promoted. It prefers a branch that can read the whole value, then one that can read all requested values, then one
// that can read some of them. So if a branch fits the whole type, the choice does not depend on the requested values.
func (res *resolver) intoUnion(w, r *node, t *asked.Tree) (*plan, error) {
	b := res.branch(w, r, &res.whole, true)
	if b == nil {
		b = res.branch(w, r, t, true)
	}
	if b == nil && !res.strict {
		b = res.branch(w, r, t, false)
	}
	if b == nil {
		return nil, fmt.Errorf("%s cannot be read as any branch of %s", w.typeName(), unionName(r))
	}
	return res.plan(w, b, t)
}

// branch returns the first compatible branch of r, nil if there is none. It tries the branches most similar to w first.
func (res *resolver) branch(w, r *node, t *asked.Tree, strict bool) *node {
	defer func(before bool) { res.strict = before }(res.strict)
	res.strict = strict
	for _, likeness := range [...]func(b *node) bool{
		func(b *node) bool { return b.kind == w.kind && b.name == w.name },
		func(b *node) bool { return b.kind == w.kind && b.name != w.name },
		func(b *node) bool { return b.kind != w.kind },
	} {
		for _, b := range r.branches {
			if !likeness(b) {
				continue
			}
			before := len(res.misfits)
			if _, err := res.plan(w, b, t); err == nil {
				return b
			}
			res.misfits = res.misfits[:before]
		}
	}
	return nil
}

func unionName(n *node) string {
	return "[" + lists.Join(n.branches, ", ", (*node).typeName) + "]"
}
