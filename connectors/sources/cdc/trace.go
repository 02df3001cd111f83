package cdc

import (
	"leat/queries/source"
	"leat/queries/source/store"
)

// Trace has what is needed to find a table of a source, even if it has been renamed.
type Trace struct {
	Name        string // Table.Name
	ID, Renamed string // see store.Table; either may be ""
}

// TraceOf returns the trace of a table. It ignores a stored description that is of another table, as after an edit.
func TraceOf(name string, stored store.Table) Trace {
	switch name {
	case stored.Name:
		return Trace{Name: name, ID: stored.ID, Renamed: stored.Renamed}
	case stored.Renamed:
		return Trace{Name: name, ID: stored.ID}
	}
	return Trace{Name: name}
}

// Place says which table of the database a Trace stands for now. That is the table with its name. If there is none, it
// is the table that had the name last, unless that one has taken the name in another Trace of the source.
type Place struct {
	Name, ID  string // both are "" if there is no such table
	Partition bool   // the table is a partition of another one
	// Moved is the name that the table with Trace.ID has now, or "" if it has been dropped.
	Moved string
}

// Withheld is a table of the schemas that has data which the user has left out. It is remembered, because neither the
// catalogs nor the spec show that after a rename or an edit. Either Except is set, or Original and Column.
type Withheld struct {
	ID   string `json:"id"`   // see Place
	Name string `json:"name"` // when it was last seen
	// Except is the name of a table that Source.Except matches: of this one at some time, of the table that it has been
	// a partition of, or of the one that it is a copy of. The table is released once Source.Except no longer matches it.
	Except string `json:"except,omitempty"`
	// Original is the table of the source that it looked like, and Column is one that was left out there.
	Original string `json:"original,omitempty"`
	Column   string `json:"column,omitempty"`
}

// Discovery is the result of Database.Discover.
type Discovery struct {
	Places []Place // one for each trace
	// Tables are the further tables of the schemas that can be followed, sorted by name.
	Tables []Found
	// Unexamined has the names of the tables that were not looked at, because the source cannot have so many.
	Unexamined []string
	// Problems has a warning for each further table that cannot be followed. A problem that is not a warning concerns
	// all of Tables.
	Problems []source.Problem
	Absent   []string // the elements of Source.Schemas that the database does not have
	// Withheld replaces Source.Withheld. It has no table that the source follows.
	Withheld []Withheld
}
