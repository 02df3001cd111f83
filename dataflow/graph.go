package dataflow

import (
	"fmt"
	"slices"
	"strings"

	"leat/dataflow/keyed"
)

// Graph is a directed acyclic graph of operators. Its first nodes are the inputs; a batch enters
// at the input that its source partition belongs to. Nodes are numbered in the order they were
// added, so edges lead from lower to higher numbers. The numbers are part of the keys in the
// state log. Rows of nodes without successors go to the sink.
//
// Process may be called concurrently for batches of different sources, each with its own sink, unless Shares returns
// true. No other method may be called at the same time as another.
type Graph struct {
	nodes   []*node
	order   []int    // the nodes in the order in which they emit, each after its inputs
	ordered int      // how many at the beginning of order have been put there for a Negator
	steps   []string // names; the first, "", stands for everything outside the graph
	step    int      // index of the step that Add assigns to new nodes
	skipped int      // see SkipNumbers
	entries []int    // by source: the node of its input
	sinks   []Sink   // by source + 1: the sink of the current call
	done    <-chan struct{}
	account Account
	store   *keyed.Store // see Store
	timed   []*node      // those whose operators are Timed
	inputs  []Input
	shifts  []int // by input, see Shift
	apart   Time  // see SetApart

	onlyFinal bool // see OnlyFinal
	early     bool // Relieve is running, so the sources may not belong together

	exchange Exchange // nil if the graph has not been divided
	front    *Front   // to which this graph belongs as a copy; nil for the graph of a job
}

// Input is where the batches of some source partitions enter. Text describes it in plans. Source
// partitions are numbered across all inputs, those of the first input first.
type Input struct {
	Text       string
	Partitions int
	Step       string // see Graph.Begin
	Apart      bool   // it has the watermark of SetApart
}

type node struct {
	name, text string
	op         Operator
	can        capabilities
	inputs     []int
	entries    []int // the nodes without inputs that lead to it
	negated    []int // the nodes that lead to the negated input of a Negator
	outputs    []edge
	enders     []edge // those of outputs that lead to an Ender
	ports      []port // by source + 1
	mark       Time   // the watermark of its output, see Advance
	number     int    // identifies the node in the state log
	owners     int    // of its state, see Divider; 0 = it has not been divided
	fixed      bool   // see FixNumber
	step       int    // index of the node's step
	exit       int    // index of the step that its output rows are counted in, see LeaveBy
}

// edge leads to an input of a node.
type edge struct{ node, input int }

// NewGraph makes a graph of its inputs. Input k is node k.
func NewGraph(inputs ...Input) *Graph {
	g := &Graph{steps: []string{""}, inputs: inputs, shifts: make([]int, len(inputs)), apart: MinTime}
	for k, in := range inputs {
		for range in.Partitions {
			g.entries = append(g.entries, k)
		}
	}
	g.sinks = make([]Sink, len(g.entries)+1)
	for k, in := range inputs {
		g.Begin(in.Step)
		g.add("source", in.Text, nil)
		g.nodes[k].entries = []int{k}
	}
	return g
}

// Add adds an operator and returns the number of its node. The k-th node of from feeds input k.
// Name is the kind of operator, which dead letters carry; text describes it in plans.
func (g *Graph) Add(name, text string, op Operator, from ...int) int {
	n := g.add(name, text, op)
	for input, f := range from {
		g.nodes[n].inputs = append(g.nodes[n].inputs, f)
		g.nodes[f].outputs = append(g.nodes[f].outputs, edge{n, input})
		if _, ok := op.(Ender); ok {
			g.nodes[f].enders = append(g.nodes[f].enders, edge{n, input})
		}
		g.nodes[n].entries = append(g.nodes[n].entries, g.nodes[f].entries...)
	}
	if len(from) == 0 {
		g.nodes[n].entries = []int{n}
	}
	g.nodes[n].entries = slices.Compact(slices.Sorted(slices.Values(g.nodes[n].entries)))
	g.orderNegated(g.nodes[n])
	return n
}

