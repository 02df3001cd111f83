package expr

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/expr-lang/expr/ast"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/dataflow"
	"leat/queries/expr/functions"
)

// Functions like any(list, condition) evaluate an expression for each element of an array. In it, # is the element, .a
// or #.a one of its members, and names are fields of the surrounding row.
//
// The elements are decoded like records into a batch, one row each: first the columns for the used parts of an element,
// then copies of the fields of the surrounding row.

// elementStep is the first step of paths that begin at an element. No path that a user writes
// begins with an index.
var elementStep = codecs.Step{Index: -1, IsIndex: true}

// elementScope is the Scope of an expression for elements.
type elementScope struct {
	Scope                // of the row around
	zone  *time.Location // of the texts in the array
	array *Expr
	items *codecs.Type  // of the array; nil until it is needed
	paths []codecs.Path // below the element, by column
	taken []*Expr       // fields of the row around: columns from takenBase on
	alias []codecs.Step // a path that stands for the element, as # does; nil = none
}

// unaliased returns a path with # in place of the alias.
func (s *elementScope) unaliased(path codecs.Path) codecs.Path {
	steps, n := path.Steps(), len(s.alias)
	if n == 0 || len(steps) < n || !slices.Equal(steps[:n], s.alias) {
		return path
	}
	return codecs.NewPath(append([]codecs.Step{elementStep}, steps[n:]...)...)
}

const takenBase = MaxFields

// accumulated is the path of #acc, the result of reduce so far.
var accumulated = codecs.NewPath(accumulatedStep)

var accumulatedStep = codecs.Step{Index: -3, IsIndex: true}

// Around implements Nested: the result so far may be an object or an array.
func (s *elementScope) Around(path codecs.Path) (whole, below codecs.Path, ok bool) {
	steps := path.Steps()
	if len(steps) < 2 || steps[0] != accumulatedStep {
		return whole, below, false
	}
	return accumulated, codecs.NewPath(steps[1:]...), true
}

// Field implements Scope.
func (s *elementScope) Field(path codecs.Path) (column int, t Type, err error) {
	steps, t := s.unaliased(path).Steps(), s.Type(path)
	if len(steps) > 0 && steps[0] == elementStep {
		below := codecs.NewPath(steps[1:]...)
		if i := slices.IndexFunc(s.paths, below.Equal); i >= 0 {
			return i, t, nil
		}
		if len(s.paths) == MaxFields {
			return 0, t, ErrTooManyFields
		}
		s.paths = append(s.paths, below)
		return len(s.paths) - 1, t, nil
	}
	e := &Expr{op: opLiteral, value: codecs.NullValue(), path: path, kinds: KindAny}
	if !path.Equal(accumulated) {
		if e, err = newField(s.Scope, opField, path); err != nil {
			return 0, t, err
		}
	}
	i := slices.IndexFunc(s.taken, func(other *Expr) bool { return other.path.Equal(e.path) })
	if i < 0 {
		i = len(s.taken)
		s.taken = append(s.taken, e)
	}
	t.Kinds = e.kinds
	return takenBase + i, t, nil
}

// Type implements Scope.
func (s *elementScope) Type(path codecs.Path) Type {
	steps := s.unaliased(path).Steps()
	if len(steps) == 0 || steps[0] != elementStep && steps[0] != accumulatedStep {
		return s.Scope.Type(path)
	}
	t := s.Scope.Type(codecs.Path{}).Unknown()
	if steps[0] == accumulatedStep {
		return t
	}
	t.Zone = s.zone
	if s.array.mayHaveTimes() {
		if s.items == nil {
			s.items = cmp.Or(s.array.declaredType().Items, codecs.UnknownType())
		}
		if of, err := s.items.At(codecs.NewPath(steps[1:]...)); err == nil {
			t.Of = of
		}
	}
	return t
}

// elementText returns a path that begins at an element as it is written.
func elementText(below codecs.Path) string {
	if text := FieldText(below); text != "" && text[0] != '[' {
		return "." + text
	} else if text != "" {
		return "#" + text
	}
	return "#"
}

