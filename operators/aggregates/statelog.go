package aggregates

// Release 0.3 has all accumulators of a partial in one slot, and the values of large bags as values.go says.

// Adopt adds a slot that List.Restore has filled to a Stored group. first says that common is still empty. ordered has
// to be empty, and is not used unless HasOrdered.
func (s *Stored) Adopt(common, ordered, old Partial, first bool) {
	for i := range s.all {
		a, into := &s.all[i], ordered
		if a.common {
			into = common
		}
		if a.bag != nil || a.common && !first {
			a.join(into.Groups, into.Slot, old)
			continue
		}
		r := readerOf(a.words.append(nil, old.Groups, old.words(a)))
		a.words.restore(&r, into.Groups, into.words(a))
	}
}
