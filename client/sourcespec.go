package client

import "encoding/json"

// SourceSpec is the spec of a source for Postgres. Sources.Create, Validate and Put take its JSON, and Source.Spec can
// be decoded into it.
type SourceSpec struct {
	Name        string `json:"name,omitempty"`
	Postgres    string `json:"postgres"` // the name of a connection
	Publication string `json:"publication,omitempty"`
	// Schemas are followed with all of their tables, including later ones, but without those in Except. There, * stands
	// for any text.
	Schemas []string          `json:"schemas,omitempty"`
	Except  []string          `json:"except,omitempty"`
	Tables  []SourceTableSpec `json:"tables,omitempty"`
}

// SourceTableSpec is a table that a spec lists.
type SourceTableSpec struct {
	Table string `json:"table"`        // as in SQL
	As    string `json:"as,omitempty"` // the name of its topic, after that of the source and a dot
	// Columns are the only columns to follow, and Exclude are those to leave out. A table cannot have both.
	Columns []string `json:"columns,omitempty"`
	Exclude []string `json:"exclude,omitempty"`
	// InsertOnly declares that its rows are never updated or deleted, so that it needs no key.
	InsertOnly bool `json:"insert_only,omitempty"`
}

// sourceTableObject is a SourceTableSpec without its methods.
type sourceTableObject SourceTableSpec

// MarshalJSON writes a table without options as its name.
func (t SourceTableSpec) MarshalJSON() ([]byte, error) {
	if t.As == "" && len(t.Columns)+len(t.Exclude) == 0 && !t.InsertOnly {
		return json.Marshal(t.Table)
	}
	return json.Marshal(sourceTableObject(t))
}

// UnmarshalJSON reads a name or an object.
func (t *SourceTableSpec) UnmarshalJSON(text []byte) error {
	*t = SourceTableSpec{}
	if json.Unmarshal(text, &t.Table) == nil {
		return nil
	}
	return json.Unmarshal(text, (*sourceTableObject)(t))
}
