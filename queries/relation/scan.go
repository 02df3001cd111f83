package relation

import (
	"leat/codecs"
	"leat/queries/expr"
)

// Scan reads the records of a topic, or the results of another query. It has no input.
type Scan struct {
	// From says what is read. Only the packages that describe topics and build operators know its type.
	From any
	// Topic is "" if the scan reads the results of another query.
	Topic string
	// Shared is the name of a stage if other scans read the same rows, and otherwise "". See ShareScans.
	Shared string

	Record ColumnID     // see NewScan
	Fields *expr.Fields // describes the records, and has no columns yet
	// Members are those of each record; nil if they are not known.
	Members []string
	// Table makes each record replace or delete the row with its Key.
	Table bool
	// Key has fields of Record, or columns that are computed from them. A stream has one only if its records are the
	// final rows of groups.
	Key                 []Column
	NullableKey, OneRow bool
}

// NewScan returns a scan of records that have a new ID.
func NewScan(fields *expr.Fields) Scan { return Scan{Record: newID(), Fields: fields} }

func (Scan) facts() Facts { return Facts{} }

func (s Scan) derive([]*Node) Properties {
	p := Properties{
		Columns: recordWith(s.Record, s.Fields, s.Members), Key: s.Key, NullableKey: s.NullableKey, OneRow: s.OneRow,
		context: context{settings: s.Fields.Settings, other: s.Fields.Type(codecs.Path{}).Unknown()},
	}
	if s.Table {
		p.Changes, p.Order, p.Consolidated = Retract, Unordered, true
	}
	return p
}

// KeyValue returns the expression for a column of the key of a Scan or a Latest.
func (n *Node) KeyValue(c Column) Expr {
	if c.Value.Tree != nil {
		return c.Value
	}
	if e, err := n.Read(c.Path); err == nil && len(c.Path.Steps()) > 0 {
		return e
	}
	return columnExpr(c) // the key is a column that has no path, or that the stored type of another query lacks
}

// Source ends the nodes that belong to one source of a stage. The records of a stream get their event times here, so
// those that a Filter below it drops do not move the watermark.
type Source struct {
	// EventTime has no expression for the append time, and if the rows come from stages.
	EventTime Output
	// LatenessMs is how long later nodes wait for rows after the watermark has passed them.
	LatenessMs int64
}

func (Source) facts() Facts { return Facts{} }

func (Source) derive(inputs []*Node) Properties { return inputs[0].Properties }