// Interpose calls after with each operator, and passes the output of that operator through the result unless it is nil.
// Only Process of the result is called. Tests use it to refuse batches in the middle of a graph.
func (g *Graph) Interpose(after func(Operator) Operator) {
	order := g.order
	for _, n := range slices.Clone(g.nodes[len(g.inputs):]) {
		if op := after(n.op); op != nil {
			at := g.add(n.name, "", op)
			added := g.nodes[at]
			added.outputs, added.step, added.exit = n.outputs, n.exit, n.exit
			n.outputs = []edge{{node: at}}
		}
	}
	g.order = order
}

// Shift sets Batch.Shift for the batches of an input.
func (g *Graph) Shift(input, by int) { g.shifts[input] = by }

// SkipNumbers leaves out numbers of the state log, so that the state of the nodes that follow is found where graphs
// with more nodes have written it.
func (g *Graph) SkipNumbers(n int) { g.skipped += n }

func (g *Graph) add(name, text string, op Operator) int {
	n := len(g.nodes)
	added := &node{name: name, text: text, op: op, can: capabilitiesOf(op), ports: make([]port, len(g.sinks)),
		mark: MinTime, number: n + g.skipped, step: g.step, exit: g.step}
	for i := range added.ports {
		added.ports[i] = port{graph: g, node: n, sink: &g.sinks[i]}
	}
	g.nodes, g.order = append(g.nodes, added), append(g.order, n)
	if _, ok := op.(Timed); ok {
		g.timed = append(g.timed, added)
	}
	return n
}

