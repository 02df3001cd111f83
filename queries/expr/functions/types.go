package functions

import (
	"cmp"
	"slices"

	"leat/codecs"
)

// The functions in this file are values of Function.Type.

// Operand is what is known of an argument before the call runs.
type Operand struct {
	*codecs.Type
	Literal codecs.Value // Missing if the argument is not a literal
}

var (
	absent = codecs.Kinds(codecs.Missing)
	null   = codecs.Kinds(codecs.Null)
)

func textType() *codecs.Type { return codecs.ScalarType(codecs.Kinds(codecs.String)) }

// arrayType returns the type of arrays. items is nil if it is unknown.
func arrayType(items *codecs.Type) *codecs.Type {
	return &codecs.Type{Kinds: codecs.Kinds(codecs.Array), Items: items}
}

// mapType returns the type of objects whose members have any names. values is nil if it is unknown.
func mapType(values *codecs.Type) *codecs.Type {
	return &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Values: values}
}

// written returns the type that values have in an array or object, where a missing one is written as null.
func written(t *codecs.Type) *codecs.Type {
	if !t.Kinds.Has(codecs.Missing) {
		return t
	}
	return t.Without(absent).With(null)
}

// anyOf returns the type of values that have one of several types, nil if one of them is nil.
func anyOf[T any](list []T, typeOf func(T) *codecs.Type) *codecs.Type {
	all := &codecs.Type{}
	for _, x := range list {
		t := typeOf(x)
		if t == nil {
			return nil
		}
		all = all.Merged(t)
	}
	return all
}

func listOfTexts([]Operand) *codecs.Type { return arrayType(textType()) }

func listOfSecond(args []Operand) *codecs.Type { return arrayType(written(args[1].Type)) }

// listOfSame is for functions that select or arrange the elements of an array.
func listOfSame(args []Operand) *codecs.Type { return arrayType(args[0].Items) }

func typeOfElement(args []Operand) *codecs.Type { return cmp.Or(args[0].Items, codecs.UnknownType()) }

func typeOfFlatten(args []Operand) *codecs.Type { return arrayType(typeOfElement(args).Items) }

func listOfArguments(args []Operand) *codecs.Type {
	t := arrayType(anyOf(args, func(a Operand) *codecs.Type { return written(a.Type) }))
	if len(args) == 2 {
		t.Second = written(args[1].Type)
	}
	return t
}

// textOrList is for functions that make a text of texts and an array of arrays. Integer arguments are ignored.
func textOrList(args []Operand) *codecs.Type {
	kinds := codecs.Kinds(codecs.String, codecs.Array)
	for _, a := range args {
		if a.Kinds&kinds != 0 {
			kinds &= a.Kinds
		}
	}
	t := codecs.ScalarType(kinds)
	if kinds.Has(codecs.Array) {
		t.Items = anyOf(args, func(a Operand) *codecs.Type {
			if !a.Kinds.Has(codecs.Array) {
				return &codecs.Type{}
			}
			return a.Items
		})
	}
	return t
}

// typeOfSlice takes a value of an unknown kind for a text, because arrays are rarely sliced.
func typeOfSlice(args []Operand) *codecs.Type {
	if args[0].Anything() {
		return textType()
	}
	return textOrList(args[:1])
}

// oneOfThem is for functions that return one of their arguments. If one is of an unknown kind, Result decides.
func oneOfThem(args []Operand) *codecs.Type {
	t := anyOf(args, func(a Operand) *codecs.Type { return a.Type })
	if t.Kinds.Values()&^(KindNumber|KindText).Set()&^codecs.AnyInt != 0 {
		return nil
	}
	return t.Without(null | absent)
}

// typeOfObject is for {name: x}, whose arguments are names and values in turn.
func typeOfObject(args []Operand) *codecs.Type {
	members := slices.Collect(slices.Chunk(args, 2))
	var fields []codecs.TypeField
	for _, m := range members {
		if m[0].Literal.Kind != codecs.String {
			return mapType(anyOf(members, func(m []Operand) *codecs.Type { return written(m[1].Type) }))
		}
		fields = append(fields, codecs.TypeField{Name: m[0].Literal.Str, Type: written(m[1].Type)})
	}
	return recordType(fields)
}

func typeOfMerge(args []Operand) *codecs.Type {
	var fields []codecs.TypeField
	for _, a := range args {
		if a.Fields == nil {
			return mapType(anyOf(args, Operand.AnyMember))
		}
		fields = append(fields, a.Fields...)
	}
	return recordType(fields)
}

// recordType returns the type of objects with some members. A member replaces an earlier one of the same name, unless
// it is missing.
func recordType(members []codecs.TypeField) *codecs.Type {
	fields, places := []codecs.TypeField{}, map[string]int{}
	for _, m := range members {
		switch i, known := places[m.Name]; {
		case !known:
			places[m.Name], fields = len(fields), append(fields, codecs.TypeField{Name: m.Name, Type: m.Type})
		case m.Type.Kinds.Has(codecs.Missing):
			fields[i].Type = fields[i].Type.Merged(m.Type.Without(absent))
		default:
			fields[i].Type = m.Type
		}
	}
	return &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Fields: fields}
}

func listOfValues(args []Operand) *codecs.Type { return arrayType(args[0].AnyMember()) }

func listOfPairs(args []Operand) *codecs.Type {
	value := cmp.Or(args[0].AnyMember(), codecs.UnknownType())
	return arrayType(listOfArguments([]Operand{{Type: textType()}, {Type: value}}))
}

func typeFromPairs(args []Operand) *codecs.Type {
	pair := args[0].Items
	switch {
	case pair == nil:
		return mapType(nil)
	case !pair.Kinds.Has(codecs.Array): // only an empty list gives a result
		return mapType(&codecs.Type{})
	}
	return mapType(cmp.Or(pair.Second, pair.Items))
}

func typeOfGet(args []Operand) *codecs.Type {
	of, key := args[0], args[1]
	if key.Literal.Kind == codecs.String {
		t, err := of.At(codecs.MemberPath(key.Literal.Str))
		if err != nil {
			return codecs.ScalarType(null)
		}
		return written(t)
	}
	var found []*codecs.Type
	if of.Kinds.Has(codecs.Object) && key.Kinds.Has(codecs.String) {
		found = append(found, of.AnyMember())
	}
	if of.Kinds.Has(codecs.Array) && key.Kinds&codecs.AnyInt != 0 {
		found = append(found, of.Items)
	}
	return cmp.Or(anyOf(found, func(t *codecs.Type) *codecs.Type { return t }), codecs.UnknownType()).With(null)
}
