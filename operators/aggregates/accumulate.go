package aggregates

import (
	"fmt"

	"leat/codecs"
	"leat/dataflow"
)

// Spec is a call of an aggregate function over the values of Arg. A nil Arg is only allowed for count, and counts rows.
type Spec struct {
	Fn  string
	Arg dataflow.Expr
	By  dataflow.Expr // the second argument, if it is an expression
	// Filter returns a Bool. Only rows for which it is true are aggregated; for the others, Arg and By are not
	// evaluated. nil = all rows.
	Filter dataflow.Expr
	// FilterText lets aggregates with the same filter share its results. It is optional.
	FilterText string
	Text       string // name in dead letters, such as "sum(x)"
	Param      int64  // the second argument, if it is a number, see Second.Param
	Separator  string // the second argument, if it is a string
	// Type is that of Arg if its values may contain decimals, else nil. Functions that keep values as canonical keys need
	// it.
	Type *codecs.Type
	// Hint returns what to append to the reason why a value is not accepted as a number. It is optional.
	Hint func(codecs.Value) string
	// Result converts the result of the function, if Arg converts its values. It is optional.
	Result func(codecs.Value) (codecs.Value, error)
	// Notations is for a function with Sorts and Groups whose equal values can be written in several ways. Arg then
	// returns a text that all equal values have, and Notations that text followed by the value as the row has it. Of the
	// latter, the result has the least one for each of its values. It is optional.
	Notations dataflow.Expr
	// OfKey is 1 + the index of the group key that the result is written in place of, unless it is null. Such aggregates
	// follow all others, which have 0.
	OfKey int

	placement
	results []int // the numbers of the results that it gives; nil = its index among the specs
}

// words is the state of an aggregate function that needs a fixed number of uint64 words per group. The methods get
// these words as w, a part of Groups.row that is initially zero. A word can be the position of a text in Groups.text.
//
// Only functions with Nulls receive a null. No function receives a row whose second argument is null.
type words interface {
	// layout returns the number of words, and which of them are positions of texts.
	layout() (n int, places []int)
	add(p *Groups, w []uint64, in *operand)
	// join adds the words of another group as if its rows had come later.
	join(p *Groups, w []uint64, from *Groups, other []uint64)
	// result merges parts in this order.
	result(a *accumulator, parts []Partial) (codecs.Value, error)
	append(dst []byte, p *Groups, w []uint64) []byte
	restore(r *reader, p *Groups, w []uint64)
}

// reversible words can also retract a value that was added, as if it never had been.
type reversible interface {
	words
	retract(p *Groups, w []uint64, in *operand)
}

// accumulator is a compiled aggregate.
type accumulator struct {
	*Function
	words    words    // those of the function, or those for tables
	bag      contents // likewise, for functions whose state has no fixed size
	at       int      // first word
	size     int      // number of words
	bagAt    int      // index among the slot's bags
	arg      dataflow.Expr
	by       dataflow.Expr
	filter   dataflow.Expr
	param    int64
	text     string
	hint     func(codecs.Value) string
	typ      *codecs.Type     // Spec.Type
	places   []int            // indexes of the words that are places
	total    *Groups          // reused by sums
	ranks    *[registers]byte // reused by sketches
	repeated bool             // results are asked for again and again while the group grows
	overlap  *overlap         // nil unless that happens for overlapping windows
	longest  int              // size of the longest text that is accepted

	// The indexes of the first aggregates that have the same filter, that read the same column, and that have the same
	// hashes of that column. They are that of the aggregate itself if no earlier one does.
	sameFilter, sameColumn, sameHashes int
	column                             int     // of its values in Prepared.own
	picked                             []int32 // reused by AddRows
	operand                            operand // likewise

	sameChoice int // the first aggregate that keeps the same row, see keptrows.go
	choice     choice

	family   []int // the later aggregates whose values are queued with its own, see deferred.go
	inFamily bool  // it is one of those of another aggregate

	convert   func(codecs.Value) (codecs.Value, error) // Spec.Result
	separator string

	ofKey     int                      // Spec.OfKey
	notations int                      // index of the accumulator for Spec.Notations; 0 if there is none
	written   func(from []byte) []byte // set during a result with notations, see leastFrom

	placement
	opensEdit bool // it is the first accumulator that its edit has added

	retracts bool  // the rows are those of a table
	sets     *sets // nil unless the list is Stored
	common   bool  // see Stored
	straight bool  // see distinctset.go

	spilled *SpilledValues // nil unless the values of its bags can spill
}