// each converts a call of a function that evaluates an expression for the elements of an array, or that takes the
// elements.
func (w *walker) each(n ast.Node, f *functions.Function, args []ast.Node) *Expr {
	e := &Expr{op: opEach, call: f, ofPattern: w.scope.IsOfPattern()}
	if problem := e.checkCount(len(args)); problem != "" {
		return w.fail(n, "%s", problem)
	}
	array := w.walk(args[0])
	if w.failure != nil {
		return array
	}
	if array.kinds.Excludes(KindOther) {
		return w.fail(args[0], "%s() takes an array, not %s%s", f.Name, array.kinds, aggregateHint(f.Name, e.ofPattern))
	}
	e.args = []*Expr{array}
	for i := e.rest(); i < len(args); i++ {
		more := w.walk(args[i])
		if takes := f.Arg(i).Kinds; more.kinds.Excludes(takes) {
			return w.fail(args[i], "%s() takes %s, not %s", f.Name, takes, more.kinds)
		}
		e.args = append(e.args, more)
	}
	e.more = len(e.args) - 1
	around := w.scope
	elements := &elementScope{Scope: around, array: array, zone: zoneOf(args[0], around)}
	w.scope = elements
	defer func() { w.scope = around }()
	if f.Elements {
		_, _, _ = elements.Field(codecs.NewPath(elementStep)) // cannot fail
	}
	if e.rest() == 1 || len(args) == 1 {
		e.body, _ = newField(elements, opField, codecs.NewPath(elementStep))
	} else {
		body := args[1]
		if predicate, ok := body.(*ast.PredicateNode); ok {
			body = predicate.Node
		}
		e.body = w.walk(body)
	}
	if w.failure != nil {
		return array
	}
	if f.Name == "sum" && e.body.mayBeConverted() {
		e.body = e.body.as(aNumber)
	}
	return w.operation(n, e.withColumnsOf(elements))
}

// withColumnsOf completes a call whose body has been bound in a scope of elements.
func (e *Expr) withColumnsOf(elements *elementScope) *Expr {
	e.elements = elements.paths
	e.args = append(e.args, elements.taken...)
	e.body = e.body.WithColumns(func(column int) int {
		if column >= takenBase {
			return len(e.elements) + column - takenBase
		}
		return column
	})
	return e
}

// Map returns map(array, body). body binds the expression for the elements in a scope where the path element stands for
// each of them.
func Map(s Scope, array *Expr, element codecs.Path, body func(Scope) (*Expr, error)) (_ *Expr, err error) {
	e := &Expr{op: opEach, call: functions.Named("map"), args: []*Expr{array}}
	elements := &elementScope{Scope: s, array: array, zone: s.Type(element).Zone, alias: element.Steps()}
	if e.body, err = body(elements); err != nil {
		return nil, err
	}
	return newOperation(e.withColumnsOf(elements))
}

// rest returns the index of the first argument after the array and the expression for its elements.
func (e *Expr) rest() int {
	if len(e.call.Args) > 1 && e.call.Args[1].Element {
		return 2
	}
	return 1
}

// checkCount returns the problem if the function cannot have that many arguments, otherwise "".
func (e *Expr) checkCount(args int) string {
	name := e.call.Name
	err := e.call.CheckCount(args)
	switch {
	case err == nil:
		return ""
	case e.rest() == 1:
		return err.Error()
	case args == 1:
		return fmt.Sprintf("%s() also needs an expression for the elements, like %[1]s(items, .price > 10)", name)
	}
	return fmt.Sprintf("%s() takes an array and an expression for its elements, like %[1]s(items, .price > 10)", name)
}

// listElement converts an element that is counted from the end of an array, list[-1], or one of a computed array, like
// map(list, .price)[0], and also paths below them, like list[-1].price. It returns nil for other paths.
func (w *walker) listElement(n *ast.MemberNode) *Expr {
	below := []codecs.Step{}
	for {
		if index, negative := n.Property.(*ast.UnaryNode); negative {
			return w.element(n, index, below)
		}
		switch step := n.Property.(type) {
		case *ast.StringNode:
			below = append(below, codecs.Step{Member: step.Value})
		case *ast.IntegerNode:
			below = append(below, codecs.Step{Index: step.Value, IsIndex: true})
		}
		above, ok := n.Node.(*ast.MemberNode)
		switch index, isIndex := n.Property.(*ast.IntegerNode); {
		case !ok && isIndex && isComputedList(n.Node):
			return w.element(n, index, below[:len(below)-1])
		case !ok || n.Method || len(below) > codecs.MaxPathSteps:
			return nil
		}
		n = above
	}
}

