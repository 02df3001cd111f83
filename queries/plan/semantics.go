package plan

import (
	"leat/codecs/recordkey"
	"leat/queries/expr"
)

// Semantics selects the behaviour of a query where releases differ. A stored query keeps the semantics with which it
// was created, so that an upgrade changes neither its results nor the meaning of its state. The zero value is for new
// queries.
type Semantics struct {
	Dialect Dialect
	Keys    KeyRule
	// KeepsFilters means that no filter is pushed below a join, so joins store all rows. See Plan.PushesFilters.
	KeepsFilters bool
	// Beside03 means that a node of release 0.3 may have written the state, whatever the dialect is.
	Beside03 bool
	// StrictSessions treats every row behind the watermark as late, even within an open session, as releases 0.1 and 0.2
	// did.
	StrictSessions bool
	// Joins06 makes stream joins use the state format of release 0.6. They then wait for the watermark regardless of
	// "emit", and do not count unmatched rows.
	Joins06 bool
	// Records06 selects these rules of release 0.6:
	//   - Tables trust the schema ID in any record key, and name a key by its decoded value alone.
	//   - Joins compare the stored bytes of key(), and a sink's "key": "key()" means an output member of that name.
	//   - Keys that are not UTF-8 have U+FFFD in rows, in _key and in subscriptions.
	//   - Sources and sinks infer no Protobuf message, and PlainProtobuf applies.
	//   - Values have no codecs.Detail if the query has state.
	//   - Expressions take the bytes within arrays as base64 text, see expr.Settings.As06.
	Records06 bool
	// PlainProtobuf treats extensions as unknown fields, and unpacks no Any. A new query gets it if its sink needs it.
	PlainProtobuf bool
	// KeySchemas lists the topics that had a registry subject for their keys when the query was created. Joins compare
	// the key() of these topics by decoded value. nil means that the current subjects are looked up.
	KeySchemas []string
	// KeySubjects determines, by topic, which key schemas are trusted. It is ignored if KeySchemas is nil.
	KeySubjects map[string]recordkey.Subjects
}

// As03 reports whether the spec has the meaning that it had in release 0.3 or an earlier one.
func (s Semantics) As03() bool { return s.Dialect != CurrentDialect }

// As04 reports whether the query has the keys and the arithmetic of release 0.4.
func (s Semantics) As04() bool { return s.Keys == Keys04 }

// settings returns the settings that select the same behaviour in expressions.
func (s Semantics) settings() expr.Settings {
	return expr.Settings{Release: s.Dialect.release(), Arithmetic04: s.As04(), Records06: s.Records06}
}

// Dialect selects which release's meaning the fields and expressions of a spec have.
type Dialect int

// The dialects, newest first. The zero value is that of new queries.
const (
	CurrentDialect Dialect = iota
	Dialect03              // of queries that release 0.3 stored
	Dialect02              // of queries that releases 0.1 and 0.2 stored
)

// release returns the release whose rules apply to expressions.
func (d Dialect) release() expr.Release {
	switch d {
	case Dialect02:
		return expr.Release02
	case Dialect03:
		return expr.Release03
	}
	return expr.CurrentRelease
}

// KeyRule says whether a plan may have the false keys of release 0.4, which are not always unique (see package lower).
// Such a plan also has the arithmetic of that release, see expr.Settings.As04. So a stored query has one flag for both.
type KeyRule int

// The rules for keys.
const (
	// BestKeys is for new queries. It is ExactKeys, unless the spec is valid only with Keys04. For example, the key of its
	// sink may be a false key that happens to be unique.
	BestKeys  KeyRule = iota
	ExactKeys         // no false keys
	Keys04            // the keys of release 0.4
)
