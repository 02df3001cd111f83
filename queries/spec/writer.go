package spec

import (
	"encoding/json"
	"slices"

	"leat/codecs"
	"leat/queries/sql/sqltype"
)

// Writer describes the results of another query for a query that reads them. The catalogue stores it with the reader,
// whose spec can then be parsed and compiled without that of the writer. It is immutable.
type Writer struct {
	Name string `json:"name"`
	ID   string `json:"id"` // of the version whose results are read
	// FirstName is set if the writer has been renamed. The IDs of the reader's steps, and so its state, have this name.
	FirstName string `json:"first_name,omitempty"`
	// Table means that the rows change. The next three are as in relation.Properties.
	Table       bool `json:"table,omitempty"`
	Partitioned bool `json:"partitioned,omitempty"`
	OneRow      bool `json:"one_row,omitempty"`
	NullableKey bool `json:"nullable_key,omitempty"` // release 0.4 does not write it
	// Grouped means that the rows are those of groups, and Windowed that these have windows. Then the last element of Key
	// is the start of the window.
	Grouped  bool        `json:"grouped,omitempty"`
	Windowed bool        `json:"windowed,omitempty"`
	Key      []KeyMember `json:"key,omitempty"`
	// WindowMs is the length of the windows, if the rows are final and all windows have the same length.
	WindowMs int64    `json:"window_ms,omitempty"`
	Members  []string `json:"members,omitempty"` // of the rows; nil if they are whole records
	// Row is the type of the rows. It is a result of AsStored, so that a reader has the same plan after a restart.
	Row *codecs.Type `json:"-"`
	// HasSQL means that the query has "sql". Then each member of Row has a declared type.
	HasSQL bool `json:"-"`
	// UserTypes has the enums and the citext among the members, as the writer has planned them. Their ranks are not
	// stored, because each reader has its own.
	UserTypes map[string]*sqltype.UserType `json:"user_types,omitempty"`
	// EventTime is a member with the event time of the rows, if that is known. Release 0.4 does not write it.
	EventTime string `json:"event_time,omitempty"`
	// TimeUnits has the members that count the time since 1970 in a stated unit, with its name. If the event time is among
	// them, it is named by CountedTime instead of EventTime, which release 0.5 takes for milliseconds.
	TimeUnits   map[string]string `json:"time_units,omitempty"`
	CountedTime string            `json:"counted_time,omitempty"`
	// LacksDelay means that the rows are Partitioned, and that their watermarks come from a source that states no delay.
	LacksDelay bool `json:"lacks_delay,omitempty"`
	// HasFractions means that all rows have the microseconds of Avro and Protobuf. Otherwise only their keys count.
	HasFractions bool `json:"has_fractions,omitempty"`
	// Silent means that the query writes no rows, because its groups never end.
	Silent bool `json:"silent,omitempty"`
	// Evolves means that members come from envelopes, so that their types are only known from the records.
	Evolves bool `json:"evolves,omitempty"`
	// OfTables means that members come from the tables of sources, so that times in text can be used as numbers.
	OfTables bool   `json:"of_tables,omitempty"`
	Zone     string `json:"time_zone,omitempty"` // of times in text that name none
	// Sources are those whose tables the writer reads, also through other queries.
	Sources []string `json:"sources,omitempty"`
	// OutOfStep has the topics whose records reach the results at a time of their own, each with the name of the query
	// that is the cause. It only serves for warnings. Release 0.5 does not write it.
	OutOfStep map[string]string `json:"out_of_step,omitempty"`
	// Topics and Subjects are all that the writer reads and writes. Whoever may see the reader has to have access to them.
	Topics   []string `json:"topics,omitempty"`
	Subjects []string `json:"subjects,omitempty"`
}

// plainWriter is a Writer without its methods for JSON.
type plainWriter Writer

// storedWriter is the stored form of a Writer.
type storedWriter struct {
	plainWriter
	storedRow
	// SQLTypes has the declared types in the order of the members, if the query has "sql". Release 0.5 reads these.
	SQLTypes []string `json:"sql_types,omitempty"`
	// ExactKey is only read, and replaces Key. Releases 0.5 to 0.8 wrote it if a member in Key had other values than the
	// key of the records.
	ExactKey []KeyMember `json:"exact_key,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (w Writer) MarshalJSON() ([]byte, error) {
	stored := storedWriter{plainWriter: plainWriter(w), storedRow: storeRow(w.Row)}
	stored.UserTypes = map[string]*sqltype.UserType{}
	for member, u := range w.UserTypes {
		stored.UserTypes[member] = &sqltype.UserType{ID: u.ID, From: u.From}
	}
	if w.HasSQL {
		stored.Declared = nil
		for _, f := range w.Row.Fields {
			stored.SQLTypes = append(stored.SQLTypes, f.Type.Declared)
		}
	}
	return json.Marshal(stored)
}

// UnmarshalJSON implements json.Unmarshaler.
func (w *Writer) UnmarshalJSON(text []byte) error {
	var stored storedWriter
	if err := json.Unmarshal(text, &stored); err != nil {
		return err
	}
	*w = Writer(stored.plainWriter)
	if stored.ExactKey != nil {
		w.Key = stored.ExactKey
	}
	w.Row, w.HasSQL = stored.rowType(), stored.SQLTypes != nil
	for i := range min(len(stored.SQLTypes), len(w.Row.Fields)) {
		w.Row.Fields[i].Type.Declared = stored.SQLTypes[i]
	}
	return nil
}

// Topic returns the internal topic with the results, see output.Log.Topic.
func (w *Writer) Topic() string { return "$results/" + w.ID }

// HasInKey reports whether a member, or the field at a path, is a part of Key.
func (w *Writer) HasInKey(name string) bool {
	return slices.ContainsFunc(w.Key, func(k KeyMember) bool { return k.Name == name || k.Path == name && name != "" })
}

// KeepMembers leaves w only the given members, in their order, provided that it has all of them. It reports whether w
// has changed, and does not modify what w shares with other copies.
func (w *Writer) KeepMembers(members []string) (changed bool) {
	if members == nil || w.Row == nil || slices.Equal(members, w.Members) {
		return false
	}
	row := *w.Row
	row.Fields = nil
	for _, name := range members {
		at := slices.IndexFunc(w.Row.Fields, func(f codecs.TypeField) bool { return f.Name == name })
		if at < 0 {
			return false
		}
		row.Fields = append(row.Fields, w.Row.Fields[at])
	}
	w.Members, w.Row = members, &row
	return true
}

// KeyMember is a part of the identity of a writer's rows.
type KeyMember struct {
	Name string `json:"name"`
	// Path says where the rows have the value. If it is empty, only the key of the record has it, and Name is that of a
	// hidden member or "key()".
	Path string `json:"path,omitempty"`
	// Caseless and Implied are those of relation.Column.
	Caseless bool `json:"caseless,omitempty"`
	Implied  bool `json:"implied,omitempty"`
}

// Others are the queries that a spec may read.
type Others interface {
	// Writer describes the query with a name for a reader; nil if there is none. An error says why it cannot be read.
	Writer(name, reader string) (*Writer, error)
	// Names returns the names of all queries.
	Names() []string
}

// Pinned implements Others with the writers that are stored with a query.
type Pinned []Writer

// Writer implements Others.
func (p Pinned) Writer(name, _ string) (*Writer, error) {
	for i := range p {
		if p[i].Name == name {
			return &p[i], nil
		}
	}
	return nil, nil
}

// Names implements Others.
func (p Pinned) Names() (names []string) {
	for i := range p {
		names = append(names, p[i].Name)
	}
	return names
}
