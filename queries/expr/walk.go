package expr

import (
	"fmt"
	"slices"
	"strings"

	"github.com/expr-lang/expr/ast"

	"leat/codecs"
	"leat/queries/expr/functions"
	"leat/queries/expr/pattern"
)

// walker converts expr-lang's syntax tree to an Expr. The tree may share nodes: in a < b < c, b
// is in both comparisons. So the walker counts the nodes that it visits, not those that exist.
type walker struct {
	scope   Scope
	origin  []int // for each character of the parsed text, its position in the source
	nodes   int
	depth   int
	failure *parseError
	large   map[int]codecs.Value // integer literals beyond an int64, by position
	timed   bool                 // now() may be compared with times
	now     ast.Node             // the first call of now() that is; nil if there is none
}

// fail records the first problem. It returns an expression so that callers need no branch.
func (w *walker) fail(n ast.Node, format string, args ...any) *Expr {
	if w.failure == nil {
		w.failure = &parseError{at: w.origin[min(n.Location().From, len(w.origin)-1)],
			message: fmt.Sprintf(format, args...)}
	}
	return literal(codecs.NullValue())
}

// made returns the expression, or records why it could not be made.
func (w *walker) made(n ast.Node, e *Expr, err error) *Expr {
	if err != nil {
		return w.fail(n, "%v", err)
	}
	return e
}

// operation calls newOperation, and records the problem if that fails.
func (w *walker) operation(n ast.Node, e *Expr) *Expr {
	made, err := newOperation(e)
	return w.made(n, made, err)
}

func (w *walker) walk(n ast.Node) *Expr {
	w.nodes++
	w.depth++
	defer func() { w.depth-- }()
	switch {
	case w.failure != nil:
		return literal(codecs.NullValue())
	case w.nodes > maxNodes:
		return w.fail(n, "the expression has more than %d parts", maxNodes)
	case w.depth > maxDepth:
		return w.fail(n, "the expression is nested more than %d deep", maxDepth)
	}
	switch n := n.(type) {
	case *ast.NilNode:
		return literal(codecs.NullValue())
	case *ast.BoolNode:
		return literal(codecs.BoolValue(n.Value))
	case *ast.IntegerNode:
		return literal(codecs.IntValue(int64(n.Value)))
	case *ast.FloatNode:
		if v, ok := w.large[n.Location().From]; ok {
			return literal(v)
		}
		return literal(codecs.FloatValue(n.Value))
	case *ast.StringNode:
		return literal(codecs.StringValue(n.Value))
	case *ast.MemberNode:
		if name, args, ok := calledFunction(n.Node); ok && name == functions.SplitPart.Name && !n.Method {
			return w.part(n, args)
		}
		if e := w.listElement(n); e != nil {
			return e
		}
		return w.member(n)
	case *ast.ChainNode:
		switch inner := n.Node.(type) {
		case *ast.SliceNode:
			return w.slice(inner)
		case *ast.MemberNode:
			return w.member(inner)
		}
		return w.field(n, opField)
	case *ast.IdentifierNode, *ast.PointerNode:
		return w.field(n, opField)
	case *ast.ArrayNode:
		if _, ok := w.steps(n, 0); ok {
			return w.field(n, opField)
		}
		return w.call(n, functions.Array, n.Nodes)
	case *ast.MapNode:
		return w.call(n, functions.Object, membersOf(n))
	case *ast.SliceNode:
		return w.slice(n)
	case *ast.UnaryNode:
		return w.unary(n)
	case *ast.BinaryNode:
		return w.binary(n)
	case *ast.ConditionalNode:
		if !n.Ternary {
			return w.fail(n.Cond, "if is not available; write condition ? a : b")
		}
		return w.operation(n, &Expr{op: opIf, args: []*Expr{w.walk(n.Cond), w.walk(n.Exp1), w.walk(n.Exp2)}})
	case *ast.CallNode, *ast.BuiltinNode:
		return w.callOf(n)
	}
	return w.fail(n, "%s is not available in expressions", construct(n))
}

// construct returns the name of an unsupported construct, for messages.
func construct(n ast.Node) string {
	switch n.(type) {
	case *ast.VariableDeclaratorNode:
		return "let"
	case *ast.SequenceNode:
		return "a sequence with ;"
	case *ast.PredicateNode, *ast.PointerNode:
		return "a closure"
	case *ast.BytesNode:
		return "a bytes literal"
	}
	return "this"
}

