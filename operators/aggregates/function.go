package aggregates

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
)

// Functions has the aggregate functions of specs, in the order of the manual.
var Functions = []*Function{
	&count, &sum, &average, &least, &greatest, &leastK, &greatestK, &deviation, &correlation,
	&first, &last, &firstValue, &lastValue, &leastBy, &greatestBy,
	&countDistinct, &approxCountDistinct, &percentile, &continuousPercentile, &approxPercentile, &mode, &topK,
	&collect, &collectSet, &stringAgg, &boolAnd, &boolOr, &bitAnd, &bitOr, &bitXor,
}

// Function describes an aggregate function. The parser and the binder of queries, the groups, the state log, the manual
// and the console ask it, so a new function is one value in a file of its own and a line in Functions.
type Function struct {
	Name   string
	Second *Second // the argument after the value; nil = none
	Doc    string  // what the manual says, in Markdown

	CountsRows bool // it can be called without an argument
	Numbers    bool // all arguments are numbers
	Nulls      bool // it takes rows without a value too
	AnyLength  bool // it keeps no texts, so they can be longer than MaxTextBytes
	InAnyOrder bool // the order in which values are added never changes the result
	rounds     bool // the result depends on how the values were divided among partials
	ForSQL     bool // see sqlFunctions
	notated    bool // the second argument is Spec.Notations

	// Only is the kind that all values must have, or Missing for any. A number that equals an Int counts as one.
	Only codecs.Kind

	// What the function does with the values of its first argument. The caller converts those that codecs.Compare would
	// not compare by value, such as intervals, and sets Spec.Result.
	Sorts     bool // their order matters, and the result consists of some of them
	Groups    bool // it matters which of them are equal
	Intervals bool // it takes intervals as well as numbers

	// Type returns the type of the result.
	Type func(x Argument) *codecs.Type

	// What the function keeps of a group: a fixed number of words, or a bag. One of them is nil.
	words words
	bag   contents
	// What it keeps instead if rows can be retracted: words, or the values with their numbers. A bag that is tallies can
	// stay what it is. If there is none of them, the function cannot follow changes.
	ofTables reversible
	counted  *tallies
	// Instead is what to write for a table if the function cannot follow changes.
	Instead string
}

// HasFixedSize reports whether the state of a group does not grow with its rows.
func (f *Function) HasFixedSize() bool { return f.bag == nil }

// FollowsTables reports whether rows can be retracted from the function.
func (f *Function) FollowsTables() bool { return f.ofTables != nil || f.tableBag() != nil }

// tableBag returns the bag for rows that can be retracted, nil if there is none.
func (f *Function) tableBag() *tallies {
	if t, ok := f.bag.(tallies); ok {
		return &t
	}
	return f.counted
}

// Named returns the function with a name, nil if there is none.
func Named(name string) *Function {
	for _, list := range [...][]*Function{Functions, sqlFunctions} {
		for _, f := range list {
			if f.Name == name {
				return f
			}
		}
	}
	return nil
}

// Argument is what is known of the first argument of a call before there are rows.
type Argument struct {
	// Type is the type of the values. For a function that takes only numbers, it is that of their sum.
	Type *codecs.Type
}

// Second describes the second argument of a function: an expression, or a constant number or string.
type Second struct {
	Name    string // of the member in the list form of aggregates
	Meaning string // for error messages; %s is the name of the function
	// The bounds of a number, and how many digits it has at most after the decimal point. Max is 0 for an expression.
	Min, Max int64
	Digits   int
	IsText   bool // it is a string, see Spec.Separator
	// IsPercent means that the number may also be written like "0.5%".
	IsPercent bool
}

// SecondNames returns the names of all second arguments.
func SecondNames() (names []string) {
	for _, f := range Functions {
		if f.Second != nil && !slices.Contains(names, f.Second.Name) {
			names = append(names, f.Second.Name)
		}
	}
	return names
}

// IsNumber reports whether the argument is a number and not an expression.
func (s *Second) IsNumber() bool { return s.Max > 0 }

// IsExpr reports whether the argument may differ from row to row.
func (s *Second) IsExpr() bool { return !s.IsNumber() && !s.IsText }

// Constant returns Spec.Param and Spec.Separator for an argument that is not an expression. ok is false if the function
// does not accept it.
func (s *Second) Constant(v codecs.Value) (param int64, separator string, ok bool) {
	if s.IsText {
		return 0, v.Str, v.Kind == codecs.String && len(v.Str) <= maxSeparatorBytes
	}
	if digits, found := strings.CutSuffix(v.Str, "%"); found && s.IsPercent && v.Kind == codecs.String {
		v, _ = codecs.ParseNumber(digits)
	}
	param, ok = s.Param(v)
	return param, "", ok
}

// Param returns a number as an integer, in units of its last digit. ok is false if the function does not accept it.
func (s *Second) Param(v codecs.Value) (param int64, ok bool) {
	if !v.IsNumber() || s.Digits == 0 && v.Kind != codecs.Int {
		return 0, false
	}
	unit := math.Pow10(s.Digits)
	n := math.Round(v.AsFloat() * unit)
	return int64(n), n >= float64(s.Min)*unit && n <= float64(s.Max)*unit && n/unit == v.AsFloat()
}

// Text is the reverse of Param.
func (s *Second) Text(param int64) string {
	return strconv.FormatFloat(float64(param)/math.Pow10(s.Digits), 'f', -1, 64)
}

// Arguments returns the arguments in parentheses, as the manual has them.
func (f *Function) Arguments() string {
	switch {
	case f.Second == nil:
		return "(x)"
	case !f.Second.IsExpr():
		return "(x, " + f.Second.Name + ")"
	}
	return "(x, y)"
}

// SecondMeaning says what the second argument has to be.
func (f *Function) SecondMeaning() string { return fmt.Sprintf(f.Second.Meaning, f.Name) }

// The types of results.

func anInteger(Argument) *codecs.Type { return codecs.ScalarType(codecs.Kinds(codecs.Int)) }

func aFloat(Argument) *codecs.Type { return codecs.ScalarType(codecs.Kinds(codecs.Null, codecs.Float)) }

// aScalar returns the type of a result that has one kind, or is null.
func aScalar(kind codecs.Kind) func(Argument) *codecs.Type {
	return func(Argument) *codecs.Type { return codecs.ScalarType(codecs.Kinds(codecs.Null, kind)) }
}

// oneOfThem is the type of a result that is one of the values, or null.
func oneOfThem(x Argument) *codecs.Type { return x.Type.With(codecs.Kinds(codecs.Null)) }

// likeThem is like oneOfThem for a result that is computed, and so need not fit the declared type of the values.
func likeThem(x Argument) *codecs.Type { return oneOfThem(x).WithDeclared("") }

// anArray is the type of an array of values.
func anArray(x Argument) *codecs.Type {
	return arrayOf(x.Type.Without(codecs.Kinds(codecs.Null, codecs.Missing)))
}

func arrayOf(items *codecs.Type) *codecs.Type {
	return &codecs.Type{Kinds: codecs.Kinds(codecs.Array), Items: items}
}
