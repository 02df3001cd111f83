package view

import (
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/plan"
	"leat/queries/sql/sqltype"
)

// sortKey is a member by which rows are sorted.
type sortKey struct {
	Path       []string // leads to the value
	Descending bool
	Type       sqltype.Type `json:",omitzero"` // see sortedAs
	// Numeric and Time are set only in old indexes. No request matches such an index, so it is never read.
	Numeric bool           `json:",omitempty"`
	Time    codecs.Logical `json:",omitempty"`
}

// ordering says how rows are sorted. Rows with equal values are sorted by group, so the zero value sorts them by group.
type ordering struct {
	sortKey
	Then []sortKey `json:",omitempty"` // for rows with equal values
	// Alone means that Then is only for rows without a value for the first key.
	Alone bool `json:",omitempty"`
	// KeyParts sorts the rows by these parts of their groups. Path is then a placeholder that no row has.
	KeyParts []int `json:",omitempty"`
}

const (
	maxSortKeys = 8
	// maxSortBytes limits the values of all sort keys together, because a place is sent back in a URL.
	maxSortBytes = 3 * maxKeyBytes
)

// parseOrdering reads Order.By. row is the type of the rows, and may be nil.
func parseOrdering(q *plan.Query, row *codecs.Type, text string) (by ordering, err error) {
	if text == "" || text == "-" {
		return by, nil
	}
	members := q.Rows.Members
	names := splitOrder(text, members)
	keys := make([]sortKey, len(names))
	for i, name := range names {
		var known bool
		if keys[i], known = parseSortKey(name, members, row); !known && err == nil {
			err = invalid("order", "the rows of query %q have no field %q; they have %s", q.Name,
				strings.TrimPrefix(name, "-"), strings.Join(members, ", "))
		}
	}
	if len(names) > maxSortKeys {
		err = invalid("order", "order can have at most %d fields, not %d", maxSortKeys, len(names))
	}
	// The members of whole records and of nested objects are unknown, so the text may also name one with a comma.
	switch one, known := parseSortKey(text, members, row); {
	case known && (len(names) == 1 || err != nil && members != nil):
		return ordering{sortKey: one}, nil
	case err != nil:
		return by, err
	case known:
		return ordering{sortKey: one, Then: keys, Alone: true}, nil
	}
	return ordering{sortKey: keys[0], Then: keys[1:]}, nil
}

// splitOrder splits a text at the commas that are not in the name of a member.
func splitOrder(text string, members []string) (names []string) {
	for more := true; more; {
		text = strings.TrimSpace(text)
		name, end := strings.TrimPrefix(text, "-"), 0
		for _, member := range members {
			if rest, ok := strings.CutPrefix(name, member); ok && (rest == "" || rest[0] == ',' || rest[0] == '.') {
				end = max(end, len(text)-len(rest))
			}
		}
		var path, rest string
		path, rest, more = strings.Cut(text[end:], ",")
		names, text = append(names, strings.TrimSpace(text[:end]+path)), rest
	}
	return names
}

// parseSortKey reads one member of an order, and reports whether the rows may have it. Whole records, whose members are
// nil, may have any.
func parseSortKey(text string, members []string, row *codecs.Type) (key sortKey, known bool) {
	text, key.Descending = strings.CutPrefix(text, "-")
	key.Path = []string{text}
	if !slices.Contains(members, text) {
		key.Path = strings.Split(text, ".")
	}
	key.Type = sortedAs(memberType(row, key.Path))
	return key, members == nil || slices.Contains(members, key.Path[0])
}

func (o *ordering) keys() []sortKey { return append([]sortKey{o.sortKey}, o.Then...) }

func (o *ordering) equal(other *ordering) bool {
	same := func(a, b sortKey) bool {
		return a.Descending == b.Descending && a.Type == b.Type && a.Numeric == b.Numeric && a.Time == b.Time &&
			slices.Equal(a.Path, b.Path)
	}
	return o.Alone == other.Alone && same(o.sortKey, other.sortKey) && slices.EqualFunc(o.Then, other.Then, same) &&
		slices.Equal(o.KeyParts, other.KeyParts)
}

// paths returns the paths of the values of the keys.
func (o *ordering) paths() (paths []codecs.Path) {
	for _, key := range o.keys() {
		paths = append(paths, pathOf(key.Path))
	}
	return paths
}

// valueBytes returns how much of the canonical key of a value counts for the order, given the index of its sort key.
func (o *ordering) valueBytes(key int) int {
	switch {
	case !o.Alone:
		return min(maxKeyBytes, maxSortBytes/(1+len(o.Then)))
	case key == 0:
		return maxKeyBytes
	}
	return min(maxKeyBytes, maxSortBytes/len(o.Then))
}

// several begins the text of a place in an ordering with several keys. It is followed by the key in the index.
const several = "~"

// placeText returns Page.Next for a row of a group, given its key in the index without the prefix.
func (o *ordering) placeText(key, group []byte) string {
	if len(o.Then) > 0 {
		return several + base64.RawURLEncoding.EncodeToString(key)
	}
	return placeOf(key, group, o.Descending).String()
}

// keyAfter reverses placeText, and returns the lowest key that is above the place.
func (o *ordering) keyAfter(text string) ([]byte, error) {
	encoded, ofSeveral := strings.CutPrefix(text, several)
	if ofSeveral != (len(o.Then) > 0) {
		return nil, errors.New("the cursor belongs to a different order")
	}
	if ofSeveral {
		key, err := base64.RawURLEncoding.DecodeString(encoded)
		return append(key, 0), err
	}
	p, err := parsePlace(text)
	if err != nil || p.by == "" {
		return nil, err
	}
	return append(appendPlace(nil, []byte(p.by), []byte(p.group), o.Descending), 0), nil
}