// membersOf returns the names and the values of an object in turn.
func membersOf(n *ast.MapNode) (members []ast.Node) {
	for _, pair := range n.Pairs {
		members = append(members, pair.(*ast.PairNode).Key, pair.(*ast.PairNode).Value)
	}
	return members
}

// member converts a path that begins at a field or at a computed value, like fromJSON(s).a[0].
func (w *walker) member(n *ast.MemberNode) *Expr {
	var below []codecs.Step
	var at ast.Node = n
	for {
		if chain, ok := at.(*ast.ChainNode); ok {
			at = chain.Node
		}
		m, ok := at.(*ast.MemberNode)
		if !ok {
			break
		}
		switch step := m.Property.(type) {
		case *ast.StringNode:
			below = append(below, codecs.Step{Member: step.Value})
		case *ast.IntegerNode:
			below = append(below, codecs.Step{Index: step.Value, IsIndex: true})
		default:
			return w.field(n, opField)
		}
		at = m.Node
	}
	if _, ok := w.steps(at, 0); ok || len(below) > codecs.MaxPathSteps {
		return w.field(n, opField)
	}
	switch at.(type) {
	case *ast.CallNode, *ast.BuiltinNode, *ast.MapNode, *ast.ConditionalNode, *ast.BinaryNode:
	default:
		return w.field(n, opField)
	}
	whole := w.walk(at)
	if w.failure != nil || whole.kinds.Excludes(KindOther) {
		return w.field(n, opField)
	}
	slices.Reverse(below)
	return whole.Part(codecs.NewPath(below...))
}

// field converts a path such as a.b[0].c. a?.b means the same as a.b, because a path through null
// is null anyway.
func (w *walker) field(n ast.Node, op opcode) *Expr {
	steps, ok := w.steps(n, 0)
	if !ok {
		return w.fail(n, "a path must begin with a field, and continue with names or non-negative indexes")
	}
	e, err := newField(w.scope, op, codecs.NewPath(steps...))
	return w.made(n, e, err)
}

func (w *walker) steps(n ast.Node, depth int) ([]codecs.Step, bool) {
	if depth > codecs.MaxPathSteps {
		return nil, false
	}
	switch n := n.(type) {
	case *ast.IdentifierNode:
		if strings.HasPrefix(n.Value, "$") {
			return nil, false
		}
		return []codecs.Step{{Member: n.Value}}, true
	case *ast.PointerNode:
		if n.Name == "acc" {
			return []codecs.Step{accumulatedStep}, true
		}
		return []codecs.Step{elementStep}, n.Name == ""
	case *ast.ArrayNode: // ["host-name"]
		if len(n.Nodes) == 1 {
			name, ok := n.Nodes[0].(*ast.StringNode)
			return []codecs.Step{{Member: nameOf(name)}}, ok
		}
	case *ast.ChainNode:
		return w.steps(n.Node, depth+1)
	case *ast.CallNode:
		return w.headerSteps(n, depth)
	case *ast.MemberNode:
		steps, ok := w.steps(n.Node, depth+1)
		inKey := enterKey(steps)
		if !ok || n.Method || !inKey && MetaKinds(codecs.NewPath(steps...)) != 0 {
			return nil, false
		}
		switch property := n.Property.(type) {
		case *ast.StringNode:
			return append(steps, codecs.Step{Member: property.Value}), true
		case *ast.IntegerNode:
			return append(steps, codecs.Step{Index: property.Value, IsIndex: true}),
				property.Value <= codecs.MaxPathIndex
		}
	}
	return nil, false
}

func nameOf(n *ast.StringNode) string {
	if n == nil {
		return ""
	}
	return n.Value
}

func (w *walker) unary(n *ast.UnaryNode) *Expr {
	op := opNot
	switch n.Operator {
	case "not", "!":
	case "-":
		op = opNeg
	default:
		return w.fail(n, "unary %s is not available in expressions", n.Operator)
	}
	return w.operation(n, &Expr{op: op, args: []*Expr{w.walk(n.Node)}})
}

