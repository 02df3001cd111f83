package source

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/log/bus"
)

// overdue is the age, beyond the interval of measurements, from which a report or a measurement is stale. It leaves
// room for a slow measurement and for the difference between the clocks of two nodes.
const overdue = measureTime + 10*time.Second

// Get returns the status of a source as this node knows it. The error is NotFound "unknown_source" if there is none.
func (m *Manager) Get(name string) (Status, error) {
	e, err := m.Catalogue.Find(name)
	if err != nil {
		return Status{}, err
	}
	if e == nil {
		return Status{}, errUnknown(name)
	}
	return m.status(e), nil
}

// List returns the status of all sources, sorted by name. If an entry cannot be read, it returns the others and an
// error.
func (m *Manager) List() ([]Status, error) {
	entries, err := m.Catalogue.all()
	list := make([]Status, len(entries))
	for i, e := range entries {
		list[i] = m.status(e)
	}
	return list, err
}

// sortedDocs is a bus.DocReader for documents that have been read already, sorted by key.
type sortedDocs []bus.Doc

func (d sortedDocs) Doc(_ uint64, key string) (bus.Doc, error) {
	compare := func(d bus.Doc, key string) int { return strings.Compare(d.Key, key) }
	if i, ok := slices.BinarySearchFunc(d, key, compare); ok {
		return d[i], nil
	}
	return bus.Doc{}, nil
}

func (m *Manager) status(e *Entry) Status {
	s := Status{
		Name: e.Spec.Name, Kind: e.Spec.Kind, Connection: e.Spec.Connection, Spec: e.Spec.Written(),
		Shard: m.Catalogue.ShardOf(e), CreatedMs: e.CreatedMs, Tables: []TableStatus{},
	}
	if e.Deletion != nil {
		s.State, s.Error = Deleting, e.Deletion.Error
		s.Warnings, s.DropSQL = m.remains(e, nil)
		return s
	}
	var seen Observed
	docs, err := m.Docs.Docs(s.Shard, bus.SourcePrefix(s.Name))
	if err != nil {
		s.Warn("the status in shard %d cannot be read: %v", s.Shard, err)
	} else {
		seen.Docs = sortedDocs(docs)
	}
	r, err := loadReport(sortedDocs(docs), s.Shard, e)
	if err != nil {
		s.Warn("%v", err)
	}
	s.State = Following
	if len(e.Tables) > 0 { // otherwise nothing runs
		m.addReport(&s, e, r)
		seen.Detail, seen.MeasureError = r.Detail, r.MeasureError
	}
	if driver := m.drivers[s.Kind]; driver != nil {
		driver.Describe(e, seen, &s)
	}
	if e.Paused {
		s.State = Paused
	}
	if err := m.CheckConnection(&e.Spec); err != nil && err.Error() != s.Error {
		s.Warn("%v", err)
	}
	return s
}

// Origin says what a topic is the copy of: the kind of its source, the connection, and the name there.
func (m *Manager) Origin(topic string) (kind, connection, name string, ok bool) {
	if e, t := m.findTopic(topic); t != nil {
		return e.Spec.Kind, e.Spec.Connection, t.Name, true
	}
	return "", "", "", false
}

// IsTranslated returns TableEntry.Translated for any topic.
func (m *Manager) IsTranslated(topic string) bool {
	_, t := m.findTopic(topic)
	return t != nil && t.Translated
}

// findTopic returns nil unless a topic belongs to a source whose entry can be read.
func (m *Manager) findTopic(topic string) (*Entry, *TableEntry) {
	source, _, _ := strings.Cut(topic, ".")
	e, _ := m.Catalogue.Find(source)
	for i := 0; e.Live() && i < len(e.Tables); i++ {
		if e.Tables[i].Topic == topic {
			return e, &e.Tables[i]
		}
	}
	return nil, nil
}

// Warn adds a warning.
func (s *Status) Warn(format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}

// addReport adds what the node that runs a source has reported.
func (h *Host) addReport(s *Status, e *Entry, r report) {
	age := func(ms int64) time.Duration { return h.Node.Clock.Now().Sub(time.UnixMilli(ms)) }
	limit := h.MeasureEvery + overdue
	switch {
	case r.ReportedMs != 0 && age(r.ReportedMs) > limit:
		s.State = Starting
		s.Waiting = fmt.Sprintf("no node has reported on the source for %v: check that shard %d has a leader",
			age(r.ReportedMs).Round(time.Second), s.Shard)
	case r.Revision < e.Revision:
		s.State = Starting
	case r.Error != "":
		s.State, s.Error, s.Waiting = Retrying, r.Error, r.Waiting
	case !r.Reading:
		s.State, s.Waiting = Starting, r.Waiting
	}
	s.Warnings = append(s.Warnings, r.Warnings...)
	if r.RunWarning != "" {
		s.Warn("%s", r.RunWarning)
	}
	if s.Database = r.Database; s.Database != nil {
		s.Database.Stale = r.MeasureError != "" || age(s.Database.MeasuredMs) > limit
	}
}
