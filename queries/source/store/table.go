// Package store keeps what a source has read from a database: the rows of its tables in topics, and the documents that
// say how far it has come. It knows nothing of any kind of database.
//
// The documents are in the shard of the topics, and their keys begin with bus.SourcePrefix:
//
//	cut         a bus.Cut
//	cut-base    its base, if the source has many tables
//	position    where the source continues in the database. Its version fences the writes of a Writer.
//	table/{id}  a Table, by the ID of its topic
package store

import (
	"encoding/json"
	"strconv"

	"leat/log"
	"leat/log/bus"
)

// State is the state of a table.
type State string

const (
	Waiting   State = "waiting"   // its copy has not begun
	Copying   State = "copying"   // the copy is in progress, or the stream of changes has yet to reach its end
	Following State = "following" // it is part of the cut
	Stopped   State = "stopped"   // its changes are not stored, see Table.Reason
)

// Table describes a table and the progress of its copy.
type Table struct {
	Topic   string   `json:"topic"`
	Name    string   `json:"name"`    // as the database writes it, for example public.orders
	Columns []Column `json:"columns"` // in the order of the members of a row
	Key     []string `json:"key"`     // the names of the columns, in the order of the key
	// SchemaVersion is bus.TopicCut.SchemaVersion. TableWriter.Describe sets it.
	SchemaVersion uint64 `json:"schema_version,omitempty"`
	// NewNames has the present names of renamed columns by their former ones.
	NewNames map[string]string `json:"new_names,omitempty"`
	// LabelChanges has what has happened to the labels of the enums in the columns, oldest first.
	LabelChanges []LabelChange `json:"label_changes,omitempty"`
	// Enums has the types of the columns of FamilyEnum, by their names. A label is stored no later than the first record
	// or cut that has it. Release 0.5 does not write this field.
	Enums map[string]Enum `json:"enums,omitempty"`

	State State `json:"state"`
	// Reason says why the table has stopped and what helps, or why it is copied again.
	Reason string `json:"reason,omitempty"`
	// Copied is the number of rows that the last copy has stored. Estimated is the number that the database expected at
	// its beginning, 0 if it did not know.
	Copied    int64 `json:"copied,omitempty"`
	Estimated int64 `json:"estimated,omitempty"`
	// PendingColumns is bus.TopicCut.PendingColumns. A name joins the cut with the next mark, and leaves it with the next
	// cut that is noted.
	PendingColumns []string `json:"pending_columns,omitempty"`
	// Request is the number of the user's last request for a copy that has been begun.
	Request uint64 `json:"request,omitempty"`
	// LeftMs is the bus.Cut.ClockMs of the last cut that had the table before it left the cut. It is 0 if the table has
	// never left it, or if release 0.4 has written the document. The TableWriter sets it.
	LeftMs int64 `json:"left_ms,omitempty"`
	// LastStateFits says whether all rows had the present columns and key in that cut. It is nil if release 0.5 or earlier
	// has written the document, and may be nil until the table first leaves the cut. The TableWriter sets it.
	LastStateFits *bool `json:"last_state_fits,omitempty"`
	// MissedMs is when the source last found that changes of the table are lost for good, or 0. It never decreases.
	MissedMs int64 `json:"missed_ms,omitempty"`
	// Detail belongs to the kind of the source.
	Detail json.RawMessage `json:"detail,omitempty"`

	// ID identifies the table in its database, also after a rename; "" if it is unknown or the table is gone. Renamed is
	// the name that the table had when it was last seen, if that is not Name.
	ID      string `json:"id,omitempty"`
	Renamed string `json:"renamed,omitempty"`
}

// HasLastState reports whether a table that is not part of the cut has been part of it with its present columns and
// key. The records before end, which is its bus.TopicCut.End, then still show the state that it had there.
func (t *Table) HasLastState(end log.Offset) bool {
	if t.LastStateFits != nil {
		return *t.LastStateFits
	}
	// A table that release 0.5 or earlier has stopped stays readable, because no copy will replace its rows.
	return t.LeftMs != 0 && t.SchemaVersion == 0 || t.State == Stopped && end > 0
}

// Enum is the type of a column whose values are labels.
type Enum struct {
	ID     uint32  `json:"id"`     // tells the enums of a database apart
	Labels []Label `json:"labels"` // in their order
}

// Label is a value of an Enum. Its Order usually stays the same when other labels are added.
type Label struct {
	Text  string  `json:"text"`
	Order float32 `json:"order"`
}

// LabelChange says that a value of an enum has another label now, or has been removed. From equals To if the value has
// been removed, and if it has come back after that.
type LabelChange struct {
	Column  string `json:"column"`
	From    string `json:"from"`
	To      string `json:"to"`
	Removed bool   `json:"removed,omitempty"`
	// SchemaVersion is that of the first description with the change. TableWriter.Describe sets it. The changes of one
	// version are simultaneous, as when two labels are swapped.
	SchemaVersion uint64 `json:"schema_version"`
}