func isComputedList(n ast.Node) bool {
	if chain, ok := n.(*ast.ChainNode); ok { // list?.[1:]
		n = chain.Node
	}
	_, slice := n.(*ast.SliceNode)
	name, _, _ := calledFunction(n)
	return slice || name == "map"
}

// The values of omitted slice bounds.
var (
	sliceStart = codecs.IntValue(0)
	sliceEnd   = codecs.IntValue(math.MaxInt64)
)

// part converts split(s, separator)[i] with a literal i.
func (w *walker) part(n *ast.MemberNode, args []ast.Node) *Expr {
	if len(args) != 2 {
		return w.fail(n.Node, "split() takes two arguments, not %d", len(args))
	}
	s, separator, index := w.walk(args[0]), w.walk(args[1]), w.walk(n.Property)
	switch {
	case w.failure != nil:
		return s
	case index.op != opLiteral || index.value.Kind != codecs.Int:
		return w.fail(n.Property, "the index after split() must be an integer literal: 0 is the first part, and -1 the last")
	case separator.kinds.Excludes(KindText):
		return w.fail(args[1], "split() takes string, not %s", separator.kinds)
	}
	return w.operation(n, &Expr{op: opCall, call: functions.SplitPart, args: []*Expr{s, separator, index}})
}

// slice converts s[from:to].
func (w *walker) slice(n *ast.SliceNode) *Expr {
	args := []*Expr{w.walk(n.Node), literal(sliceStart), literal(sliceEnd)}
	if n.From != nil {
		args[1] = w.walk(n.From)
	}
	if n.To != nil {
		args[2] = w.walk(n.To)
	}
	if w.failure != nil {
		return args[0]
	}
	return w.operation(n, &Expr{op: opCall, call: functions.Slice, args: args})
}

// element converts n, which is list[index]. below has the steps of the path below it, from the last to the first.
func (w *walker) element(n *ast.MemberNode, index ast.Node, below []codecs.Step) *Expr {
	array, i := w.walk(n.Node), w.walk(index)
	switch {
	case w.failure != nil:
		return array
	case i.op != opLiteral || i.value.Kind != codecs.Int:
		return w.fail(index, "an array index must be an integer literal: 0 is the first element, and -1 the last")
	case array.kinds.Excludes(KindOther):
		return w.fail(n, "[%v] takes an array, not %s", i, array.kinds)
	}
	slices.Reverse(below)
	elements := &elementScope{Scope: w.scope, array: array, zone: zoneOf(n.Node, w.scope)}
	body, err := newField(elements, opField, codecs.NewPath(append([]codecs.Step{elementStep}, below...)...))
	if err != nil {
		return w.fail(n, "%v", err)
	}
	return w.operation(n, &Expr{op: opEach, call: functions.ElementAt(int(i.value.Int())), args: []*Expr{array},
		value: i.value, body: body, elements: elements.paths})
}

// isElement reports whether e is list[i].
func (e *Expr) isElement() bool { return e.op == opEach && e.call.Name == functions.Element }

// aggregateHint explains where to use an aggregate function that was called like a function over an array.
func aggregateHint(name string, ofPattern bool) string {
	if slices.Contains(aggregateNames, name) {
		return "; put the aggregate in " + AggregatePlace(ofPattern)
	}
	return ""
}

// checkEach returns the kinds of a function that evaluates an expression for elements.
func checkEach(e *Expr) (Kinds, error) {
	if takes := e.call.Arg(1); takes.Element && e.body.kinds.Excludes(takes.Kinds) {
		what := "numbers"
		if takes.Kinds == KindBool {
			what = "a condition"
		}
		return 0, fmt.Errorf("%s() takes %s, not %s", e.call.Name, what, e.body.kinds)
	}
	kinds := e.call.Result | e.args[0].kinds&KindNull
	for i, a := range e.args[1 : 1+e.more] {
		kinds |= a.kinds & KindNull &^ e.call.Arg(e.rest()+i).Kinds // null makes the result null, unless it is taken
	}
	return kinds, nil
}

