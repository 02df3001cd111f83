// Package functions has the functions of expressions. Each one is a Function value in a table: the parser, the hints in
// error messages, the manual and the completion of the console read its fields.
package functions

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/dataflow"
)

// Function is a function of expressions. Unless Nulls is set, a null argument makes the result null without a call.
// Otherwise, Eval is only called with arguments of the kinds that they may have.
type Function struct {
	Name   string
	Also   string // its names in other languages, in small letters; error messages point to the function
	Args   []Arg
	Result Kinds // null only if it can be null although no argument is
	// Same means that the result has the kind of the first argument.
	Same bool
	// Nulls means that null arguments are passed to Eval.
	Nulls bool
	// Elements means that Eval calls List.Element.
	Elements bool
	// Eval is a One, Two, Three, Many, Prepare or Each. It is nil if the compiler makes operators or fields of a call.
	Eval any
	// Work is the number of steps for each byte of the arguments, in the sense of dataflow.MaxRowWork; 0 = 1.
	Work int
	// Type returns the type of the result for arguments that are not null. The second argument of an Each is the
	// expression for the elements. If Type is nil or returns nil, Result says all.
	Type func(args []Operand) *codecs.Type
	Doc  string // what the manual says, in Markdown; functions that follow each other may share it
}

// The forms of Function.Eval. An argument that a call leaves out is Missing. Results may refer to the memory of
// arguments.
type (
	One func(x codecs.Value) (codecs.Value, error)
	// Two is applied from left to right if a call has more than two arguments.
	Two   func(x, y codecs.Value) (codecs.Value, error)
	Three func(x, y, z codecs.Value) (codecs.Value, error)
	// Many must not keep args.
	Many func(args []codecs.Value) (codecs.Value, error)
	// Prepare returns the function that computes the results of a call. All arguments but one are literals.
	Prepare func(c Call) (Prepared, error)
	// Each computes the result from the values of an expression for the elements of an array.
	Each func(l List) (codecs.Value, error)
)

// Prepared is a function of one argument. It counts its work with b.Spend.
type Prepared func(b *dataflow.Batch, x codecs.Value) (codecs.Value, error)

// CallWork is the number of steps of a call, without those for its texts.
const CallWork = 16

// Call is what is known of a call before it runs.
type Call struct {
	Args  []codecs.Value   // the literals; Missing for the argument that is none
	Zone  *time.Location   // zone of times in text that name none; nil = there is none
	Rules codecs.ZoneRules // of the zones that the call names
	// Warn reports something in the literals that is valid, but probably not meant.
	Warn func(text string)
	// Refuse reports something in them that cannot be meant. Stored queries go on.
	Refuse func(text string)
}

// ArgError is an error of Prepare for one of the arguments.
type ArgError struct {
	Arg int
	Err error
}

// Error returns the text of Err.
func (e *ArgError) Error() string { return e.Err.Error() }

// List is an array whose elements an expression is evaluated for. Values are valid until the function returns.
type List interface {
	Len() int
	// Value returns the value of the expression for element i, or the element if the function takes no expression.
	Value(i int) (codecs.Value, error)
	Element(i int) codecs.Value
	Arg(i int) codecs.Value // argument i of the call, Missing if it is left out
	// Accumulate sets the value that #acc has for element i.
	Accumulate(i int, v codecs.Value)
	Spend(steps int) error // see dataflow.Batch
}

// Arg is an argument of a function.
type Arg struct {
	Name  string // in the manual
	Kinds Kinds
	// Literal is the error message for an argument that is not a literal; "" = it may be any expression.
	Literal  string
	Optional bool
	Most     int  // the last argument may be repeated, up to so many arguments in total; 0 = it may not
	IsTime   bool // numbers are milliseconds since 1970
	IsBinary bool // the function works on its bytes, see RestoreBytes
	Element  bool // an expression that is evaluated for each element of the first argument
}

func (a Arg) optional() Arg {
	a.Optional = true
	return a
}

// upTo makes an argument that can be repeated, up to so many arguments of the function.
func (a Arg) upTo(most int) Arg {
	a.Most = most
	return a
}

const maxArguments = 16

