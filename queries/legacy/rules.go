// Package legacy names the rules of earlier releases that stored queries keep, and derives them from what a release
// has stored.
//
// An upgrade must change neither the results of a query nor the meaning of its state. So a release that corrects the
// behaviour of specs keeps the old code behind a field of Rules, and a query keeps its rules until it is rebuilt. Other
// packages test these fields. Only Stamp knows which release had which rule.
//
// The versions of the SQL planner work the same way, but are numbered; see queries/sql/rules.
package legacy

// Rules selects earlier behaviour. The zero value is the present behaviour.
type Rules struct {
	// Event time.

	// StrictSessions treats every row behind the watermark as late, even within an open session.
	StrictSessions bool
	// CapsFutureTimes makes a row that is further ahead than "max_ahead" move the watermark as far as that allows.
	CapsFutureTimes bool

	// Expressions.

	// NullProduceTime makes the bare name produce_time null in a record without such a field.
	NullProduceTime bool
	// IgnoresNullTests gives the bare name produce_time the same meaning whether or not the query tests it for null.
	IgnoresNullTests bool
	// InitcapAtPunctuation makes initcap() begin a word after any character that is neither a letter nor a digit.
	InitcapAtPunctuation bool
	// SimpleTimePatterns selects the simple syntax of time patterns, see timepattern.Compile.
	SimpleTimePatterns bool
	// UntypedTimes makes operations and groups ignore the types of times, and treat them as text.
	UntypedTimes bool
	// ShortQuotients gives small quotients and averages of decimals no further digits, see decimal.Number.ShortQuo.
	ShortQuotients bool
	// Base64Bytes makes comparisons and most functions take the bytes within arrays as base64 text.
	Base64Bytes bool

	// Keys of rows.

	// FalseKeys takes a field of "select" for a part of the key if it is spelled like that part, even if it has other
	// values. Such a key is not always unique.
	FalseKeys bool
	// NonNullWriterKeys assumes that the keys of other queries are never null, so a full join may lose rows.
	NonNullWriterKeys bool
	// WholeLagValues groups and compares by the whole value of "lag" if a path leads into that value.
	WholeLagValues bool

	// Decoding of records.

	// RawDebeziumValues converts only the decimals in the change events of a table whose spec names no "envelope".
	RawDebeziumValues bool
	// PlainUnnest treats the elements that a stage unnests as plain JSON, even if an envelope has converted them.
	PlainUnnest bool
	// LooseKeyNames makes tables trust the schema ID in any record key, and name a key by its decoded value alone.
	LooseKeyNames bool
	// OpaqueRecordKeys makes joins compare the stored bytes of key(). The keys of text and CSV records are not decoded.
	OpaqueRecordKeys bool
	// NoMessageInference keeps sources and sinks from inferring which Protobuf message a topic has.
	NoMessageInference bool
	// PlainProtobuf treats extensions as unknown fields, and unpacks no Any. A new query gets it if its sink needs it.
	PlainProtobuf bool

	// Results and sinks.

	// LossyKeyText writes U+FFFD for the invalid UTF-8 of keys in rows, in _key and in subscriptions.
	LossyKeyText bool
	// OmitsNullSinkKeys leaves out the key of a record in a topic sink if it is null.
	OmitsNullSinkKeys bool
	// SinkKeyIsField makes a sink's "key": "key()" mean the output field of that name, if there is one.
	SinkKeyIsField bool
	// TextualSinkKeys plans SQL whose sink key relies on citext with plain text, instead of regrouping its rows.
	TextualSinkKeys bool

	// Operators and their state.

	// KeepsFilters pushes no filter below a join, so joins store all rows.
	KeepsFilters bool
	// RecordKeyColumn stores key() in the rows of a table whose key is a single field, although nothing reads it.
	RecordKeyColumn bool
	// PositionalState numbers the state of operators by their position in the graph.
	PositionalState bool
	// CopiesTimedRows makes a filter with now() store the rows of a table, instead of references to them.
	CopiesTimedRows bool
	// UnrankedJoinRows makes semi joins and anti joins of tables store their rows without ranks.
	UnrankedJoinRows bool
	// OrderedJoins makes stream joins wait for the watermark regardless of "emit", and not count unmatched rows.
	OrderedJoins bool
	// NoDetailsInState gives values no codecs.Detail if the query has state.
	NoDetailsInState bool
}

// WithExactKeys returns r with or without the rules that come with false keys.
func (r Rules) WithExactKeys(exact bool) Rules {
	r.FalseKeys, r.NonNullWriterKeys, r.WholeLagValues = !exact, !exact, !exact
	r.UntypedTimes, r.ShortQuotients, r.PlainUnnest = !exact, !exact, !exact
	r.PositionalState, r.CopiesTimedRows, r.UnrankedJoinRows = !exact, !exact, !exact
	return r
}

// The values of catalogue.Markers.
const (
	Release02       = "0.2"
	Release03       = "0.3"
	CurrentRelease  = "0.4"
	CurrentSessions = 1
)
