package aggregates

import "leat/codecs"

var collectSet = Function{
	Name: "collect_set", Doc: "an array of the different values in ascending order", InAnyOrder: true, Type: anArray,
	bag: tallies{arranged: ascending, lists: differentValues, of: func(a *accumulator, r *reading) codecs.Value {
		slots := r.sorted().slots()
		values := make([]codecs.Value, len(slots))
		for i, slot := range slots {
			values[i] = a.keyValue(r.total.Key(slot))
		}
		return arrayValue(len(values), func(i int) codecs.Value { return values[i] })
	}},
}