// all has the functions in the order of the manual.
var all = slices.Concat(numbers, conversions, texts, patterns, times, timeFormats, arrays, objects, hashes, missing)

// All returns every function that is called by its name.
func All() []*Function { return all }

// Names returns the names of all functions.
func Names() (names []string) {
	for _, f := range all {
		names = append(names, f.Name)
	}
	return names
}

// Named returns the function with a name, nil if there is none.
func Named(name string) *Function {
	if i := slices.IndexFunc(all, func(f *Function) bool { return f.Name == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// Instead returns how to call the function that has a name in another language, "" if there is none.
func Instead(name string) string {
	for _, f := range all {
		if slices.Contains(strings.Fields(f.Also), name) {
			return f.Signature()
		}
	}
	return ""
}

// Arg returns argument i. The last one may be repeated.
func (f *Function) Arg(i int) Arg { return f.Args[min(i, len(f.Args)-1)] }

// arity returns how many arguments a call has at least and at most.
func (f *Function) arity() (least, most int) {
	for _, a := range f.Args {
		if !a.Optional {
			least++
		}
		most = max(most+1, a.Most)
	}
	return least, most
}

// CheckCount returns an error if a call cannot have that number of arguments.
func (f *Function) CheckCount(args int) error {
	least, most := f.arity()
	if args >= least && args <= most {
		return nil
	}
	takes, words := "", [...]string{"no", "one", "two", "three"}
	switch {
	case most == 1 && least == 1:
		takes = "one argument"
	case least == most && most < len(words):
		takes = words[least] + " arguments"
	case least == most:
		takes = fmt.Sprintf("%d arguments", most)
	case most >= len(words):
		takes = fmt.Sprintf("%d to %d arguments", least, most)
	default:
		takes = words[least] + " or " + words[most] + " arguments"
	}
	return fmt.Errorf("%s() takes %s, not %d", f.Name, takes, args)
}

// Title returns the name for messages.
func (f *Function) Title() string {
	if f.Name[0] == '[' {
		return f.Name
	}
	return f.Name + "()"
}

// Signature returns a call with the names of the arguments; those in brackets are optional.
func (f *Function) Signature() string {
	var b strings.Builder
	b.WriteString(f.Name + "(")
	for i, a := range f.Args {
		comma := ", "
		if i == 0 {
			comma = ""
		}
		if a.Optional {
			comma = "[" + comma
		}
		b.WriteString(comma + a.Name)
		if a.Most > 0 {
			b.WriteString(", …")
		}
		if a.Optional {
			b.WriteByte(']')
		}
	}
	return b.String() + ")"
}

// ResultOf returns the kinds of the result for arguments of the given kinds. It returns an error if there is none.
func (f *Function) ResultOf(args []Kinds) (Kinds, error) {
	result, null := f.Result, Kinds(0)
	for i, a := range args {
		if takes := f.Arg(i).Kinds; a.Excludes(takes) {
			return 0, fmt.Errorf("%s takes %s, not %s", f.Title(), takes, a)
		}
		null |= a & KindNull
	}
	if f.Nulls {
		null = 0
	}
	switch {
	case f.Same && args[0]&result != 0:
		return args[0]&result | null, nil
	case result&^KindText != KindNumber:
		return result | null, nil
	case result&KindText != 0:
		if result = common(args) & result; result == 0 {
			return 0, fmt.Errorf("%s cannot compare numbers with strings", f.Title())
		} else if result == KindText {
			return result | null, nil
		}
	}
	may, always := false, true // the result has the kind of an argument
	for i, a := range args {
		if f.Arg(i).Literal == "" {
			may = may || a&KindDecimal != 0
			always = always && a&^KindNull == KindDecimal
		}
	}
	switch {
	case always:
		result &= KindDecimal
	case !may:
		result &^= KindDecimal
	}
	return result | null, nil
}

// common returns the kinds that all values can have. Numbers count as one kind, and null as any.
func common(args []Kinds) Kinds {
	kinds := KindNumber | KindText
	for _, a := range args {
		if a.Excludes(KindNumber) {
			kinds &^= KindNumber
		}
		if a.Excludes(KindText) {
			kinds &^= KindText
		}
	}
	return kinds
}
