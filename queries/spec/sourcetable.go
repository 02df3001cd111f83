package spec

import (
	"cmp"
	"encoding/json"
	"slices"

	"leat/codecs"
	"leat/queries/sql/sqltype"
)

// SourceTable describes the table of a database whose rows a source stores in a topic. The catalogue stores it with
// each query that reads the topic, so that the query keeps its plan when the table changes. It is immutable.
type SourceTable struct {
	Topic string
	Name  string   // as the database writes it
	Key   []string // the names of its columns; empty if it has no key
	Row   *codecs.Type
	// NewNames has the present names of renamed columns by their former ones.
	NewNames map[string]string
	// MissedMs is when the source last lost changes of the table, or 0.
	MissedMs int64
	// SchemaVersion is the bus.TopicCut.SchemaVersion of the cuts that have these columns. It is not stored.
	SchemaVersion uint64
	// LabelChanges has the changes of the enums in the columns, oldest first. It is not stored either.
	LabelChanges []LabelChange
	// Caseless has the names of the columns of the type citext.
	Caseless []string
	// UserTypes has the enums and the citext among the columns, by their names. A query in SQL stores them elsewhere.
	UserTypes map[string]*sqltype.UserType
}

// LabelChange is the type of the same name in package store of sources.
type LabelChange struct {
	Column, From, To string
	Removed          bool
	SchemaVersion    uint64
}

// OtherNames returns the names that a column has had besides the given one, sorted. That may be a former name too.
func (t *SourceTable) OtherNames(column string) (names []string) {
	present := cmp.Or(t.NewNames[column], column)
	if present != column {
		names = append(names, present)
	}
	for former, name := range t.NewNames {
		if name == present && former != column {
			names = append(names, former)
		}
	}
	slices.Sort(names)
	return names
}

// ForSpecs returns t with codecs.Type.Caseless in the types of its columns. SQL has UserTypes instead.
func (t *SourceTable) ForSpecs() *SourceTable {
	marked, row := *t, *t.Row
	marked.Row, row.Fields = &row, slices.Clone(row.Fields)
	for i, f := range row.Fields {
		if slices.Contains(t.Caseless, f.Name) {
			caseless := *f.Type // columns may share their type
			caseless.Caseless, row.Fields[i].Type = true, &caseless
		}
	}
	return &marked
}

// storedTable is the stored form of a SourceTable.
type storedTable struct {
	Topic string   `json:"topic"`
	Name  string   `json:"name"`
	Key   []string `json:"key"`
	storedRow
	// Widths has the codecs.Type.Width of the columns that have one, by their names.
	Widths   map[string]int    `json:"padded,omitempty"`
	NewNames map[string]string `json:"new_names,omitempty"`
	MissedMs int64             `json:"missed_ms,omitempty"`
	Caseless []string          `json:"caseless,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (t SourceTable) MarshalJSON() ([]byte, error) {
	stored := storedTable{
		Topic: t.Topic, Name: t.Name, Key: t.Key, storedRow: storeRow(t.Row), Widths: map[string]int{},
		NewNames: t.NewNames, MissedMs: t.MissedMs, Caseless: t.Caseless,
	}
	for _, f := range t.Row.Fields {
		if f.Type.Width > 0 {
			stored.Widths[f.Name] = f.Type.Width
		}
	}
	return json.Marshal(stored)
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *SourceTable) UnmarshalJSON(text []byte) error {
	var stored storedTable
	if err := json.Unmarshal(text, &stored); err != nil {
		return err
	}
	*t = SourceTable{
		Topic: stored.Topic, Name: stored.Name, Key: stored.Key, Row: stored.rowType(), NewNames: stored.NewNames,
		MissedMs: stored.MissedMs, Caseless: stored.Caseless,
	}
	for i, f := range t.Row.Fields {
		if width := stored.Widths[f.Name]; width > 0 {
			padded := *f.Type // columns may share their type
			padded.Width, t.Row.Fields[i].Type = width, &padded
		}
	}
	return nil
}

// SourceTables describes the topics of sources.
type SourceTables interface {
	// SourceTable returns nil for any other topic.
	SourceTable(topic string) (*SourceTable, error)
}

// PinnedTables implements SourceTables with the descriptions that are stored with a query.
type PinnedTables []SourceTable

// SourceTable implements SourceTables.
func (p PinnedTables) SourceTable(topic string) (*SourceTable, error) {
	if i := slices.IndexFunc(p, func(t SourceTable) bool { return t.Topic == topic }); i >= 0 {
		return &p[i], nil
	}
	return nil, nil
}

// describeTopic sets Source.Described. All sources of a query that read a topic get the same description.
func (g *graph) describeTopic(s *Source) {
	if g.env.Tables == nil || s.Topic == "" {
		return
	}
	if s.Described, _ = g.root.SourceTables.SourceTable(s.Topic); s.Described == nil {
		var err error
		if s.Described, err = g.env.Tables.SourceTable(s.Topic); err != nil {
			g.addError(s.TopicNode(), err)
		}
		if s.Described == nil {
			return
		}
		g.root.SourceTables = append(g.root.SourceTables, *s.Described)
	}
	given := []*Node{s.At.Member("schema"), s.At.Member("envelope"), s.At.Member("table").Member("envelope")}
	given = append(given, s.At.Member("message"))
	if s.Format != codecs.FormatJSON {
		given = append(given, s.At.Member("format"))
	}
	for _, n := range given {
		if n != nil {
			g.Invalid(n, "the records of topic %q are the rows of table %s as JSON, and their types are known: leave %q out",
				s.Topic, s.Described.Name, n.Name)
		}
	}
	s.Envelope = ""
}
