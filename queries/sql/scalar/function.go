package scalar

import (
	"sync"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// function is an entry in the table of functions and operators. newCall also takes functions that are not in the table,
// and these need no signature.
type function struct {
	name string // in the table, other names may follow after spaces
	// takes has the types of the arguments, such as "text int4 int4?". Alternative lists are separated by "|". A type is a
	// name of sqltype.Named, possibly with "[]", or one of these:
	//
	//	T                     each of the types in each
	//	any, anynonarray      is not converted, except that a quoted literal is a text
	//	anyelement, anyarray  are converted to one common type of elements
	//
	// "?" marks optional arguments, and "..." one or more at the end. "?..." is any number.
	takes, gives, each string
	eval               evaluator
	doc                string // for the manual; "" = as for the previous entry
	work               int    // steps for each byte of the arguments; 0 = 1
	nulls              bool   // eval gets nulls; otherwise a null argument makes the result null
	safe               bool   // it fails for no arguments, apart from the limits on work and size
	internal           bool   // it is not listed in the manual

	hidden   bool       // it is printed as its first argument
	written  bool       // it is a cast of a user type to text that the statement has
	caseless bool       // it is a call of lower that withoutCase has added
	notation bool       // see expr.Typed
	keeps    expr.Range // see expr.Typed
}

// evaluator is one of the following forms. Those that get values are charged for the bytes of their arguments and their
// result. They have no state, because rows are evaluated concurrently. An optional argument that is absent is Missing
// for binary and ternary.
type evaluator interface{ isEvaluator() }

type (
	unary   func(x codecs.Value) (codecs.Value, error)
	binary  func(x, y codecs.Value) (codecs.Value, error)
	ternary func(x, y, z codecs.Value) (codecs.Value, error)
	// many may count further work in the batch. It must not keep the slice.
	many func(b *dataflow.Batch, args []codecs.Value) (codecs.Value, error)
	// direct evaluates the arguments, handles nulls and counts work itself.
	direct func(args []*expr.Expr) expr.Func
	// prepare chooses an evaluator by the types and the constants of a call. Its error refuses the statement.
	prepare func(call *Expr) (evaluator, error)
	// rewrite returns the expression that replaces a call. It cannot use Call, which depends on the table.
	rewrite func(call *Expr) (*Expr, error)
	// native is the operation of expr.Typed.Operation with the name of the call.
	native struct{}
)

func (unary) isEvaluator()   {}
func (binary) isEvaluator()  {}
func (ternary) isEvaluator() {}
func (many) isEvaluator()    {}
func (direct) isEvaluator()  {}
func (prepare) isEvaluator() {}
func (rewrite) isEvaluator() {}
func (native) isEvaluator()  {}

// newCall applies a function to arguments of the right types. Calls are Equal if they have the same name, type and
// arguments, so the name has to tell what the function does with these.
func newCall(f function, t sqltype.Type, args ...*Expr) *Expr {
	return (&Expr{Op: OpCall, Type: t, Name: f.name, Args: args, fn: &f}).preparedOrFailing()
}

// prepared chooses the evaluator of a new node, and finishes it. A strict function is not prepared for a null.
func (e *Expr) prepared() (_ *Expr, err error) {
	if e.fn != nil {
		e.eval = e.fn.eval
	}
	for _, a := range e.Args {
		if a.isNull() && e.Strict() {
			return Null(e.Type), nil
		}
	}
	for {
		switch eval := e.eval.(type) {
		case rewrite:
			return eval(e)
		case prepare:
			if e.eval, err = eval(e); err != nil {
				return nil, err
			}
		default:
			return e.finish(), nil
		}
	}
}

func (e *Expr) preparedOrFailing() *Expr {
	result, err := e.prepared()
	if err != nil {
		return failing(err, e.Type)
	}
	return result
}

const (
	callWork = 16       // the steps of a call, without those for its bytes
	maxBytes = 16 << 20 // of the result of a call
)

var errTooLong = sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "requested length too large").
	WithHint("The result of a function can have at most %d bytes.", maxBytes)

// spendBytes counts the work for a result of some size. A function calls it beforehand if the result may be many times
// as long as the arguments.
func spendBytes(b *dataflow.Batch, size int) error {
	if size > maxBytes {
		return errTooLong
	}
	return b.Spend(size)
}

