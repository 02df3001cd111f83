package functions

import (
	"bytes"
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"leat/codecs"
)

// An expression for the elements of an array is evaluated with # for the element, .a for one of its members, and other
// names for fields of the surrounding row.

var (
	list = Arg{Name: "list", Kinds: KindArray}
	each = Arg{Name: "x", Kinds: KindAny, Element: true}
	test = Arg{Name: "condition", Kinds: KindBool, Element: true}
)

var arrays = []*Function{
	{Name: "any", Args: []Arg{list, test}, Result: KindBool | KindNull, Eval: decides(true), Doc: quantified},
	{Name: "all", Args: []Arg{list, test}, Result: KindBool | KindNull, Eval: decides(false), Doc: quantified},
	{Name: "map", Also: "transform", Args: []Arg{list, each}, Result: KindArray, Eval: Each(mapped), Type: listOfSecond,
		Doc: "an array with x for each element"},
	{Name: "sum", Args: []Arg{list, {Name: "x", Kinds: KindNumber, Element: true, Optional: true}}, Result: KindNumber,
		Eval: Each(sum),
		Doc:  "the sum of the elements, or of x for each, without nulls; 0 for none. In `aggregate`, the outermost `sum` is always the aggregate"},
	{Name: "filter", Also: "array_filter", Args: []Arg{list, test}, Result: KindArray, Eval: Each(filter), Elements: true,
		Type: listOfSame, Doc: "the elements for which the condition is true"},
	{Name: "find", Args: []Arg{list, test}, Result: KindAny, Eval: Each(find), Elements: true, Type: typeOfElement,
		Doc: "the first such element, or null: `find(attributes, .key == \"host\").value`"},
	{Name: "flatten", Also: "array_flatten flat", Args: []Arg{list}, Result: KindArray, Eval: Each(flatten),
		Elements: true, Type: typeOfFlatten,
		Doc: "concatenates the arrays in an array, and skips nulls: `flatten(map(orders, .lines))`"},
	{Name: "reduce", Also: "fold array_reduce", Args: []Arg{list, each, anything("start").optional()}, Result: KindAny,
		Eval: Each(reduce), Elements: true,
		Doc: "combines the elements: `reduce(list, #acc * #)` is their product. `#acc` is the result so far, which begins with `start` or the first element"},
	{Name: "sort", Also: "array_sort", Args: []Arg{list, order}, Result: KindArray, Eval: Each(sorted), Elements: true,
		Type: listOfSame, Doc: sorting},
	{Name: "sortBy", Args: []Arg{list, each, order}, Result: KindArray, Eval: Each(sorted), Elements: true,
		Type: listOfSame, Doc: sorting},
	{Name: "uniq", Also: "distinct array_distinct dedupe unique", Args: []Arg{list}, Result: KindArray, Eval: Each(uniq),
		Elements: true, Type: listOfSame, Doc: "the different elements, each where it occurs first"},
	{Name: "join", Also: "array_join array_to_string concat_ws", Args: []Arg{list, text("sep").optional()},
		Result: KindText, Eval: Each(join), Elements: true,
		Doc: "a text of the elements, without nulls, with `sep` between them"},
	{Name: "concat", Also: "array_concat", Args: []Arg{joined("x"), joined("y").upTo(maxArguments)},
		Result: KindText | KindArray, Same: true, Eval: Two(concat), Type: textOrList,
		Doc: "concatenates arrays, or strings"},
}

const quantified = "whether the condition is true for an element, or for all, as in `any(lines, .price > 10)`: " +
	"`.price` is a field of the element, `#` the element itself, and other names are fields of the row"

// decides returns the function that combines the results of a condition over the elements: with "or" if decisive is
// true, with "and" if it is false.
func decides(decisive bool) Each {
	return func(l List) (codecs.Value, error) {
		result := codecs.BoolValue(!decisive)
		for i := range l.Len() {
			switch v, err := l.Value(i); {
			case err != nil:
				return v, err
			case v.IsNull():
				result = codecs.NullValue()
			case v.Bool() == decisive:
				return v, nil
			}
		}
		return result, nil
	}
}