// operand is the input of an aggregate from one row.
type operand struct {
	v, by   codecs.Value
	t       dataflow.Time // event time of the row
	without bool          // the aggregate does not take the row
}

// evaluate sets in from a row. If it cannot, it returns the reason.
func (a *accumulator) evaluate(in *operand, b *dataflow.Batch, row int) (reason string) {
	if a.filter != nil {
		v, err := a.filter.Eval(b, row)
		if err != nil {
			return failed("filter of "+a.text, err)
		}
		if in.without = v.Kind != codecs.Bool || v.Num == 0; in.without {
			return ""
		}
	}
	if a.arg == nil {
		return ""
	}
	var err error
	in.t = b.Times[row]
	if in.v, err = a.arg.Eval(b, row); err != nil {
		return failed(a.text, err)
	}
	if a.by != nil {
		if in.by, err = a.by.Eval(b, row); err != nil {
			return failed(a.text, err)
		}
	}
	return a.accepts(in)
}

// accepts reports whether an operand can be added: it returns "" or the reason why not.
func (a *accumulator) accepts(in *operand) string {
	n := max(len(in.v.Str), len(in.by.Str))
	switch {
	case a.Numbers && in.v.Kind > codecs.Null && !in.v.IsNumber():
		return a.notANumber(in.v)
	case a.Numbers && in.by.Kind > codecs.Null && !in.by.IsNumber():
		return a.notANumber(in.by)
	case a.Only != codecs.Missing && in.v.Kind > codecs.Null && asInteger(in.v).Kind != a.Only:
		if in.v.Kind == codecs.Uint && a.Only == codecs.Int {
			return a.overflow("integer").Error()
		}
		return fmt.Sprintf("%s takes %ss, not %s", a.text, a.Only, in.v.Kind)
	case n > a.longest && !a.Numbers && !a.AnyLength:
		return fmt.Sprintf("%s: a value of %d bytes is longer than %d", a.text, n, a.longest)
	}
	return ""
}

func (a *accumulator) notANumber(v codecs.Value) string {
	reason := fmt.Sprintf("%s: %s is not a number", a.text, v.Kind)
	if a.hint != nil {
		reason += a.hint(v)
	}
	return reason
}

// overflow returns the error for a result that is out of the range of a kind. SQL finds its code in the text.
func (a *accumulator) overflow(kind string) error {
	if a.ForSQL {
		kind = "SQLSTATE 22003: " + kind
	}
	return fmt.Errorf("%s overflow in %s", kind, a.text)
}

// add adds an accepted operand to the accumulator of a slot, unless the aggregate does not take the row.
func (a *accumulator) add(p *Groups, slot uint32, in *operand) {
	switch {
	case a.skips(in):
	case a.bag != nil:
		a.addToBag(p, slot, in)
	default:
		a.words.add(p, a.of(p, slot), in)
	}
}

// skips reports whether the aggregate does not take the row of an accepted operand.
func (a *accumulator) skips(in *operand) bool {
	return in.without || in.v.Kind <= codecs.Null && a.arg != nil && !a.Nulls || a.by != nil && in.by.Kind <= codecs.Null
}

// retract removes an operand that was added.
func (a *accumulator) retract(p *Groups, slot uint32, in *operand) {
	switch {
	case a.skips(in):
	case a.bag != nil:
		a.takeFromBag(p, slot, in)
	default:
		a.ofTables.retract(p, a.of(p, slot), in)
	}
}

// of returns the words of a slot.
func (a *accumulator) of(p *Groups, slot uint32) []uint64 {
	return p.wordsFrom(slot, a.at)[:a.size]
}

func (a *accumulator) join(p *Groups, into uint32, from Partial) {
	if a.bag != nil {
		a.joinBags(p, into, from)
		return
	}
	a.words.join(p, a.of(p, into), from.Groups, from.words(a))
}

func (a *accumulator) result(parts []Partial) (codecs.Value, error) {
	if a.sets != nil {
		return a.storedResult(parts)
	}
	if a.bag != nil {
		return a.mergeBags(parts)
	}
	return a.words.result(a, parts)
}