// binaryOp returns the operation for an operator of expr-lang.
func binaryOp(text string) (opcode, bool) {
	switch text {
	case "&&":
		return opAnd, true
	case "||":
		return opOr, true
	}
	for op := range symbols {
		switch opcode(op) {
		case opNot, opNeg, opIsNull, opNotNull, opIf, opCall:
			continue
		}
		if symbols[op].text == text && text != "" {
			return opcode(op), true
		}
	}
	return 0, false
}

func (w *walker) binary(n *ast.BinaryNode) *Expr {
	op, ok := binaryOp(n.Operator)
	if !ok {
		hint := ""
		switch n.Operator {
		case "^":
			hint = "; a power is written **"
		case "..":
			hint = "; a range is tested like x >= 1 and x <= 5"
		}
		return w.fail(n, "%s is not available in expressions%s", n.Operator, hint)
	}
	switch op {
	case opAnd, opOr:
		return w.logic(n, op)
	case opIn:
		return w.in(n)
	case opMatches:
		return w.matches(n)
	}
	if e := w.bound(n, op); e != nil {
		return e
	}
	a, b := w.walk(n.Left), w.walk(n.Right)
	if w.failure != nil {
		return a
	}
	var e *Expr
	var err error
	if op >= opEq && op <= opGe {
		e, err = compareValues(op, a, b)
	} else {
		e, err = newOperation(&Expr{op: op, args: []*Expr{a, b}})
	}
	return w.made(n, e, err)
}

// logic converts a chain of the same operator to one list, so that its length does not count as
// nesting.
func (w *walker) logic(n *ast.BinaryNode, op opcode) *Expr {
	var nodes []ast.Node
	var left ast.Node = n
	for {
		b, ok := left.(*ast.BinaryNode)
		if !ok || w.nodes+len(nodes) > maxNodes {
			break
		}
		if same, known := binaryOp(b.Operator); !known || same != op {
			break
		}
		nodes = append(nodes, b.Right)
		left = b.Left
	}
	operands := []*Expr{w.walk(left)}
	for i := len(nodes) - 1; i >= 0; i-- {
		operands = append(operands, w.walk(nodes[i]))
	}
	if w.failure != nil {
		return operands[0]
	}
	e, err := newLogic(op, operands...)
	return w.made(n, e, err)
}

func (w *walker) in(n *ast.BinaryNode) *Expr {
	array, ok := n.Right.(*ast.ArrayNode)
	switch n.Right.(type) {
	case *ast.IdentifierNode, *ast.MemberNode, *ast.ChainNode, *ast.PointerNode, *ast.CallNode, *ast.BuiltinNode:
		return w.within(n)
	}
	if span, isBinary := n.Right.(*ast.BinaryNode); isBinary && span.Operator == ".." {
		return w.binary(span)
	}
	if !ok {
		return w.fail(n.Right, `in needs a list of literals, like ["JFK", "EWR"]`)
	}
	x, elements := w.walk(n.Left), make([]*Expr, len(array.Nodes))
	list := make([]codecs.Value, len(array.Nodes))
	literals := true
	for i, node := range array.Nodes {
		elements[i] = w.walk(node)
		list[i] = elements[i].value
		literals = literals && elements[i].op == opLiteral
	}
	if w.failure != nil {
		return x
	}
	if !literals {
		made := w.operation(array, &Expr{op: opCall, call: functions.Array, args: elements})
		return w.operation(n, membership(x, made))
	}
	e, err := newIn(x, list)
	return w.made(n, e, err)
}

// within converts x in array.
func (w *walker) within(n *ast.BinaryNode) *Expr {
	x, array := w.walk(n.Left), w.walk(n.Right)
	if w.failure != nil {
		return x
	}
	if array.kinds.Excludes(KindOther) {
		return w.fail(n.Right, `in needs a list of literals, like ["JFK", "EWR"], or an array, not %s%s`, array.kinds,
			containsHint(array.kinds))
	}
	return w.operation(n, membership(x, array))
}

func (w *walker) matches(n *ast.BinaryNode) *Expr {
	text, ok := n.Right.(*ast.StringNode)
	if !ok {
		return w.fail(n.Right, "matches needs its pattern as a literal string")
	}
	re, err := pattern.Compile(text.Value)
	if err != nil {
		return w.fail(n.Right, "%v", err)
	}
	x := w.walk(n.Left)
	if w.failure != nil {
		return x
	}
	return w.operation(n, &Expr{op: opMatches, args: []*Expr{x}, re: re})
}
