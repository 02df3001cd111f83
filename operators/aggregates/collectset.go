package aggregates

import (
	"leat/codecs"
	"leat/internal/headroom"
)

var collectSet = Function{
	Name: "collect_set", Doc: "an array of the different values in ascending order", InAnyOrder: true,
	Sorts: true, Groups: true, Type: anArray,
	bag: tallies{arranged: ascending, lists: differentValues, of: func(a *accumulator, r *reading) codecs.Value {
		slots := r.sorted().slots()
		values := headroom.Make[codecs.Value](len(slots))
		var decoded headroom.Meter
		for _, slot := range slots {
			decoded.Add(len(r.total.Key(slot)))
			values = append(values, a.keyValue(r.total.Key(slot)))
		}
		return arrayValue(len(values), func(i int) codecs.Value { return values[i] })
	}},
}
