package introspect

import (
	"slices"
	"strings"

	"leat/internal/suggest"
)

// Selection says which columns of a table a source stores. The zero value selects all.
type Selection struct {
	Columns, Exclude []string // the members of the spec; at most one of them has elements
	InsertOnly       bool     // that member of the spec
	// Table is the OID of the table when it was last described, and Omitted is the Relation.Omitted of that time.
	Table   uint32
	Omitted []Omitted
	// Restriction is the Relation.Restriction of that time.
	Restriction Restriction
}

// Omitted is a column that the spec leaves out.
type Omitted struct {
	Name   string `json:"name"`
	Number int16  `json:"number"` // attnum
	// As is the element of "exclude" that leaves it out, which is an earlier name if the column has been renamed.
	As      string `json:"as,omitempty"`
	Dropped bool   `json:"dropped,omitempty"` // the table does not have it any more
	Sent    bool   `json:"sent,omitempty"`    // the stream has it
}

// IsAll reports whether the spec leaves out no columns.
func (s Selection) IsAll() bool { return len(s.Columns)+len(s.Exclude) == 0 }

// Omits reports whether the spec leaves out a column because of its present name.
func (s Selection) Omits(name string) bool {
	return slices.Contains(s.Exclude, name) || len(s.Columns) > 0 && !slices.Contains(s.Columns, name)
}

// choose marks the columns of a table that a selection leaves out, and sets c.omitted and c.unknown.
//
// An excluded column stays excluded when it is renamed. In a table that has replaced the earlier one, as after a
// restore, only the names tell which columns these are.
func (c *class) choose(s Selection, isStreamed func(attribute) bool) {
	same := s.Table == c.OID
	earlier := slices.DeleteFunc(slices.Clone(s.Omitted), func(o Omitted) bool {
		return !slices.Contains(s.Exclude, o.As)
	})
	for i := range c.Columns {
		a := &c.Columns[i]
		o := Omitted{Name: a.Name, Number: a.Number, Sent: isStreamed(*a)}
		if slices.Contains(s.Exclude, a.Name) {
			o.As = a.Name
		}
		for _, e := range earlier {
			if same && e.Number == a.Number || !same && e.Name == a.Name {
				o.As = e.As
			}
		}
		if a.omitted = o.As != "" || s.Omits(a.Name); a.omitted {
			c.omitted = append(c.omitted, o)
		}
	}
	for _, name := range s.Exclude {
		isFor := func(o Omitted) bool { return o.As == name }
		if slices.ContainsFunc(c.omitted, isFor) || c.column(name).Name != "" {
			continue
		}
		// A column that a new table lacks may be there under another name, unless the earlier table lacked it too.
		if i := slices.IndexFunc(earlier, isFor); i >= 0 && (same || earlier[i].Dropped) {
			c.omitted = append(c.omitted, Omitted{Name: earlier[i].Name, As: name, Dropped: true})
		} else {
			c.unknown = append(c.unknown, name)
		}
	}
}

// isStored reports whether the rows in the topic have a column.
func (s *snapshot) isStored(a attribute) bool { return s.isStreamed(a) && !a.omitted }

// checkSelection makes sure that what is left out is known, and is not in the key. It reports whether the key is whole.
func (s *snapshot) checkSelection(p *problems, c *class) (hasKey bool) {
	for _, name := range c.unknown {
		p.add("", `%s has no column %q%s: in "exclude", write the name that the column has now, or remove it if the `+
			"column is gone", c.Name, name, c.similarColumn(name))
	}
	key := c.key()
	if key == nil {
		return true
	}
	for _, name := range key.Columns {
		switch a := c.column(name); {
		case a.omitted:
			p.add("", `the spec leaves out column %s, which is in the key of %s: add it to "columns" or remove %q from `+
				`"exclude", or give the table another key`, a.Quoted, c.Name, c.excludedAs(name))
			return false
		case a.unlisted:
			p.add(s.relistSQL(c, key.Columns), "the column list of publication %s lacks column %s, which is in the key of "+
				"%s, so Postgres refuses to update the table: the owner of the publication has to add the key",
				s.PublicationName, a.Quoted, c.Name)
			return false
		}
	}
	return true
}

// excludedAs returns the name by which the spec knows a column.
func (c *class) excludedAs(name string) string {
	if i := slices.IndexFunc(c.omitted, func(o Omitted) bool { return o.Name == name && o.As != "" }); i >= 0 {
		return c.omitted[i].As
	}
	return name
}

// checkChosen reports the elements of "columns" that the rows would lack. A running source goes on without them,
// because a migration may drop any column.
func (s *snapshot) checkChosen(p *problems, c *class, chosen []string) {
	for _, name := range chosen {
		switch a := c.column(name); {
		case a.Name == "":
			p.add("", `%s has no column %q%s: correct "columns"`, c.Name, name, c.similarColumn(name))
		case a.unlisted:
			p.add("", `the column list of publication %s lacks column %s of %s: add it there, or remove it from "columns"`,
				s.PublicationName, a.Quoted, c.Name)
		}
	}
}

// similarColumn returns a hint in parentheses for a name that no column has, or "".
func (c *class) similarColumn(name string) string {
	names := make([]string, len(c.Columns))
	for i, a := range c.Columns {
		names[i] = a.Name
	}
	if hint := suggest.DidYouMean(name, names); hint != "" {
		return " (" + strings.TrimLeft(hint, ",; ") + ")"
	}
	return ""
}
