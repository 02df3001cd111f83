package codecs

import "strings"

// maxJoined is the maximum number of results of Path.Joined.
const maxJoined = 16

// Joined returns alternative paths for records whose member names contain dots: for the path log.level, the single
// member "log.level". They apply if the path itself leads nowhere. If several of them lead to a value, the first one
// counts, which is the one with the shortest first name. leads reports whether records can have a path.
func (p Path) Joined(leads func(Path) bool) []Path {
	var found []Path
	tries := 16 * maxJoined
	var extend func(before, rest []Step, joined bool)
	extend = func(before, rest []Step, joined bool) {
		if len(rest) == 0 && joined && len(found) < maxJoined {
			found = append(found, NewPath(before...))
		}
		name := ""
		for n, s := range rest {
			if n > 0 && s.IsIndex || tries == 0 {
				return
			}
			step := s
			if !s.IsIndex {
				name += "." + s.Member
				step.Member = strings.TrimPrefix(name, ".")
			}
			tries--
			if next := append(before[:len(before):len(before)], step); leads(NewPath(next...)) {
				extend(next, rest[n+1:], joined || n > 0)
			}
			if s.IsIndex {
				return
			}
		}
	}
	extend(nil, p.steps, false)
	return found
}

// DecodeJoined returns a decoder that also tries the alternatives of the paths (see Path.Joined). make returns a
// decoder of the format for the given paths.
func DecodeJoined(paths []Path, leads func(Path) bool, make func(paths []Path) Decoder) Decoder {
	all := withoutElements(paths, func(array Path) bool { return array.hasJoinedElements(leads) })
	d := &joinedDecoder{width: len(paths)}
	for k, p := range paths {
		if len(p.steps) < 2 {
			continue
		}
		for _, other := range p.Joined(leads) {
			d.stands = append(d.stands, [2]int{k, len(all)})
			all = append(all, other)
		}
	}
	d.Decoder = make(all)
	if len(d.stands) == 0 {
		return d.Decoder
	}
	return d
}

type joinedDecoder struct {
	Decoder
	width  int
	stands [][2]int // pairs of a column and the column of an alternative path
}

// Decode implements Decoder.
func (d *joinedDecoder) Decode(values [][]byte, into *Columns) []RowError {
	bad := d.Decoder.Decode(values, into)
	for _, s := range d.stands {
		for row := range into.Rows {
			if into.Cols[s[0]].Kinds[row] == Missing {
				into.Cols[s[0]].Set(row, into.Cols[s[1]].Value(row))
			}
		}
	}
	for k := d.width; k < len(into.Cols); k++ { // strings in them would outlive the batch
		into.Cols[k].reset(0)
	}
	into.Cols = into.Cols[:d.width]
	return bad
}

// formatDecoder returns the format's own decoder inside a result of DecodeJoined.
func formatDecoder(d Decoder) Decoder {
	if joined, is := d.(*joinedDecoder); is {
		return joined.Decoder
	}
	return d
}

// KeepDetails makes a decoder attach a Detail to the values that need one, if its format has any.
func KeepDetails(d Decoder) {
	if binary, is := formatDecoder(d).(interface{ KeepDetails() }); is {
		binary.KeepDetails()
	}
}
