package sourcebind

import (
	"slices"
	"time"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/recordkey"
	"leat/dataflow"
	"leat/log/bus"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
)

// Source is a topic that a query reads, with its format and the settings for its event time. Durations are in ms.
type Source struct {
	Topic     string
	Index     int                  // the source's index in spec.Query.Topics
	Info      bus.Topic            // the topic's metadata; zero if the topic is missing or has not been looked up
	Writer    *spec.Writer         // the upstream query, if the topic holds a query's results; otherwise nil
	Described *spec.SourceTable    // the database table, if the topic is a copy of one; otherwise nil
	SQLTable  *sqltable.Definition // the SQL table defined over the topic; nil unless SQL reads the topic

	Start    spec.Start
	UntilEnd bool // reading stops at the end offsets that the partitions had when the query began
	Table    bool // the topic is read as a table whose rows never expire (no "ttl")
	// Static means that the topic is reference data, which a join loads once. Its rows count as older than any event
	// time. Static implies UntilEnd.
	Static       bool
	ByPrimaryKey bool // the topic is read as a table, keyed by the database table's primary key
	NamesKey     bool // the spec's "table" option has an explicit "key"

	Format    codecs.Format    // the format of the record values; nil for plain JSON without a schema ID
	FormatID  string           // sources of one topic with the same FormatID decode its records in the same way
	KeyFormat recordkey.Format // the format of the record keys; nil if the keys have no schemas
	Debezium  bool             // the records have a change data capture envelope
	// Options controls how the values in change data capture records are converted. It is nil if there is no envelope.
	Options    *debezium.Options
	Message    string // the Protobuf message named by the option "message"
	Details    bool   // the output needs the codecs.Detail of the decoded values
	UnpacksAny bool   // the schema has a Protobuf Any, and the decoder unpacks it
	HasLines   bool   // the records are lines of text, and Format is a linerecord.Format

	Instants          codecs.Instants // the unit and time zone in which event times are written
	ByTimestamp       bool            // the topic is copied from Kafka, and its Kafka timestamps are the event times
	MaxDelay          int64           // if not 0, the watermark is the append time minus this delay
	LiveFrom          int64           // with MaxDelay: there is no watermark before this append time; see Gaps
	MaxOutOfOrderness int64
	// MaxAhead is how far a record's event time may exceed its append time and still advance the watermark. 0 selects the
	// default of operators.EventTime.
	MaxAhead           int64
	AllowedLateness    int64
	StatesDelay        bool     // see spec.Source
	IdleTimeout        int64    // how long a partition may get no records before it counts as idle; 0 means forever
	IdleAdvance        bool     // event time advances with the clock while all partitions are idle
	ReplacedByMaxDelay []string // the options of this source that cannot be combined with "max_delay"

	// These fields describe the columns of the decoded batches. Bind leaves them empty. Package plan sets them once it
	// knows which fields the query reads.
	Paths     []codecs.Path         // Paths[i] is the record field that is decoded into column i
	Meta      []dataflow.MetaColumn // columns with record metadata, which follow the columns of Paths
	EventTime int                   // the column with the event time, or operators.AppendTime

	// replacedMessage is the Protobuf message type that the query's existing version reads. It is empty unless binding has
	// inferred a different type for the new version.
	replacedMessage string
	generatedFrom   []dataflow.MetaColumn // the record metadata that the generated columns of SQLTable read
	columnZone      *time.Location        // the zone assumed for zoneless times in SQLTable's columns; nil = UTC
}

// Unbound returns a Source with the settings from the spec s. Its format is not set, because only Bind resolves
// formats.
func Unbound(s *spec.Source) Source {
	return Source{
		Topic: s.Topic, Writer: s.Writer, Start: s.Start, UntilEnd: s.UntilEnd, Table: s.Table != nil,
		Instants: s.Instants, MaxAhead: s.MaxAhead, MaxOutOfOrderness: s.MaxOutOfOrderness, MaxDelay: s.MaxDelay,
		AllowedLateness: s.LatenessMs, IdleTimeout: s.IdleTimeout, IdleAdvance: s.IdleAdvance,
		LiveFrom: s.LiveFrom, Static: s.Static, Described: s.Described, ByPrimaryKey: hasPrimaryKey(s),
		NamesKey: s.Table != nil && s.Table.Key != nil, ReplacedByMaxDelay: spec.ReplacedByMaxDelay(s.At),
		StatesDelay: s.StatesDelay,
	}
}

// RecordParts returns the record metadata, such as the key or headers, that the query reads directly or through
// generated columns.
func (s *Source) RecordParts() []dataflow.MetaColumn {
	if s.generatedFrom == nil {
		return s.Meta
	}
	return slices.Concat(s.Meta, s.generatedFrom)
}

// Mirrored reports whether the topic is the copy of a topic in Kafka.
func (s *Source) Mirrored() bool { return s.Info.Mirrored }

// DecodesRecords reports whether decoding needs record metadata, such as keys or headers, as well as the values. If so,
// the caller must use operators.Decode.
func (s *Source) DecodesRecords() bool { return s.generatedFrom != nil }

// WatermarkDelay returns how far the watermark lags behind the highest event time, in ms. If MaxDelay is set, the lag
// is measured from the append time instead.
func (s *Source) WatermarkDelay() int64 {
	return int64(dataflow.Time(max(s.MaxOutOfOrderness, s.MaxDelay)).Plus(s.AllowedLateness))
}

// DecodesKeys reports whether the query decodes the keys of the records.
func (s *Source) DecodesKeys() bool {
	return slices.ContainsFunc(s.RecordParts(), dataflow.MetaColumn.DecodesKeys)
}

// FieldNames returns the names of the fields that the query reads. It omits the empty path, which stands for the whole
// record, and the metadata fields of a change data capture envelope. The result is never nil.
func (s *Source) FieldNames() []string {
	names := make([]string, 0, len(s.Paths))
	for _, path := range s.Paths {
		if len(path.Steps()) > 0 && !debezium.IsOwn(path) {
			within, _ := debezium.Column(path)
			names = append(names, within.String())
		}
	}
	return names
}
