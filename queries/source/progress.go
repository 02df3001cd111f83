package source

import (
	"leat/log/bus"
	"leat/queries/source/store"
)

// Progress says up to which time the topics of a source have the changes of its database. It follows from replicated
// documents, so it is the same on every node. Its times are by the clocks of the nodes, unless they say otherwise.
type Progress struct {
	// State, Error and Waiting are those of Status, except that State is Following during a copy too.
	State          State
	Error, Waiting string

	Shard uint64
	Cut   bus.Cut
	// StoredMs is when the source last stored its cut. It does that every second for as long as the database answers.
	StoredMs int64
	// OffsetMs is how far the clocks of the nodes are ahead of that of the database.
	OffsetMs int64

	tables []TableEntry
}

// StopReason returns TableEntry.Stopped for a topic of the source.
func (p *Progress) StopReason(topic string) string {
	for i := range p.tables {
		if p.tables[i].Topic == topic {
			return p.tables[i].Stopped
		}
	}
	return ""
}

// LocalMs converts a time by the clock of the database, which the source has read before it stored the cut.
func (p *Progress) LocalMs(databaseMs int64) int64 {
	if p.StoredMs == 0 {
		return databaseMs + p.OffsetMs
	}
	return min(databaseMs+p.OffsetMs, p.StoredMs) // the clock of the database may have been set back since
}

// Progress returns the progress of a source. Unlike Get, it does not read the documents of the tables. The error is
// NotFound "unknown_source" if there is no such source.
func (h *Host) Progress(name string) (p Progress, err error) {
	e, err := h.Catalogue.Find(name)
	switch {
	case err != nil:
		return p, err
	case e == nil:
		return p, errUnknown(name)
	case e.Deletion != nil:
		return Progress{State: Deleting}, nil
	}
	s := Status{State: Following, Shard: h.Catalogue.ShardOf(e)}
	r, err := loadReport(h.Docs, s.Shard, e)
	if err != nil {
		return p, err
	}
	h.addReport(&s, e, r)
	if e.Paused {
		s.State = Paused
	}
	p = Progress{State: s.State, Error: s.Error, Waiting: s.Waiting, Shard: s.Shard, tables: e.Tables}
	doc, err := h.Docs.Doc(s.Shard, bus.CutKey(name))
	if err != nil || doc.Version == 0 {
		return p, err
	}
	p.StoredMs = doc.UpdatedMs
	p.Cut, err = store.DecodeCut(h.Docs, s.Shard, name, doc)
	switch {
	case r.ClockOffsetMs != nil:
		p.OffsetMs = *r.ClockOffsetMs
	case r.Database != nil && r.Database.LagMs > 0: // an old report says only how far the cut was behind
		p.OffsetMs = r.Database.MeasuredMs - r.Database.LagMs - p.Cut.ClockMs
	default:
		p.OffsetMs = p.StoredMs - p.Cut.ClockMs
	}
	return p, err
}