// Column describes a member of the rows.
type Column struct {
	Name string `json:"name"`
	// Declared is the type as the database writes it, for example numeric(10,2).
	Declared string `json:"declared"`
	Type     Type   `json:"type"`
	// Meaning is absent if Type says all that is known.
	Meaning Meaning `json:"meaning,omitempty"`
	// Array means that the value is an array of Type. Its elements may be null, or arrays again.
	Array   bool `json:"array,omitempty"`
	NotNull bool `json:"not_null,omitempty"`
	// Precision and Scale are the digits of a Decimal in all and after the point. Precision is 0 if they are not fixed.
	Precision int `json:"precision,omitempty"`
	Scale     int `json:"scale,omitempty"`
	// Width is the number of characters to which a Text is filled with spaces, or 0 if it is not.
	Width int `json:"width,omitempty"`

	// Family is set for each Text without a Meaning, unless release 0.5 or earlier has described the column.
	Family Family `json:"family,omitempty"`
	// Collation names the collation of a Text, which may be the default of the database. It is absent if the collation
	// sorts by bytes. Nondeterministic means that different texts may be equal in it.
	Collation        string `json:"collation,omitempty"`
	Nondeterministic bool   `json:"nondeterministic,omitempty"`
}

// Family says how the database compares the values of a type that is stored as Text.
type Family string

const (
	FamilyText   Family = "text"   // by the collation of the column
	FamilyEnum   Family = "enum"   // by the positions of the labels
	FamilyCitext Family = "citext" // by the collation of the column, without regard to case
	// FamilyCanonical has types such as money, whose values are equal exactly if the database prints them alike. They have
	// an order of their own, and literals may spell them in other ways. So do the next two.
	FamilyCanonical Family = "canonical"
	FamilyRange     Family = "range" // of integers, dates or timestamps
	FamilyInet      Family = "inet"
	FamilyOther     Family = "other" // nothing is known, as for composite types and those of extensions
)

// Type says how the values of a column are written in JSON. A value that does not fit that form, such as NaN or a date
// of infinity, is a string with the text of the database.
type Type string

const (
	Bool      Type = "bool"
	Int       Type = "int"
	Float     Type = "float"
	Decimal   Type = "decimal"   // a number with all of its digits
	Text      Type = "text"      // also all types that are not listed here
	Bytes     Type = "bytes"     // base64
	Date      Type = "date"      // "2026-03-05"
	Timestamp Type = "timestamp" // "2026-03-05T09:30:00.000000Z"; one without a time zone is taken to be in UTC
	JSON      Type = "json"      // any value
)

// Meaning says what the values of a column stand for. A sink chooses the type of its column by it.
type Meaning string

const (
	LocalTimestamp Meaning = "local_timestamp" // a Timestamp without a time zone
	Time           Meaning = "time"            // a Text such as "09:30:00.25"
	ZonedTime      Meaning = "zoned_time"      // a Text such as "09:30:00+01"
	Interval       Meaning = "interval"        // a Text such as "P1DT2H"
	UUID           Meaning = "uuid"            // a Text
)

// The headers of each record, and the values of HeaderOperation.
const (
	HeaderOperation = "op"
	HeaderPosition  = "lsn"         // of the commit, as the database writes it; absent in a copy
	HeaderTime      = "commit_time" // RFC 3339 with microseconds; absent in a copy

	OpCopy     = "copy" // also of the deletions with which a repeated copy ends
	OpInsert   = "insert"
	OpUpdate   = "update"
	OpDelete   = "delete"
	OpTruncate = "truncate"
)

// TableKey returns the key of the document with the Table of a topic.
func TableKey(source string, topic uint64) string {
	return bus.SourcePrefix(source) + "table/" + strconv.FormatUint(topic, 10)
}

// PositionKey returns the key of the document whose version fences the writes of a source.
func PositionKey(source string) string { return bus.SourcePrefix(source) + "position" }

// LoadTable returns the Table of a topic that a source owns. shard is that of its partition.
func LoadTable(docs bus.DocReader, shard uint64, topic bus.Topic) (t Table, found bool, err error) {
	return load[Table](docs, shard, TableKey(topic.Source(), topic.ID))
}

// LoadPosition returns the JSON of the last position that a Writer has stored, or nil if there is none.
func LoadPosition(docs bus.DocReader, shard uint64, source string) (json.RawMessage, error) {
	p, _, err := load[positionDoc](docs, shard, PositionKey(source))
	return p.Position, err
}

// positionDoc is the document "position".
type positionDoc struct {
	Position json.RawMessage `json:"position,omitempty"`
}

func load[T any](docs bus.DocReader, shard uint64, key string) (v T, found bool, err error) {
	v, version, err := bus.LoadDoc[T](docs, shard, key)
	return v, err == nil && version != 0, err
}