// sum adds the values that are not null, from first to last; 0 without any.
func sum(l List) (codecs.Value, error) {
	total := codecs.IntValue(0)
	for i := range l.Len() {
		v, err := l.Value(i)
		switch {
		case err != nil:
			return v, err
		case v.IsNull():
			continue
		case !v.IsNumber():
			return v, fmt.Errorf("sum() of %s%s", v.Kind, TextHint(v))
		}
		if total, err = Add.Apply(total, v); err != nil {
			return total, err
		}
	}
	return total, nil
}

var errTooMany = fmt.Errorf("the array has more than %d bytes", MaxText)

// arrayWriter makes the text of an array.
type arrayWriter struct{ text []byte }

func (w *arrayWriter) add(v codecs.Value) error {
	w.append(v)
	if len(w.text) > MaxText {
		return errTooMany
	}
	return nil
}

// append is add for an array that is not longer than one that exists.
func (w *arrayWriter) append(v codecs.Value) {
	if len(w.text) == 0 {
		w.text = append(w.text, '[')
	} else {
		w.text = append(w.text, ',')
	}
	w.text = codecs.AppendElement(w.text, v)
}

func (w *arrayWriter) value() codecs.Value {
	if len(w.text) == 0 {
		return codecs.ArrayValue("[]")
	}
	return codecs.ArrayValue(string(append(w.text, ']')))
}

func mapped(l List) (codecs.Value, error) {
	var w arrayWriter
	for i := range l.Len() {
		v, err := l.Value(i)
		if err != nil {
			return v, err
		}
		before := len(w.text)
		if err = w.add(v); err == nil {
			err = l.Spend(len(w.text) - before)
		}
		if err != nil {
			return v, err
		}
	}
	return w.value(), nil
}

// Element is the name of the functions that ElementAt returns.
const Element = "[]"

// ElementAt returns the function that takes the value for one element, null if there is none. A negative index counts
// from the end.
func ElementAt(index int) *Function {
	eval := func(l List) (codecs.Value, error) {
		i := index
		if i < 0 {
			i += l.Len()
		}
		if i < 0 || i >= l.Len() {
			return codecs.NullValue(), nil
		}
		v, err := l.Value(i)
		return v.Clone(), err // the memory of the elements is reused
	}
	return &Function{Name: Element, Args: []Arg{list, each}, Result: KindAny, Eval: Each(eval)}
}

const sorting = "sorts the elements by their values, or by x. The order is null, false, true, numbers, strings, and " +
	"`\"desc\"` reverses it"

var order = text("order").optional()

func joined(name string) Arg { return Arg{Name: name, Kinds: KindText | KindArray} }

func filter(l List) (codecs.Value, error) {
	var w arrayWriter
	for i := range l.Len() {
		v, err := l.Value(i)
		if err == nil && v.Bool() {
			err = w.add(l.Element(i))
		}
		if err != nil {
			return v, err
		}
	}
	return w.value(), l.Spend(len(w.text))
}

func find(l List) (codecs.Value, error) {
	for i := range l.Len() {
		v, err := l.Value(i)
		if err != nil {
			return v, err
		}
		if v.Bool() {
			return l.Element(i).Clone(), nil // the memory of the elements is reused
		}
	}
	return codecs.NullValue(), nil
}

// flatten removes one level. Its result is no longer than its argument.
func flatten(l List) (codecs.Value, error) {
	var parts []string
	for i := range l.Len() {
		v := l.Element(i)
		if v.IsNull() {
			continue
		}
		if v.Kind != codecs.Array {
			return v, fmt.Errorf("flatten() takes an array of arrays, and an element is %s", v.Kind)
		}
		if text := codecs.AppendElement(nil, v.WithoutDetail()); len(text) > len("[]") {
			parts = append(parts, string(text[1:len(text)-1]))
		}
	}
	return codecs.ArrayValue("[" + strings.Join(parts, ",") + "]"), nil
}

