package timepattern

import (
	_ "embed"
	"fmt"
	"strings"
	"sync"
	"time"

	"leat/codecs"
)

// offsetStyle is a notation for offsets from UTC.
type offsetStyle struct {
	prefix      string // before the sign
	zero        string // the whole text for UTC; "" = it is written like other offsets
	separator   string // between hours, minutes and seconds
	shortHour   bool   // no 0 in front of the hours
	least, most int    // how many of hours, minutes and seconds there are; those after least are left out if they are 0
}

// fullOffset is the notation of ISO 8601, and that of offsets in the identifiers of zones.
var fullOffset = offsetStyle{separator: ":", least: 2, most: 3}

func (it *item) offsetStyle() offsetStyle {
	count := it.count
	switch {
	case it.letter == 'O' && count == 1:
		return offsetStyle{prefix: "GMT", zero: "GMT", separator: ":", shortHour: true, least: 1, most: 3}
	case it.letter == 'O', it.letter == 'Z' && count == 4:
		return offsetStyle{prefix: "GMT", zero: "GMT", separator: ":", least: 2, most: 3}
	case it.letter == 'Z' && count < 4:
		return offsetStyle{least: 2, most: 2}
	}
	s := offsetStyle{least: min(count, 2), most: 2 + count/4}
	if count == 3 || count == 5 {
		s.separator = ":"
	}
	if it.letter != 'x' {
		s.zero = "Z"
	}
	return s
}

func (s offsetStyle) append(dst []byte, seconds int) []byte {
	sign := byte('+')
	if s.most < 3 {
		seconds -= seconds % 60
	}
	switch {
	case seconds == 0 && s.zero != "":
		return append(dst, s.zero...)
	case seconds < 0:
		sign, seconds = '-', -seconds
	}
	dst = append(append(dst, s.prefix...), sign)
	if s.shortHour {
		dst = appendDigits(dst, int64(seconds/3600), 1)
	} else {
		dst = appendDigits(dst, int64(seconds/3600), 2)
	}
	if s.least > 1 || seconds%3600 != 0 {
		dst = appendDigits(append(dst, s.separator...), int64(seconds/60%60), 2)
	}
	if seconds%60 != 0 {
		dst = appendDigits(append(dst, s.separator...), int64(seconds%60), 2)
	}
	return dst
}

// read reads an offset at the beginning of a text.
func (s offsetStyle) read(text string) (seconds int64, rest string, ok bool) {
	rest, ok = strings.CutPrefix(text, s.prefix)
	if !ok || rest == "" || rest[0] != '+' && rest[0] != '-' {
		rest, ok = strings.CutPrefix(text, s.zero)
		return 0, rest, ok && s.zero != ""
	}
	negative, parts := rest[0] == '-', 0
	rest = rest[1:]
	for unit := int64(3600); parts < s.most; unit, parts = unit/60, parts+1 {
		digits, separated := rest, true
		if parts > 0 {
			digits, separated = strings.CutPrefix(rest, s.separator)
		}
		n := countDigits(digits, 2)
		if !separated || n == 0 || n == 1 && (parts > 0 || !s.shortHour) || decimal(digits[:n]) > 59 {
			break
		}
		seconds, rest = seconds+decimal(digits[:n])*unit, digits[n:]
	}
	ok = parts >= s.least && seconds <= 18*3600
	if negative {
		seconds = -seconds
	}
	return seconds, rest, ok
}

func (it *item) appendZone(dst []byte, t time.Time) []byte {
	id := t.Location().String()
	_, seconds := t.Zone()
	if id[0] == '+' || id[0] == '-' {
		return fullOffset.append(dst, seconds)
	}
	if it.letter == 'V' {
		return append(dst, id...)
	}
	return append(dst, shortName(t)...)
}

//go:embed zonenames.txt
var zoneNamesText string

// zoneNames is a line of zonenames.txt.
type zoneNames struct {
	standard, summer string
	zones            []string
}