// elementTypes returns the column types of the elements. args is what is known of the arguments.
func (e *Expr) elementTypes(args []inferred) fieldTypes {
	items := args[0].of.Items
	return func(field *Expr) *codecs.Type {
		if taken := field.col - len(e.elements); taken >= 0 {
			return args[1+e.more+taken].of
		}
		if items != nil {
			if t, err := items.At(e.elements[field.col]); err == nil {
				return t
			}
		}
		return codecs.UnknownType()
	}
}

// elements is an array whose elements are rows.
type elements struct {
	decoder *jsoncodec.Decoder
	array   [1]string
	rows    dataflow.Batch
	each    *each          // what is evaluated for the elements; nil = nothing
	args    []codecs.Value // after the array and the expression
}

// each is how a function evaluates an expression for elements.
type each struct {
	value       valueFunc
	whole       int // column of the elements themselves
	accumulated int // column of #acc, -1 if the expression does not use it
	rest        int // index of the first argument after the expression
	taken       int // number of columns with fields of the surrounding row
}

// Len implements functions.List.
func (l *elements) Len() int { return l.rows.Rows }

// Value implements functions.List.
func (l *elements) Value(i int) (codecs.Value, error) { return l.each.value(&l.rows, i) }

// Element implements functions.List.
func (l *elements) Element(i int) codecs.Value { return l.rows.Columns.Cols[l.each.whole].Value(i) }

// Arg implements functions.List.
func (l *elements) Arg(i int) codecs.Value {
	if i -= l.each.rest; i >= 0 && i < len(l.args) {
		return l.args[i]
	}
	return codecs.Value{}
}

// Accumulate implements functions.List.
func (l *elements) Accumulate(i int, v codecs.Value) {
	if l.each.accumulated >= 0 {
		l.rows.Columns.Cols[l.each.accumulated].Set(i, v)
	}
}

// Spend implements functions.List.
func (l *elements) Spend(steps int) error { return l.rows.Spend(steps) }

// elementsPool keeps the memory of arrays for expressions that run at the same time.
type elementsPool struct {
	pool    sync.Pool
	columns int // of the batch of elements
}

// newElementsPool makes a pool for arrays of whose elements the parts at some paths are read.
func newElementsPool(paths []codecs.Path, of *each) *elementsPool {
	p := &elementsPool{columns: len(paths)}
	if of != nil {
		p.columns += of.taken
	}
	p.pool.New = func() any { return &elements{decoder: jsoncodec.New(paths), each: of} }
	return p
}

// maxPooledBytes is the memory up to which a batch of elements is reused.
const maxPooledBytes = 4 << 20

// bytesFor returns the memory of a batch with the elements of an array. If that is little, the result is only an upper
// bound, which saves counting the elements.
func (p *elementsPool) bytesFor(array string) (int, error) {
	const placeBytes = 8 // of the element in the text
	element := placeBytes + p.columns*dataflow.CellBytes
	if most := len(array) / len("0,") * element; most <= maxPooledBytes {
		return most, nil
	}
	n, err := jsoncodec.Len(array)
	return n * element, err
}

// with calls use with the elements of an array. Their work counts for the current row of b.
func (p *elementsPool) with(
	b *dataflow.Batch, array codecs.Value, use func(*elements) (codecs.Value, error),
) (codecs.Value, error) {
	if array.Kind != codecs.Array {
		return codecs.Value{}, fmt.Errorf("%s where an array is needed%s", array.Kind,
			containsHint(functions.KindOf(array.Kind)))
	}
	if err := b.Spend(callWork + 2*len(array.Str)); err != nil {
		return codecs.Value{}, err
	}
	bytes, err := p.bytesFor(array.Str)
	if err == nil {
		err = b.Reserve(bytes)
	}
	if err != nil {
		return codecs.Value{}, err
	}
	defer b.Release(bytes)
	list := p.pool.Get().(*elements)
	if bytes <= maxPooledBytes {
		defer p.pool.Put(list)
	}
	list.array[0] = array.Str
	if _, err := list.decoder.Elements(list.array[:], &list.rows.Columns); err != nil {
		return codecs.Value{}, err
	}
	list.rows.Rows = list.rows.Columns.Rows
	list.rows.ContinueWork(b)
	v, err := use(list)
	b.ContinueWork(&list.rows)
	list.array[0] = ""
	list.rows.Columns.Reset(0, 0) // they are views of the row
	return v, err
}

