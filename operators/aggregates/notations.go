package aggregates

import (
	"bytes"
	"slices"

	"leat/codecs"
)

// Equal values may be written differently, as the intervals "P30D" and "P1M" are. They are grouped by something that
// they have in common, but the output has one of the values themselves. It is the least one among the rows that exist,
// so it does not depend on their order.

// notationsOf returns the aggregate that keeps the values of Spec.Notations. Its own result is never computed.
func notationsOf(s Spec) Spec {
	n := Spec{Fn: collectSet.Name, Filter: s.Filter, FilterText: s.FilterText, Text: s.Text, placement: s.placement}
	if !s.removed {
		n.Arg = s.Notations
	}
	return n
}

// withNotations returns a copy of specs that is followed by the aggregates for their notations.
func withNotations(specs []Spec) []Spec {
	all := slices.Clone(specs)
	for i, s := range specs {
		if fn := Named(s.Fn); fn != nil && fn.notated && !s.removed {
			all[i].Notations, all[i].By = s.By, nil
		}
		if all[i].Notations != nil {
			all = append(all, notationsOf(all[i]))
		}
	}
	return all
}

// leastFrom returns a function that finds the least value of an aggregate of notationsOf that is not below a key. There
// must be one.
func (a *accumulator) leastFrom(parts []Partial) func(from []byte) []byte {
	if a.sets != nil {
		parts = parts[:1] // the common slot
		a.settle(parts[0])
		if s := parts[0].bag(a).set; s != nil {
			return func(from []byte) []byte {
				for member := range a.sets.members.Scan(a.sets.key(s, 0), from) {
					return bytes.Clone(member)
				}
				return from
			}
		}
	}
	r := a.read(parts)
	sorted := r.sorted()
	r.finish(a, parts)
	return func(from []byte) []byte { return r.total.Key(sorted.from(r.total, from)) }
}

// WriteKeys replaces the keys of a group by the results of the aggregates with Spec.OfKey. keys begins with their
// columns.
func (l *List) WriteKeys(keys []codecs.Column, row int, parts []Partial) {
	for _, i := range l.ofKeys {
		if v, err := l.resultOf(&l.all[i], parts); err == nil && !v.IsNull() {
			keys[l.all[i].ofKey-1].Set(row, v)
		}
	}
}
