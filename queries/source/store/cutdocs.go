package store

import (
	"slices"

	"leat/log/bus"
)

// minTablesForBase is the number of tables from which a cut is stored with a base, see bus.Cut.Base.
const minTablesForBase = 32

// storedCut is the cut of a Writer. It knows how the cut differs from its stored base, so that a commit costs as much
// as the tables that change, however many there are.
type storedCut struct {
	bus.Cut // with all topics; Base is the number of the last stored base, 0 if there is none

	changes  map[uint64]bus.TopicCut // since the base; nil if this Writer has stored none
	fresh    int                     // number of changes since the last call of takeDocs
	repeated int                     // number of times that a change has been stored again since the base
}

func (c *storedCut) set(topic uint64, at bus.TopicCut) {
	old := c.Topics[topic]
	c.Topics[topic] = at
	if c.changes != nil && (at.End != old.End || at.Whole != old.Whole || at.SchemaVersion != old.SchemaVersion ||
		!slices.Equal(at.PendingColumns, old.PendingColumns)) {
		c.changes[topic] = at
		c.fresh++
	}
}

// takeDocs returns the documents of the next commit, and counts them as stored. A new base is due once storing old
// changes again has cost as much as it does.
func (c *storedCut) takeDocs(source string) (docs []bus.Doc) {
	cut := c.Cut
	if len(c.Topics) < minTablesForBase {
		cut.Base = 0
		return []bus.Doc{{Key: bus.CutKey(source), Value: bus.EncodeDoc(cut)}}
	}
	c.repeated += max(0, len(c.changes)-c.fresh)
	c.fresh = 0
	if c.changes == nil || c.repeated >= len(c.Topics) {
		c.Base++
		c.changes, c.repeated = map[uint64]bus.TopicCut{}, 0
		docs = append(docs, bus.Doc{Key: bus.CutBaseKey(source), Value: bus.EncodeDoc(c.Cut)})
	}
	cut.Topics, cut.Base = c.changes, c.Base
	return append(docs, bus.Doc{Key: bus.CutKey(source), Value: bus.EncodeDoc(cut)})
}

// LoadCut returns the cut of a source. It is empty before the source has stored anything.
func LoadCut(docs bus.DocReader, shard uint64, source string) (bus.Cut, error) {
	doc, err := docs.Doc(shard, bus.CutKey(source))
	if err != nil {
		return bus.Cut{}, err
	}
	return DecodeCut(docs, shard, source, doc)
}

// DecodeCut is like LoadCut for a caller that has read the document with the cut.
func DecodeCut(docs bus.DocReader, shard uint64, source string, doc bus.Doc) (bus.Cut, error) {
	return bus.DecodeCut(doc, func() (bus.Doc, error) { return docs.Doc(shard, bus.CutBaseKey(source)) })
}
