package bus

import (
	"maps"
	"strings"

	"leat/internal/fault"
	"leat/log"
)

// A source copies the tables of a database to topics. It owns these topics: each has one partition, is compacted, and
// is written only by transactions of the source. The topics of a source are in one shard, together with its documents.

// SourceDocs begins the keys of the documents that sources keep in the shards of their topics.
const SourceDocs = "source-state/"

// SourceTopic returns the name of the topic for a table. The name of a source has no dot.
func SourceTopic(source, table string) string { return source + "." + table }

// Source returns the name of the source that owns or mirrors the topic, or "" if there is none.
func (t *Topic) Source() string {
	if !t.Owned && !t.Mirrored {
		return ""
	}
	source, _, _ := strings.Cut(t.Name, ".")
	return source
}

// CodeOwned is the code of the Conflict for a change that only the source of a topic may make.
const CodeOwned = "owned_topic"

// OwnedRule says what cannot be done with an owned topic, and what to do instead.
type OwnedRule string

const (
	NoWriters       OwnedRule = "nothing else may write to it. Change the table in the database, or use another topic"
	NoDeletion      OwnedRule = "it cannot be deleted by itself. Remove its table from the source, or delete the source"
	NoTrimming      OwnedRule = "its records cannot be deleted. Delete the rows in the database"
	NoIntake        OwnedRule = "nothing else writes to it, and settings for producers do not apply"
	OnePartition    OwnedRule = "it has one partition. A query can copy its records to a topic with more"
	AlwaysCompacted OwnedRule = "its cleanup is always compact. A query can copy its records to another topic"
)

// OwnedError returns the error for a change of an owned topic that breaks a rule.
func OwnedError(topic string, broken OwnedRule) error {
	source := (&Topic{Name: topic, Owned: true}).Source()
	return fault.New(fault.Conflict, CodeOwned, "Topic %q belongs to source %q, so %s", topic, source, string(broken))
}

// SourcePrefix returns the prefix of the keys of all documents of a source in the shard of its topics.
func SourcePrefix(source string) string { return SourceDocs + source + "/" }

// SourceOfDoc returns the source to which a document belongs, if its key begins with a SourcePrefix.
func SourceOfDoc(key string) (source string, ok bool) {
	rest, ok := strings.CutPrefix(key, SourceDocs)
	if !ok {
		return "", false
	}
	source, _, ok = strings.Cut(rest, "/")
	return source, ok
}

// CutKey returns the key of the document with the Cut of a source.
func CutKey(source string) string { return SourcePrefix(source) + "cut" }

// CutBaseKey returns the key of the document with the base of that cut, see Cut.Base.
func CutBaseKey(source string) string { return SourcePrefix(source) + "cut-base" }

// IsCutKey reports whether a key is the CutKey or the CutBaseKey of some source.
func IsCutKey(key string) bool {
	source, ok := SourceOfDoc(key)
	if !ok {
		return false
	}
	name := key[len(SourceDocs)+len(source):]
	return name == "/cut" || name == "/cut-base"
}

// Cut has the offsets at which the topics of a source show a state that the database had. It is written in the same
// transaction as the records that it covers, and its offsets never decrease.
type Cut struct {
	// Topics is keyed by the ID of a topic. A topic that is missing has the zero value.
	Topics map[uint64]TopicCut `json:"topics"`
	// ClockMs is a time by the clock of the database. The cut has every transaction that was committed before it. It is
	// 0 while that is unknown, and never decreases.
	ClockMs int64 `json:"clock_ms,omitempty"`
	// Position is where the last transaction of the cut ends in the log of the database. It is 0 while that is unknown,
	// and in old cuts. It decreases if the database is restored to an earlier state.
	Position uint64 `json:"position,omitempty"`
	// Base, if not 0, is the number of an earlier cut that is stored in a document of its own. The document of this cut
	// then has only the topics that have changed since. A new base has a higher number, and is written in one
	// transaction with the first cut that refers to it.
	Base uint64 `json:"base,omitempty"`
}

// WithBase returns a stored cut with the topics of its base. If base is a later one, that is the result, because it is
// also a later cut.
func (c Cut) WithBase(base Cut) (Cut, error) {
	switch {
	case base.Base < c.Base: // it is from a replica that is behind, or the source has just been deleted
		return Cut{}, fault.New(fault.Unavailable, "not_ready",
			"this node has not received the latest progress of the source yet (base %d)", c.Base)
	case base.Base > c.Base:
		return base, nil
	}
	changes := c.Topics
	c.Topics = maps.Clone(base.Topics)
	maps.Copy(c.Topics, changes)
	return c, nil
}

// DecodeCut returns the cut in a document, with the topics of its base. It is empty if the document does not exist.
// readBase returns the document with the CutBaseKey.
func DecodeCut(doc Doc, readBase func() (Doc, error)) (Cut, error) {
	cut, err := decodeStoredCut(doc)
	if err != nil || cut.Base == 0 {
		return cut, err
	}
	if doc, err = readBase(); err != nil {
		return Cut{}, err
	}
	base, err := decodeStoredCut(doc)
	if err != nil {
		return Cut{}, err
	}
	return cut.WithBase(base)
}

func decodeStoredCut(doc Doc) (Cut, error) {
	if doc.Version == 0 {
		return Cut{}, nil
	}
	return DecodeDoc[Cut](doc)
}

// TopicCut is the part of a Cut for one topic.
type TopicCut struct {
	// End is the offset after the last whole transaction. Compaction must not use the records from there on.
	End log.Offset `json:"end"`
	// Whole is false while the table is being copied or has stopped. End is then that of an earlier cut, so it does not
	// belong together with the offsets of the other topics.
	Whole bool `json:"whole,omitempty"`
	// PendingColumns names the columns that have been added, dropped or renamed, while some rows before End do not show
	// that yet. The table is not whole for a reader of one of them, or of whole rows.
	PendingColumns []string `json:"pending_columns,omitempty"`
	// SchemaVersion counts the changes of the columns, their enums and the key before End. The description of the table
	// has the same number, unless it is from another time. It is 0 before the first change, and in old cuts.
	SchemaVersion uint64 `json:"schema_version,omitempty"`
}
