package scalar

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/sql/internal/jsonb"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// The aggregates that list all values of a group.

// listed combines the values of all rows in the order of the call. As in Postgres, DISTINCT sorts by the arguments.
func (g *aggregation) listed(combine func([]tuple) (codecs.Value, error), values ...*Expr) *Expr {
	keys := g.Order
	if g.Distinct {
		keys = slices.Concat(keys, ascendingKeys(g.Args...))
	}
	return g.overTuples(g.Name, tupleOf(keys, true, values...), g.gives, combine)
}

func listedInArray(g *aggregation) *Expr {
	x, t := g.Args[0], g.gives
	if x.Type.Array {
		return g.listed(func(list []tuple) (codecs.Value, error) { return stackedTuples(t, list) }, x)
	}
	return g.listed(func(list []tuple) (codecs.Value, error) {
		elements := make([]codecs.Value, len(list))
		for i := range list {
			elements[i] = list[i].values[0]
		}
		return t.Pack(sqltype.List(elements)), nil
	}, x)
}

// stackedTuples returns an array with one dimension more than those in the tuples.
func stackedTuples(t sqltype.Type, list []tuple) (v codecs.Value, err error) {
	all := sqltype.Array{Lengths: append([]int{len(list)}, t.Unpack(list[0].values[0]).Lengths...)}
	for _, row := range list {
		a := t.Unpack(row.values[0])
		switch {
		case row.values[0].IsNull():
			return v, sqlstate.Errorf(sqlstate.NullValueNotAllowed, "cannot accumulate null arrays")
		case len(a.Elements) == 0:
			return v, sqlstate.Errorf(sqlstate.ArraySubscriptError, "cannot accumulate empty arrays")
		case !slices.Equal(a.Lengths, all.Lengths[1:]):
			return v, sqlstate.Errorf(sqlstate.ArraySubscriptError, "cannot accumulate arrays of different dimensionality")
		}
		all.Elements = append(all.Elements, a.Elements...)
	}
	return t.Pack(all), t.CheckDimensions(len(all.Lengths))
}

func listedInString(g *aggregation) *Expr {
	// It takes a text, so DISTINCT compares texts. Postgres also sorts by that text if ORDER BY names the same citext.
	g.Order = slices.Clone(g.Order)
	for i, k := range g.Order {
		if k.Expr.Type.User.IsCitext() && retyped(k.Expr, nil).Equal(retyped(g.Args[0], nil)) {
			g.Order[i].Expr = retyped(k.Expr, nil)
		}
	}
	g.Args[0] = retyped(g.Args[0], nil)
	g.skipNulls(g.Args[0])
	return g.listed(func(list []tuple) (codecs.Value, error) {
		var text strings.Builder
		for i, row := range list {
			if i > 0 {
				text.WriteString(row.values[1].Str)
			}
			text.WriteString(row.values[0].Str)
		}
		return codecs.Value{Kind: list[0].values[0].Kind, Str: text.String()}, nil
	}, g.Args...)
}

func listedInJSON(g *aggregation) *Expr {
	return g.listed(mergedJSON(codecs.Array), g.call("jsonb_build_array", g.Args...))
}

func listedInObject(g *aggregation) *Expr {
	return g.listed(mergedJSON(codecs.Object), g.call("jsonb_build_object", g.Args...))
}

// mergedJSON combines tuples with arrays or with objects into one.
func mergedJSON(kind codecs.Kind) func([]tuple) (codecs.Value, error) {
	return func(list []tuple) (codecs.Value, error) {
		parts := make([]codecs.Tree, 0, len(list))
		for _, row := range list {
			parts = append(parts, jsonb.Parts(row.values[0])...)
		}
		return jsonb.Build(kind, parts)
	}
}