// closure compiles a call over its compiled arguments.
func (e *Expr) closure(args []*expr.Expr) expr.Func {
	switch eval := e.eval.(type) {
	case direct:
		return eval(args)
	case unary:
		return e.fn.ofOne(args, eval)
	case binary:
		if y, _, ok := e.shortConstants(); ok {
			return e.fn.ofOne(args, func(x codecs.Value) (codecs.Value, error) { return eval(x, y) })
		}
		return e.fn.ofTwo(args, eval)
	case ternary:
		if y, z, ok := e.shortConstants(); ok {
			return e.fn.ofOne(args, func(x codecs.Value) (codecs.Value, error) { return eval(x, y, z) })
		}
		return e.fn.ofMany(args, func(_ *dataflow.Batch, values []codecs.Value) (codecs.Value, error) {
			var all [3]codecs.Value
			copy(all[:], values)
			return eval(all[0], all[1], all[2])
		})
	}
	return e.fn.ofMany(args, e.eval.(many))
}

// shortConstants returns the second and the third argument of a call if each is absent, or is a constant whose bytes
// are not worth counting.
func (e *Expr) shortConstants() (y, z codecs.Value, ok bool) {
	var values [2]codecs.Value
	for i, a := range e.Args[1:] {
		if a.Op != OpConstant || len(a.Value.Str) > callWork {
			return y, z, false
		}
		values[i] = a.Value
	}
	return values[0], values[1], true
}

func (f *function) ofOne(args []*expr.Expr, eval unary) expr.Func {
	x, work, strict := args[0].Func(), max(f.work, 1), !f.nulls
	return func(b *dataflow.Batch, row int) (codecs.Value, error) {
		v, err := x(b, row)
		if err != nil || strict && v.IsNull() {
			return codecs.NullValue(), err
		}
		if err = b.Spend(callWork + work*len(v.Str)); err == nil {
			v, err = eval(v)
		}
		if err == nil && len(v.Str) > callWork {
			err = spendBytes(b, len(v.Str))
		}
		return v, err
	}
}

func (f *function) ofTwo(args []*expr.Expr, eval binary) expr.Func {
	x, y, work, strict := args[0].Func(), args[1].Func(), max(f.work, 1), !f.nulls
	return func(b *dataflow.Batch, row int) (codecs.Value, error) {
		v, err := x(b, row)
		if err == nil {
			err = b.Reserve(len(v.Str))
		}
		if err != nil {
			return v, err
		}
		w, err := y(b, row)
		b.Release(len(v.Str))
		if err != nil || strict && (v.IsNull() || w.IsNull()) {
			return codecs.NullValue(), err
		}
		if err = b.Spend(callWork + work*(len(v.Str)+len(w.Str))); err == nil {
			v, err = eval(v, w)
		}
		if err == nil && len(v.Str) > callWork {
			err = spendBytes(b, len(v.Str))
		}
		return v, err
	}
}

func (f *function) ofMany(args []*expr.Expr, eval many) expr.Func {
	operands, work, strict := make([]expr.Func, len(args)), max(f.work, 1), !f.nulls
	for i, a := range args {
		operands[i] = a.Func()
	}
	lists := &sync.Pool{New: func() any { return new(make([]codecs.Value, len(operands))) }}
	return func(b *dataflow.Batch, row int) (v codecs.Value, err error) {
		list, size, null := lists.Get().(*[]codecs.Value), 0, false
		defer func() {
			b.Release(size)
			clear(*list)
			lists.Put(list)
		}()
		for i, operand := range operands {
			if v, err = operand(b, row); err == nil {
				err = b.Reserve(len(v.Str))
			}
			if err != nil {
				return v, err
			}
			(*list)[i], size, null = v, size+len(v.Str), null || v.IsNull()
		}
		if null && strict {
			return codecs.NullValue(), nil
		}
		if err = b.Spend(callWork + work*size); err == nil {
			v, err = eval(b, *list)
		}
		if err == nil && len(v.Str) > callWork {
			err = spendBytes(b, len(v.Str))
		}
		return v, err
	}
}
