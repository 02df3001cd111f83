package sink

import (
	"cmp"
	"maps"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/feature"
	"leat/internal/lists"
	"leat/queries/output"
	"leat/queries/spec"
)

// Target is a place that a log can be copied to. It is immutable.
type Target struct {
	Kind string // the member of "sink" that names it
	Name string // what users know it by, without secrets
	// Address tells targets with the same name apart. It may be secret.
	Address string
	// Movable means that the sink continues at its position when a change gives it another target of this kind. That
	// target then also gets the rows that earlier versions of the query have left.
	Movable bool
	// Topic or Namespace is what it writes in this cluster. Both are "" for a target outside.
	Topic, Namespace string
	// Connection names the broker outside of the cluster that has the topic Format.Topic, see BrokerDriver.
	Connection string
	// Database names the connection to the database that has the target's table. See authz.CheckDatabases.
	Database string
	// InFiles means that each change is added to the files in Folder, which is "" for the name of the query. Parquet
	// means that they have that format, whose readers expect one type for each column.
	InFiles, Parquet bool
	Folder           string
	Keys             []spec.Field      // parts of the key, as written
	Format           codecs.FormatSpec // of the rows; without a Name they are JSON
	KeyFormat        codecs.FormatSpec // of a record of the Keys; without a Name the key is text
	Remote           bool              // its progress is that of package remote, which stores the dead letters with it
	// Urgent means that the receiver acts on each row, as on an alarm. So the query commits before others on a busy node.
	Urgent bool
	// OmitsWithdrawals means that the target does not get the records that withdraw a row. It has no Keys then.
	OmitsWithdrawals bool
	// KeepsHeaders means that each record gets the headers of the record from which its row comes.
	KeepsHeaders bool
	// Columns means that the members of the rows are columns, and that the key consists of them.
	Columns bool
	// MaxName is the number of bytes to which the name of a column is cut; 0 without Columns.
	MaxName int
	// Needs has the texts in the spec that have to name members of the output row.
	Needs []*spec.Node
	// Features are those that the cluster must have before a query with this target is stored.
	Features []feature.Feature
	// Settings are further members for the JSON of a plan, and Manner says the same in its text, like ", for 5s".
	Settings map[string]any
	Manner   string
	// Options are the other members of "sink", in a type that only the package of the kind knows. It may be a Warner.
	Options any
}

// Guarded returns the name that the prefix of a token has to match for any access to a query with this target. It is
// "" for a webhook and for a table in a Database.
func (t *Target) Guarded(query string) string {
	if t.InFiles {
		return cmp.Or(t.Folder, query)
	}
	if t.Connection != "" {
		return t.Qualified(t.Format.Topic)
	}
	return cmp.Or(t.Topic, t.Namespace)
}

// String returns the kind and the name.
func (t Target) String() string { return t.Kind + " " + t.Name }

// IsOutside reports whether the target is outside of the cluster, as a webhook or a database is.
func (t *Target) IsOutside() bool { return t.Topic == "" && t.Namespace == "" }

// Sink copies a log of a query to a target.
type Sink struct {
	Log output.Log // Results, Late or Dead
	Target
	Key   []KeyPart     // parts of the key of a row; nil = none
	Paths []codecs.Path // the fields of a result row that Key reads
	// KeptKey is set in place of Key if the rows keep the keys of their records, which come from KeyTopics.
	KeptKey   KeptKey
	KeyTopics []string
	// AllKeys means that the rows are those of a view, each of which has to have a key in the target, even a null one.
	// Unique means that no two rows of the view have the same key.
	AllKeys, Unique bool
	// Changes means that later rows replace earlier ones, and Withdraws that some records withdraw a row.
	Changes, Withdraws bool
	// Follow writes a row to the partition with the number of its source partition. Otherwise the hash of its key
	// determines the partition of a topic; without a key it is partition 0.
	Follow  bool
	Members []string // members of the output row, nil if they are not known
	// Identity is set in a compiled plan if the rows change and the target has no Key of its own.
	Identity *Identity
	// Start is zero unless an edit has given the log this sink.
	Start Start
	// EarlierSchemas are for the rows that the query has computed before its edits, oldest first.
	EarlierSchemas []EarlierSchema
}

// EarlierSchema is the schema that the values of a sink had before an edit. It is stored with the query.
type EarlierSchema struct {
	Pin     string   `json:"pin"`
	Members []string `json:"members,omitempty"` // see Sink.Members
}

// KeyPart is a part of the key of a row.
type KeyPart struct {
	Expr    dataflow.Expr // evaluated over a batch with the columns Sink.Paths
	Text    string
	Members []string // members of the row that it reads
}

// Keyed reports whether the target has the latest row of each key. In files, readers find it among the changes.
func (s *Sink) Keyed() bool {
	return s.Key != nil || s.KeptKey == KeyInIdentity || s.InFiles && s.Changes
}

// HasTypes reports whether the target stores each member with a type.
func (s *Sink) HasTypes() bool { return s.Columns || s.Parquet || s.HasSchema() }

// StoresDigits reports whether the target stores a decimal with a fixed number of digits.
func (s *Sink) StoresDigits() bool {
	return s.Parquet || s.Format.Name == codecs.FormatAvro || s.KeyFormat.Name == codecs.FormatAvro
}

// Rows returns a name for the rows that are written, for messages.
func (s *Sink) Rows() string {
	switch s.Log {
	case output.Late:
		return "late rows"
	case output.Dead:
		return "dead letters"
	}
	return "results"
}

// Text describes the sink in the text of a plan.
func (s *Sink) Text() string {
	text := "write " + s.Rows() + " to " + s.String()
	if s.Format.Name != "" {
		text += " in " + s.Format.Name
	}
	switch {
	case s.Key != nil:
		text += ", key " + lists.Join(s.Key, "/", func(part KeyPart) string { return part.Text })
	case s.KeptKey != NoKeptKey:
		text += ", key key()"
	case s.WritesRecords() && !s.Follow:
		text += ", partition 0"
	}
	if s.KeyFormat.Name != "" {
		text += " in " + s.KeyFormat.Name
	}
	if s.OmitsWithdrawals {
		text += ", without withdrawals"
	}
	if s.KeepsHeaders {
		text += ", with headers"
	}
	return text + s.Manner
}

// Detail describes the sink in the JSON of a plan.
func (s *Sink) Detail() map[string]any {
	detail := map[string]any{s.Kind: s.Name}
	if s.Format.Name != "" {
		detail["format"] = s.Format.Name
	}
	if s.KeyFormat.Name != "" {
		detail["key_format"] = s.KeyFormat.Name
	}
	if s.OmitsWithdrawals {
		detail[Withdrawals.Name] = false
	}
	if s.KeepsHeaders {
		detail["keep_headers"] = true
	}
	maps.Copy(detail, s.Settings)
	return detail
}