// namesTable returns the lines of zonenames.txt by their names and by their zones.
var namesTable = sync.OnceValue(func() (table struct{ byName, byZone map[string]*zoneNames }) {
	table.byName, table.byZone = map[string]*zoneNames{}, map[string]*zoneNames{}
	for line := range strings.Lines(zoneNamesText) {
		if line[0] == '#' {
			continue
		}
		words := strings.Fields(line)
		names := &zoneNames{words[0], words[1], words[2:]}
		for _, name := range words[:2] {
			if table.byName[name] == nil {
				table.byName[name] = names
			}
		}
		for _, id := range names.zones {
			table.byZone[id] = names
		}
	}
	return table
})

// shortName returns the name of a time's zone, such as CEST, or a text like GMT+03:00 if it has none.
func shortName(t time.Time) string {
	abbreviation, seconds := t.Zone()
	if abbreviation != "" && isLetter(abbreviation[0]) {
		return abbreviation
	}
	switch names := namesTable().byZone[t.Location().String()]; {
	case names == nil:
		return string(fullOffset.append([]byte("GMT"), seconds))
	case t.IsDST():
		return names.summer
	default:
		return names.standard
	}
}

// maxZoneBytes is more than the length of any identifier of a zone.
const maxZoneBytes = 48

// zone reads an offset, the identifier of a zone or, for the letter z, its short name.
func (r *reading) zone(it *item) bool {
	if it.letter == 'z' {
		n := 0
		for n < len(r.rest) && isLetter(r.rest[n]) {
			n++
		}
		word, rest := r.rest[:n], r.rest[n:]
		if namesTable().byName[word] != nil && !strings.HasPrefix(rest, "/") && countDigits(rest, 1) == 0 {
			r.shortName, r.rest = word, rest
			return true
		}
	}
	for _, prefix := range [...]string{"", "UTC", "UT", "GMT"} {
		style := fullOffset
		style.prefix = prefix
		if seconds, rest, ok := style.read(r.rest); ok {
			r.location, r.rest = time.FixedZone("", int(seconds)), rest
			return true
		}
	}
	// The longest identifier counts. It can end only before a character that is not a letter.
	for n := min(len(r.rest), maxZoneBytes); n > 0; n-- {
		if n < len(r.rest) && isLetter(r.rest[n]) {
			continue
		}
		location, ok := time.UTC, true
		if id := r.rest[:n]; id != "Z" && id != "UT" {
			location, ok = codecs.LookupZone(id)
		}
		if ok {
			r.location, r.rest = location, r.rest[n:]
			return true
		}
	}
	return false
}

// byShortName converts a local time, in seconds as for codecs.InZone, in the zone with a short name. That is the zone
// of the call, which may be nil, if it has this name at that time.
func byShortName(local int64, name string, ofCall *time.Location) (int64, error) {
	if ofCall != nil {
		if unix, named := inNamedZone(local, name, ofCall); named {
			return unix, nil
		}
	}
	var result int64
	found := false
	for _, id := range namesTable().byName[name].zones {
		location, ok := codecs.LookupZone(id)
		if !ok {
			continue
		}
		unix, _ := inNamedZone(local, name, location)
		if found && unix != result {
			found = false
			break
		}
		result, found = unix, true
	}
	if !found {
		return 0, fmt.Errorf("several zones are called %s: pass the zone as the last argument of parse_time()", name)
	}
	return result, nil
}

// inNamedZone is like codecs.InZone, but if clocks show the time twice, the name decides. named reports whether the
// zone has that name at the resulting instant.
func inNamedZone(local int64, name string, location *time.Location) (unix int64, named bool) {
	first := time.Unix(codecs.InZone(local, location), 0).In(location)
	if shortName(first) == name {
		return first.Unix(), true
	}
	_, after := first.Add(24 * time.Hour).Zone()
	later := time.Unix(local-int64(after), 0).In(location)
	if _, offset := later.Zone(); offset == after && shortName(later) == name {
		return later.Unix(), true
	}
	return first.Unix(), false
}
