package aggregates

import (
	"bytes"

	"leat/codecs"
	"leat/internal/headroom"
)

// The results of functions over tables, from the values of a group and their numbers. Values are in the form of group
// keys, because it does not matter which of several equal ones came first.

// arrangedFor returns the arrangement in which the greatest or the smallest values come first.
func arrangedFor(greatest bool) arrangement {
	if greatest {
		return descending
	}
	return ascending
}

func countedExtreme(greatest bool) *tallies {
	return &tallies{arranged: arrangedFor(greatest), of: func(a *accumulator, r *reading) codecs.Value {
		if r.total.live() == 0 {
			return codecs.NullValue()
		}
		return a.keyValue(r.total.Key(r.extreme(greatest)))
	}}
}

// extreme returns the slot of the smallest or the greatest value. There must be one.
func (r *reading) extreme(greatest bool) uint32 {
	slots := r.total.slots()
	best := slots[0]
	for _, slot := range slots[1:] {
		if (bytes.Compare(r.total.Key(slot), r.total.Key(best)) > 0) == greatest {
			best = slot
		}
	}
	return best
}

// countedBy is for min_by and max_by. Of rows with equal second arguments, it chooses the smallest value.
func countedBy(greatest bool) *tallies {
	return &tallies{by: true, arranged: arrangedFor(greatest), of: func(a *accumulator, r *reading) codecs.Value {
		if r.total.live() == 0 {
			return codecs.NullValue()
		}
		key := r.total.Key(r.extreme(greatest))
		_, value, _ := codecs.DecodeKey(key)
		if greatest {
			by := key[:len(key)-len(value)]
			key = r.total.Key(r.sorted().from(r.total, by))
			value = key[len(by):]
		}
		return a.keyValue(value)
	}}
}

// countedRanks is for min_k and max_k, and for collect, which has no k.
func countedRanks(greatest bool, lists listing) *tallies {
	return &tallies{arranged: arrangedFor(greatest), lists: lists, of: func(a *accumulator, r *reading) codecs.Value {
		slots := r.sorted().slots()
		var values []codecs.Value
		var decoded headroom.Meter
		for i := range slots {
			slot := slots[i]
			if greatest {
				slot = slots[len(slots)-1-i]
			}
			for n := r.total.words[slot]; n > 0 && (a.param == 0 || int64(len(values)) < a.param); n-- {
				decoded.Add(len(r.total.Key(slot)))
				values = append(headroom.Grow(values, 1), a.keyValue(r.total.Key(slot)))
			}
		}
		return a.listed(len(values), func(i int) codecs.Value { return values[i] })
	}}
}
