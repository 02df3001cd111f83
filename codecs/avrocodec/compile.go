package avrocodec

import (
	"leat/codecs"
	"leat/codecs/internal/asked"
)

// compiler compiles the program of a decoder.
type compiler struct {
	width      int // columns of the decoder
	deep       bool
	texts      bool
	validators *validatorCompiler    // nil if the program must have none
	programs   map[*plan]*program    // programs that skip a record, for records that may contain themselves
	seen       map[*plan]bool        // records for which code that skips them has been emitted once
	branches   map[question]*program // programs of union branches with requested values
	pending    []func()              // functions that compile the programs that are still empty
}

// question identifies a program: it reads a value of p and sets the cells that t requests. Each tree belongs to one
// place in a record.
type question struct {
	p *plan
	t *asked.Tree
}

// compile returns the program that reads a value of p and sets the cells that t requests.
func compile(p *plan, t *asked.Tree, width int) *program { return compileWith(nil, p, t, width) }

// compileWithQuickPath is like compile, and also sets program.quick if validators can check unread fields faster.
func compileWithQuickPath(p *plan, t *asked.Tree, width int) *program {
	if p.height > maxDepth { // validators do not check the depth
		return compile(p, t, width)
	}
	validators := &validatorCompiler{}
	quick := compileWith(validators, p, t, width)
	if validators.compiled == 0 { // it is the program that compile returns
		return quick
	}
	main := compile(p, t, width)
	main.quick = quick
	return main
}

func compileWith(validators *validatorCompiler, p *plan, t *asked.Tree, width int) *program {
	c := &compiler{
		width: width, deep: p.height > maxDepth, validators: validators,
		programs: map[*plan]*program{}, seen: map[*plan]bool{}, branches: map[question]*program{},
	}
	main := &program{}
	c.value(main, scope{}, p, t)
	for len(c.pending) > 0 {
		next := c.pending[0]
		c.pending = c.pending[1:]
		next()
	}
	main.texts = c.texts
	return main
}

// scope is the place in a record for which a step is compiled.
type scope struct {
	where string
	level int // nesting depth in records, arrays and maps, relative to the start of the program
}

func (s scope) field(name string) scope {
	if s.where != "" {
		name = s.where + "." + name
	}
	return scope{name, s.level}
}

func (s scope) items() scope { return scope{s.where + "[]", 0} }

func (pr *program) emit(s scope, st step) {
	pr.steps = append(pr.steps, st)
	pr.where = append(pr.where, s.where)
}

// skip emits a step that skips n bytes. It merges the step with a directly preceding skip, unless a jump leads to the
// place between them.
func (pr *program) skip(s scope, n int) {
	if n == 0 {
		return
	}
	if last := len(pr.steps) - 1; last >= pr.fence && pr.steps[last].op == opSkip {
		pr.steps[last].n += n
		return
	}
	pr.emit(s, step{op: opSkip, col: -1, n: n})
}

// text emits a string, joined with those right before unless a jump leads between them.
func (pr *program) text(s scope, st step) {
	if last := len(pr.steps) - 1; last >= pr.fence && pr.steps[last].op == opString {
		before := pr.steps[last]
		pr.steps[last] = step{op: opTexts, col: -1, x: &detail{body: &program{}}}
		pr.steps[last].x.add(scope{where: pr.where[last]}, before)
	}
	if last := len(pr.steps) - 1; last >= pr.fence && pr.steps[last].op == opTexts {
		pr.steps[last].x.add(s, st)
		return
	}
	pr.emit(s, st)
}

// add adds an opString to an opTexts.
func (x *detail) add(s scope, st step) {
	x.body.emit(s, st)
	t := text{st.col, codecs.String}
	if st.as == toBytes {
		t.kind = codecs.Bytes
	}
	x.texts = append(x.texts, t)
}

// value emits the steps that read a value of p. t is nil if no part of the value is requested.
func (c *compiler) value(pr *program, s scope, p *plan, t *asked.Tree) {
	if t == nil && c.unchecked(p) >= 0 {
		pr.skip(s, p.constant)
		return
	}
	col := int32(-1)
	if t != nil {
		col = t.Column
	}
	switch p.wire {
	case wireRecord, wireArray, wireMap:
		c.composite(pr, s, p, t, col)
	case wireUnion:
		c.union(pr, s, p, t, col)
	default:
		st := step{op: frequent[p.wire], col: col, as: p.as}
		switch st.op {
		case opScalar:
			st.x = &detail{plan: p}
		case opString:
			pr.text(s, st)
			return
		}
		pr.emit(s, st)
	}
}

// frequent has the ops of the scalar types that have a dedicated one.
var frequent = [wireRefuse + 1]op{wireInt: opInt, wireLong: opLong, wireString: opString, wireDouble: opDouble}

// unchecked returns the size of every value of p if it is constant and no value can be invalid, not even nested too
// deeply; else -1.
func (c *compiler) unchecked(p *plan) int {
	if c.deep && p.wire == wireRecord {
		return -1
	}
	return p.constant
}

// composite emits the steps for a record, array or map. The value may be requested as JSON, or values inside it may be
// requested, or both, or neither.
func (c *compiler) composite(pr *program, s scope, p *plan, t *asked.Tree, col int32) {
	if p.wire == wireArray && t != nil && t.Packed != nil {
		c.pack(pr, s, p, t)
		return
	}
	inside := t != nil && (p.wire == wireArray && len(t.Elements) > 0 || p.wire != wireArray && len(t.Members) > 0)
	if col < 0 {
		if !inside {
			t = nil
		}
		c.open(pr, s, p, t)
		return
	}
	if inside {
		body := &program{}
		pr.emit(s, step{op: opPeek, col: -1, n: s.level, x: &detail{body: body}})
		c.open(body, scope{s.where, 0}, p, t)
	}
	c.texts = true
	pr.emit(s, step{op: opText, col: col, n: s.level, x: &detail{plan: p}})
}

