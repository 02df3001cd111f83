package source

import "leat/queries/source/store"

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

// Discovery is the result of Kind.Discover.
type Discovery struct {
	Places []Place // one for each trace
	// Tables are the further tables of the schemas that can be followed, sorted by name.
	Tables []Found
	// Unexamined has the names of the tables that were not looked at, because the source cannot have so many.
	Unexamined []string
	// Problems has a warning for each further table that cannot be followed. A problem that is not a warning concerns
	// all of Tables.
	Problems []Problem
	Absent   []string // the elements of Source.Schemas that the database does not have
}
