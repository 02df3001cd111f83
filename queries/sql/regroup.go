package sql

import (
	"slices"

	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
)

// regrouped groups a result by the outputs in Options.UniqueBy, so that they become the key of its rows. A citext is
// grouped by its spelling, because the key of a sink has that.
func (b *binder) regrouped(r result) result {
	if b.UniqueBy == nil {
		return r
	}
	r = b.projected(r)
	var op logical.Aggregate
	for _, name := range b.UniqueBy {
		for i, f := range r.fields {
			if f.name == name {
				key := b.output(field{name: name, value: scalar.WithUserType(f.value, nil)})
				op.Keys = append(op.Keys, key)
				r.fields[i].value = scalar.WithUserType(key.Column, f.value.Type.User)
			}
		}
	}
	for i, f := range r.fields {
		if !slices.Contains(b.UniqueBy, f.name) {
			r.fields[i].value = b.AddCall(&op.Calls, "any_value", lasting(f.value))
		}
	}
	return result{rows: b.New(op, r.rows), fields: r.fields}
}