func reduce(l List) (codecs.Value, error) {
	result, from := l.Arg(2), 0
	if result.Kind == codecs.Missing && l.Len() > 0 {
		result, from = l.Element(0), 1
	}
	for i := from; i < l.Len(); i++ {
		l.Accumulate(i, result)
		v, err := l.Value(i)
		if err != nil {
			return v, err
		}
		result = v
		l.Accumulate(i, codecs.Value{}) // otherwise all intermediate results would stay in memory
	}
	return result.Clone(), nil // the memory of the elements is reused
}

// keyBlockBytes is the size from which a block of memory takes no further keys, so that large blocks are never copied.
const keyBlockBytes = 4 << 10

// keysOf computes the keys of all elements. It spends the work of sorting them while it does so, which also bounds
// their memory: 1,000 keys can have about 50 MB together.
func keysOf(l List) ([][]byte, error) {
	keys, block := make([][]byte, l.Len()), []byte(nil)
	comparisons := 1 + bits.Len(uint(l.Len()))
	for i := range l.Len() {
		v, err := l.Value(i)
		if err != nil {
			return nil, err
		}
		if len(block) > keyBlockBytes {
			block = make([]byte, 0, keyBlockBytes+keyBlockBytes/4)
		}
		from := len(block)
		block = codecs.AppendKey(block, v)
		if err := l.Spend((len(block) - from) * comparisons); err != nil {
			return nil, err
		}
		keys[i] = block[from:]
	}
	return keys, nil
}

// sorted returns the elements in the order of their values. Elements with equal values keep their order.
func sorted(l List) (codecs.Value, error) {
	sign, way := 1, codecs.Value{}
	for i := 1; i <= 2; i++ {
		if v := l.Arg(i); v.Kind != codecs.Missing {
			way = v
		}
	}
	switch {
	case way.Kind == codecs.String && way.Str == "desc":
		sign = -1
	case way.Kind != codecs.Missing && way.Str != "asc":
		return way, fmt.Errorf(`the order must be "asc" or "desc", not %s`, codecs.AppendJSON(nil, way))
	}
	k, err := keysOf(l)
	if err != nil {
		return codecs.Value{}, err
	}
	places := make([]int, l.Len())
	for i := range places {
		places[i] = i
	}
	slices.SortStableFunc(places, func(a, b int) int { return sign * bytes.Compare(k[a], k[b]) })
	var w arrayWriter
	for _, i := range places {
		if err := w.add(l.Element(i)); err != nil {
			return codecs.Value{}, err
		}
	}
	return w.value(), nil
}

func uniq(l List) (codecs.Value, error) {
	k, err := keysOf(l)
	if err != nil {
		return codecs.Value{}, err
	}
	var w arrayWriter
	seen := make(map[string]struct{}, l.Len())
	for i := range l.Len() {
		if _, again := seen[string(k[i])]; again {
			continue
		}
		seen[string(k[i])] = struct{}{}
		if err := w.add(l.Element(i)); err != nil {
			return codecs.Value{}, err
		}
	}
	return w.value(), nil
}

func join(l List) (codecs.Value, error) {
	var made []byte
	separator := ""
	for i := range l.Len() {
		v := l.Element(i)
		if v.IsNull() {
			continue
		}
		made = append(made, separator...)
		separator = l.Arg(1).Str
		if v.Kind == codecs.String {
			made = append(made, v.Str...)
		} else {
			made = codecs.AppendJSON(made, v)
		}
		if len(made) > MaxText {
			return v, errTooLong
		}
	}
	return codecs.StringValue(string(made)), nil
}

// concat joins two texts, or two arrays by their JSON text.
func concat(x, y codecs.Value) (codecs.Value, error) {
	if x.Kind != codecs.Array || y.Kind != codecs.Array {
		return Add.Apply(x, y)
	}
	a, b := strings.TrimSpace(x.Str), strings.TrimSpace(y.Str)
	switch {
	case strings.TrimSpace(a[1:len(a)-1]) == "":
		return y, nil
	case strings.TrimSpace(b[1:len(b)-1]) == "":
		return x, nil
	case len(a)+len(b) > MaxText:
		return x, errTooMany
	}
	return codecs.ArrayValue(a[:len(a)-1] + "," + b[1:]), nil
}