// newEach compiles the expression for the elements.
func newEach(e *Expr) *each {
	of := &each{rest: e.rest(), whole: slices.IndexFunc(e.elements, codecs.Path{}.Equal)}
	if e.call.Arg(1).Kinds == KindBool {
		test := compileTest(e.body)
		of.value = func(b *dataflow.Batch, row int) (codecs.Value, error) {
			c, err := test(b, row)
			return c.value(), err
		}
	} else {
		of.value = compileValue(e.body)
	}
	taken := e.args[1+e.more:]
	of.taken = len(taken)
	of.accumulated = slices.IndexFunc(taken, func(a *Expr) bool { return a.path.Equal(accumulated) })
	if of.accumulated >= 0 {
		of.accumulated += len(e.elements)
	}
	return of
}

// compileEach compiles a call of a function that evaluates an expression for elements.
func compileEach(e *Expr) valueFunc {
	args, of, eval := make([]valueFunc, len(e.args)), newEach(e), e.call.Eval.(functions.Each)
	for i, a := range e.args {
		args[i] = compileValue(a)
		if i > 0 && i <= e.more {
			args[i] = checked(e, e.call.Arg(of.rest+i-1), args[i])
		}
	}
	pool, taken := newElementsPool(e.elements, of), args[1+e.more:]
	return func(b *dataflow.Batch, row int) (codecs.Value, error) {
		array, err := args[0](b, row)
		switch {
		case err != nil || array.IsNull():
			return codecs.NullValue(), err
		case array.Kind != codecs.Array:
			return array, e.at(e.notArray(array.Kind))
		}
		v, err := pool.with(b, array, func(list *elements) (codecs.Value, error) {
			list.args = list.args[:0]
			for i, more := range args[1 : 1+e.more] {
				v, err := more(b, row)
				if err != nil {
					return v, err
				}
				if v.IsNull() && e.call.Arg(of.rest+i).Kinds&KindNull == 0 {
					return codecs.NullValue(), nil
				}
				list.args = append(list.args, v)
			}
			list.rows.Columns.Widen(len(e.elements) + len(taken))
			for i, taken := range taken {
				v, err := taken(b, row)
				if err != nil {
					return v, err
				}
				for element := range list.rows.Rows {
					list.rows.Columns.Cols[len(e.elements)+i].Set(element, v)
				}
			}
			return eval(list)
		})
		return v, e.at(err)
	}
}

func (e *Expr) notArray(kind codecs.Kind) error {
	switch {
	case !e.isElement():
		return fmt.Errorf("%s() of %s%s", e.call.Name, kind, aggregateHint(e.call.Name, e.ofPattern))
	case kind == codecs.String:
		return fmt.Errorf("[%d] cannot index a string; s[%[1]d:] returns the text from that position", e.value.Int())
	}
	return fmt.Errorf("[%d] of %s", e.value.Int(), kind)
}

// compileWithin compiles x in array. As with a list of literals, null is found if the array has
// one; nothing is in null.
func compileWithin(e *Expr) testFunc {
	x, array := compileValue(e.args[0]), compileValue(e.args[1])
	pool := newElementsPool([]codecs.Path{{}}, nil)
	return func(b *dataflow.Batch, row int) (truth, error) {
		v, err := x(b, row)
		if err != nil {
			return no, err
		}
		list, err := array(b, row)
		if err != nil || list.IsNull() {
			return no, err
		}
		found, err := pool.with(b, list, func(list *elements) (codecs.Value, error) {
			for element := range list.rows.Rows {
				other := list.rows.Columns.Cols[0].Value(element)
				if e.convert != nil {
					other = e.convert(other)
				}
				if codecs.Compare(other, v) == 0 {
					return codecs.BoolValue(true), nil
				}
			}
			return codecs.BoolValue(false), nil
		})
		if err != nil {
			return no, e.at(err)
		}
		return truthOf(found.Bool()), nil
	}
}

// containsHint explains where to use in on a string.
func containsHint(kinds Kinds) string {
	if kinds&^KindNull == KindText {
		return `; to search a text, write s contains "a"`
	}
	return ""
}