// open emits the steps for the contents of a record, array or map, with the values that t requests inside it.
func (c *compiler) open(pr *program, s scope, p *plan, t *asked.Tree) {
	switch {
	case p.wire != wireRecord:
		c.loop(pr, s, p, t)
	case t == nil && (p.recursive || c.seen[p]):
		c.call(pr, s, p)
	default:
		c.seen[p] = true
		c.record(pr, s, p, t)
	}
}

// call emits a call of the shared program that skips a record of p.
func (c *compiler) call(pr *program, s scope, p *plan) {
	body := c.programs[p]
	if body == nil {
		body = &program{}
		c.programs[p] = body
		c.pending = append(c.pending, func() { c.record(body, scope{where: p.name}, p, nil) })
	}
	pr.emit(s, step{op: opCall, col: -1, n: s.level, x: &detail{body: body}})
}

func (c *compiler) record(pr *program, s scope, p *plan, t *asked.Tree) {
	s.level++
	if c.deep {
		idle := 0
		if p.recursive {
			idle = p.idle
		}
		pr.emit(s, step{op: opEnter, col: -1, n: s.level + p.filled, x: &detail{idle: idle}})
	}
	unread := 0 // the first field without steps
	for i := range p.fields {
		f := &p.fields[i]
		ft := t.Member(f.name)
		if ft == nil || f.unread {
			continue
		}
		c.unread(pr, s, p.fields[unread:i])
		unread = i + 1
		if f.absent {
			pr.emit(s, step{op: opConst, col: -1, x: &detail{consts: c.constants(f, ft)}})
		} else {
			c.value(pr, s.field(f.name), f.p, ft)
		}
	}
	c.unread(pr, s, p.fields[unread:])
}

// unread emits the steps for consecutive fields that no path requests.
func (c *compiler) unread(pr *program, s scope, fields []planField) {
	if c.validators != nil {
		if v := c.validators.compile(fields); v != nil {
			pr.emit(s, step{op: opUnread, col: -1, x: &detail{validator: v}})
			return
		}
	}
	for i := range fields {
		if f := &fields[i]; !f.absent {
			c.value(pr, s.field(f.name), f.p, nil)
		}
	}
}

// constants returns the cells that t requests from a field that only the reader has. They come from its default.
func (c *compiler) constants(f *planField, t *asked.Tree) []constant {
	cells := decodeDefault(f, t, c.width)
	var consts []constant
	for _, col := range t.Columns() {
		consts = append(consts, constant{col, cells[col]})
	}
	return consts
}

func (c *compiler) union(pr *program, s scope, p *plan, t *asked.Tree, col int32) {
	if null, is := p.nullBranch(); is {
		at := len(pr.steps)
		pr.emit(s, step{op: opNullable, col: col, null: null})
		c.value(pr, s, p.branches[1-null], t)
		pr.steps[at].n = len(pr.steps) - at - 1
		pr.fence = len(pr.steps)
		return
	}
	x := &detail{plan: p}
	for _, b := range p.branches {
		x.branches = append(x.branches, c.branch(s, b, t))
	}
	pr.emit(s, step{op: opUnion, col: col, n: s.level, x: x})
}

// branch returns the program of a union branch. In recursive schemas, many paths can lead to the same place, so
// programs with requested values are shared between them.
func (c *compiler) branch(s scope, p *plan, t *asked.Tree) *program {
	body := c.branches[question{p, t}]
	if t == nil || body == nil {
		body = &program{}
		c.value(body, scope{s.where, 0}, p, t)
		c.branches[question{p, t}] = body
	}
	return body
}

func (c *compiler) loop(pr *program, s scope, p *plan, t *asked.Tree) {
	item := p.items
	x := &detail{isMap: p.wire == wireMap, min: item.min, idle: item.itemIdle(), fixed: c.unchecked(item),
		body: &program{}}
	if x.isMap {
		x.min++ // the key has at least one byte, its length
		x.fixed = -1
	}
	inside := s.items()
	c.value(x.body, inside, item, nil)
	for _, a := range partsOf(p, t) {
		part := p.item(a.Step)
		x.idle = max(x.idle, part.itemIdle())
		if a.Step.IsIndex {
			x.elements = append(x.elements, element{int64(a.Step.Index), *c.target(inside, part, a.Tree)})
			continue
		}
		if x.members == nil {
			x.members = map[string]*target{}
		}
		x.members[a.Step.Member] = c.target(inside, part, a.Tree)
	}
	pr.emit(s, step{op: opLoop, col: -1, n: s.level + 1, x: x})
}

// partsOf returns the items of an array or map that t requests.
func partsOf(p *plan, t *asked.Tree) []asked.Part {
	switch {
	case t == nil:
		return nil
	case p.wire == wireArray:
		return t.Elements
	}
	return t.Members
}

func (c *compiler) target(s scope, item *plan, t *asked.Tree) *target {
	body := &program{}
	c.value(body, s, item, t)
	return &target{body, t.Columns()}
}

// itemIdle returns the number of idle values (values without bytes) in an item of p in an array or map.
func (p *plan) itemIdle() int {
	if p.recursive {
		return 0 // opEnter counts them when it enters the record
	}
	return p.idle
}