// String returns one line per node: number, name, text and the nodes it reads from. Documented
// plans depend on the format.
func (g *Graph) String() string {
	var b strings.Builder
	for i, n := range g.nodes {
		fmt.Fprintf(&b, "%d %s", i, n.name)
		if n.text != "" {
			b.WriteString(" " + n.text)
		}
		for k, from := range n.inputs {
			if k == 0 {
				b.WriteString(" <-")
			}
			fmt.Fprintf(&b, " %d", from)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// StopAt makes the operators stop soon after done is closed. Output and state that the operators produce after that
// must be discarded.
func (g *Graph) StopAt(done <-chan struct{}) {
	g.done = done
	for _, n := range g.nodes {
		if op, ok := n.op.(interface{ StopAt(done <-chan struct{}) }); ok {
			op.StopAt(done)
		}
	}
}

// Process sends a source batch through the graph. All output that it causes goes to sink.
func (g *Graph) Process(b *Batch, sink Sink) (err error) {
	defer keyed.Recover(&err)
	g.sinks[b.Source+1] = sink
	entry := g.nodes[g.entries[b.Source]]
	rows := b.Rows
	b.Shift = g.shifts[g.entries[b.Source]]
	if err := entry.ports[b.Source+1].Emit(b); err != nil {
		return err
	}
	sink.Passed(0, entry.step, rows)
	return nil
}

// SetApart sets the watermark that Advance passes to the inputs with Input.Apart. No operator waits for their rows, so
// they do not hold back the other inputs.
func (g *Graph) SetApart(w Time) { g.apart = w }

// Advance passes the watermark of the inputs to the operators. If done is false, an operator holds more output than the
// sink has room for, and Advance must be called again. moved reports whether the sink or an operator has accepted some
// output. If not, calling Advance again is useless until the sink has room.
func (g *Graph) Advance(w Time, sink Sink) (done, moved bool, err error) {
	return g.advance(g.order, w, sink)
}

// advance is Advance for the first nodes of g.order.
func (g *Graph) advance(order []int, w Time, sink Sink) (done, moved bool, err error) {
	defer keyed.Recover(&err)
	for i := range g.sinks {
		g.sinks[i] = sink // an operator may emit rows of any source that it has held back
	}
	if w == MaxTime {
		if done, moved, err := g.relieve(sink); !done {
			return false, moved, err
		}
	}
	for _, i := range order {
		n := g.nodes[i]
		switch {
		case n.inputs != nil:
			n.mark = MaxTime
		case i >= len(g.inputs) && w == MaxTime, // constant rows end when all inputs have
			i < len(g.inputs) && g.inputs[i].Apart:
			n.mark = g.apart
		default:
			n.mark = w
		}
		for _, from := range n.inputs {
			n.mark = min(n.mark, g.nodes[from].mark)
		}
		if n.can.timers != nil {
			out := &watched{port: &n.ports[0]}
			done, err := n.emit(sink, func() (bool, error) { return n.can.timers.OnWatermark(n.mark, out) })
			if err != nil {
				return false, false, fmt.Errorf("%s: %w", n.name, err)
			}
			if !done {
				return false, out.moved, nil
			}
		}
		if n.can.holder != nil {
			n.mark = n.can.holder.Behind(n.mark)
		}
		if n.mark == MaxTime {
			g.end(n)
		}
	}
	return true, true, nil
}

// watched is a port that records whether a batch was emitted.
type watched struct {
	*port
	moved bool
}

func (w *watched) Emit(b *Batch) error {
	err := w.port.Emit(b)
	w.moved = w.moved || err == nil
	return err
}

// Changes makes the operators emit the current rows of groups that have changed. The results are those of Advance.
//
// An operator emits when all before it are done, so that it can combine the changes of a key. Only a Queuer may emit
// earlier.
func (g *Graph) Changes(sink Sink) (done, moved bool, err error) {
	return g.ChangesBefore(len(g.nodes), sink)
}

// ChangesBefore is like Changes for the operators that were added before a node.
func (g *Graph) ChangesBefore(node int, sink Sink) (done, moved bool, err error) {
	defer keyed.Recover(&err)
	g.sinks[0] = sink
	if done, moved, err := g.relieve(sink); !done {
		return false, moved, err
	}
	if done, moved, err := g.passTime(sink); !done {
		return false, moved, err
	}
	for _, i := range g.order {
		n := g.nodes[i]
		if n.can.change == nil || i >= node {
			continue
		}
		if done, moved, err := n.emitChanges(sink); !done {
			return false, moved, err
		}
	}
	return true, true, nil
}

// Relieve is the part of Changes that keeps the queues of the operators short. It also lets some further nodes
// emit all of their changes. The results are those of Advance.
func (g *Graph) Relieve(sink Sink, further ...int) (done, moved bool, err error) {
	defer keyed.Recover(&err)
	g.sinks[0], g.early = sink, true
	defer func() { g.early = false }()
	done, moved, err = g.relieve(sink)
	for i := 0; done && i < len(further); i++ {
		done, moved, err = g.nodes[further[i]].emitChanges(sink)
	}
	return done, moved, err
}

// relieve lets the last operator that is backlogged emit. It is done if there is none. So no such operator gets a batch
// while its queue is long.
//
// Earlier operators whose rows come from other inputs still emit before it. For example, a second join gets the rows of
// its table before those of the first join, which would otherwise find no partners and be retracted.
func (g *Graph) relieve(sink Sink) (done, moved bool, err error) {
	for at, n := range slices.Backward(g.nodes) {
		if n.can.queue == nil || !n.can.queue.Backlogged() {
			continue
		}
		for _, from := range g.order[:slices.Index(g.order, at)] {
			earlier := g.nodes[from]
			if g.onlyFinal || earlier.can.change == nil || !g.independent(from, at) {
				continue
			}
			if done, moved, err := earlier.emitChanges(sink); !done {
				return false, moved, err
			}
		}
		done, moved, err = n.emitChanges(sink)
		return false, done || moved, err
	}
	return true, false, nil
}

// emitChanges calls OnChanges once. The results are those of Graph.Advance.
func (n *node) emitChanges(sink Sink) (done, moved bool, err error) {
	out := &watched{port: &n.ports[0]}
	if done, err = n.emit(sink, func() (bool, error) { return n.can.change.OnChanges(out) }); err != nil {
		return false, false, fmt.Errorf("%s: %w", n.name, err)
	}
	return done, out.moved, nil
}

// Snapshot writes the state of the Stateful operators. The error is that of w.Ahead.
func (g *Graph) Snapshot(w *StateWriter) error {
	for _, n := range g.nodes {
		if n.can.state == nil {
			continue
		}
		w.node = n.number
		w.Snapshot(n.can.state)
	}
	return w.err
}

// Restore applies one record of the state log.
func (g *Graph) Restore(key, value []byte) error {
	e, at, err := DecodeState(key, value)
	if err != nil {
		return err
	}
	for _, n := range g.nodes {
		if n.can.restorer == nil || n.number != at {
			continue
		}
		if err := n.can.restorer.Restore(e); err != nil {
			return fmt.Errorf("restore the state of %s: %w", n.name, err)
		}
		return nil
	}
	return fmt.Errorf("the state log has a record for operator %d, which keeps no state", at)
}

// StateNumbers returns the numbers that the nodes with state have in the state log.
func (g *Graph) StateNumbers() (numbers []int) {
	for _, n := range g.nodes {
		if n.isNumbered() {
			numbers = append(numbers, n.number)
		}
	}
	return numbers
}

// NumberState sets the numbers of the nodes with state, in their order, to those that another graph
// has used in the state log. Call it before Store, Snapshot and Restore.
func (g *Graph) NumberState(numbers []int) error {
	own := g.StateNumbers()
	if len(own) != len(numbers) {
		return fmt.Errorf("the saved state has %d operators, not %d", len(numbers), len(own))
	}
	for _, n := range g.nodes {
		if n.isNumbered() {
			n.number, numbers = numbers[0], numbers[1:]
		}
	}
	return nil
}

// NumberConsecutively numbers the nodes with state from 0, in their order, but skips the reserved numbers from
// NarrowNumbers to 255. Call it before Store, Snapshot and Restore.
func (g *Graph) NumberConsecutively() {
	number := 0
	for _, n := range g.nodes {
		if n.isNumbered() {
			n.number = number
			if number++; number == NarrowNumbers {
				number = 256
			}
		}
	}
}

// FixNumber gives a node a number in the logs of the state that no other node can get. StateNumbers and the methods
// that change numbers leave it out, so it can be added to the graph of a query that has run without it.
func (g *Graph) FixNumber(node, number int) { g.nodes[node].number, g.nodes[node].fixed = number, true }

func (n *node) isNumbered() bool { return n.hasState() && !n.fixed }

func (n *node) hasState() bool { return n.can.restorer != nil }

// stateBytes returns the size of the operator's state, see Graph.StateBytes.
func (n *node) stateBytes() (total int64) {
	if n.can.state != nil {
		total = n.can.state.StateBytes()
	}
	for _, s := range n.can.spaces {
		total += s.Bytes()
	}
	return total
}

// StateBytes returns the memory that the state of all operators takes if none of it is on disk. It does not include
// what a Cacher has not flushed.
func (g *Graph) StateBytes() (total int64) {
	for _, n := range g.nodes {
		total += n.stateBytes()
	}
	return total
}

// StateBytesOf is like StateBytes for one operator.
func (g *Graph) StateBytesOf(node int) int64 { return g.nodes[node].stateBytes() }

// ResidentBytes returns the part of StateBytes that is not in the keyed store: the state of Stateful operators.
func (g *Graph) ResidentBytes() int64 { return g.sum(Stateful.StateBytes) }

// ChangedBytes returns roughly how much the next incremental Snapshot will write.
func (g *Graph) ChangedBytes() int64 { return g.sum(Stateful.ChangedBytes) }

func (g *Graph) sum(of func(Stateful) int64) int64 {
	var total int64
	for _, n := range g.nodes {
		if n.can.state != nil {
			total += of(n.can.state)
		}
	}
	return total
}

// Stateful reports whether an operator keeps state. If so, a batch that has been processed cannot
// be undone.
func (g *Graph) Stateful() bool { return slices.ContainsFunc(g.nodes, (*node).hasState) }

// Shares reports whether Process may be called for one batch at a time only: see Sharer.
func (g *Graph) Shares() bool {
	return slices.ContainsFunc(g.nodes, func(n *node) bool {
		s, ok := n.op.(Sharer)
		return ok && s.Shares()
	})
}

// Warnings returns those of all operators: see Warner.
func (g *Graph) Warnings() (all []string) {
	for _, n := range g.nodes {
		if w, ok := n.op.(Warner); ok {
			all = append(all, w.Warnings()...)
		}
	}
	return all
}

// Lacks returns the first error of a Lacker.
func (g *Graph) Lacks() (err error) {
	for _, n := range g.nodes {
		if l, ok := n.op.(Lacker); ok && err == nil {
			err = l.Lacks()
		}
	}
	return err
}

// port is the Emitter of a node for the output that one source causes.
type port struct {
	graph  *Graph
	node   int
	sink   *Sink
	routes *Routes // of the last batch that the node has got through the exchange
}

func (p *port) Emit(b *Batch) error {
	n, rows := p.graph.nodes[p.node], len(b.Selected) // counted now, because the next operators may shrink Selected
	if err := p.pass(n.outputs, b); err != nil {
		return err
	}
	if n.exit != n.step {
		(*p.sink).Passed(n.step, n.exit, rows)
	}
	if len(n.outputs) == 0 {
		(*p.sink).Passed(n.exit, 0, rows)
	}
	for _, to := range n.outputs {
		if next := p.graph.nodes[to.node].step; next != n.exit {
			(*p.sink).Passed(n.exit, next, rows)
		}
	}
	return nil
}

func (p *port) pass(outputs []edge, b *Batch) error {
	if f := p.graph.front; f != nil && f.stopsAt(outputs) {
		return f.keep(p, b)
	}
	switch len(outputs) {
	case 0:
		return (*p.sink).Rows(b)
	case 1:
		return p.deliver(outputs[0], b)
	}
	for _, to := range outputs {
		if err := p.branch(to, b, b.Selected); err != nil {
			return err
		}
	}
	return nil
}

// admit prepares a batch for an operator of the graph.
func (g *Graph) admit(b *Batch) {
	b.StopAt(g.done)
	b.account = g.account
}

func (p *port) deliver(to edge, b *Batch) error {
	n := p.graph.nodes[to.node]
	p.graph.admit(b)
	if n.step == p.graph.nodes[p.node].step {
		return p.graph.process(to, b)
	}
	before := (*p.sink).Enter(n.step)
	err := p.graph.process(to, b)
	(*p.sink).Enter(before)
	return err
}

func (p *port) Filtered(rows int)   { (*p.sink).Filtered(rows) }
func (p *port) Used(rows int)       { (*p.sink).Used(rows) }
func (p *port) Unnested(rows int)   { (*p.sink).Unnested(rows) }
func (p *port) Waiting(rows int)    { (*p.sink).Waiting(rows) }
func (p *port) LateWindows(n int64) { (*p.sink).LateWindows(n) }
func (p *port) Full() bool          { return (*p.sink).Full() }

func (p *port) Late(b *Batch, row int, start, end Time) {
	(*p.sink).Late(b, row, start, end)
}

func (p *port) Dead(b *Batch, row int, reason string) {
	if b.Retracted != nil && b.Retracted[row] {
		return // it failed in the same way when it came
	}
	(*p.sink).Dead(b, row, p.graph.nodes[p.node].name, reason)
}
