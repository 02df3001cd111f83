package source

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/log/bus"
	"leat/queries/source/store"
)

// overdue is the age, beyond the interval of measurements, from which a report or a measurement is stale. It leaves
// room for a slow measurement and for the difference between the clocks of two nodes.
const overdue = measureTime + 10*time.Second

// Get returns the status of a source as this node knows it. The error is NotFound "unknown_source" if there is none.
func (m *Manager) Get(name string) (Status, error) {
	e, err := m.catalogue.find(name)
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
	entries, err := m.catalogue.all()
	list := make([]Status, len(entries))
	for i, e := range entries {
		list[i] = m.status(e)
	}
	return list, err
}

// sortedDocs is a store.DocReader for documents that have been read already, sorted by key.
type sortedDocs []bus.Doc

func (d sortedDocs) Doc(_ uint64, key string) (bus.Doc, error) {
	compare := func(d bus.Doc, key string) int { return strings.Compare(d.Key, key) }
	if i, ok := slices.BinarySearchFunc(d, key, compare); ok {
		return d[i], nil
	}
	return bus.Doc{}, nil
}

func (m *Manager) status(e *entry) Status {
	s := Status{
		Name: e.Spec.Name, Kind: e.Spec.Kind, Connection: e.Spec.Connection, Spec: e.Spec.Written(),
		Shard: m.catalogue.shardOf(e), CreatedMs: e.CreatedMs, Tables: []TableStatus{},
	}
	if e.Deletion != nil {
		s.State, s.Error, s.Warnings, s.DropSQL = Deleting, e.Deletion.Error, []string{deletingWarning(e)}, m.dropSQL(e)
		return s
	}
	var docs sortedDocs
	docs, unreadable := m.config.Docs.Docs(s.Shard, bus.SourcePrefix(s.Name))
	if unreadable != nil {
		s.warn("the status in shard %d cannot be read: %v", s.Shard, unreadable)
	}
	var discovery discoveryReport
	if e.Spec.Schemas != nil {
		var err error
		if discovery, err = m.loadDiscoveryReport(e.Token); err != nil {
			s.warn("%v", err)
		}
	}
	s.State = Following
	for i, t := range e.Tables {
		table := m.tableStatus(docs, t, unreadable == nil)
		table.Discovered = e.discovered(i)
		if table.Renamed != "" && table.State != store.Stopped {
			s.warn("%s", e.renamedWarning(i, table.Renamed))
		}
		discovery.describeGone(&table)
		s.Tables = append(s.Tables, table)
		switch table.State {
		case store.Stopped:
			s.warn("table %s has stopped: %s", table.Name, table.Reason)
		case store.Waiting, store.Copying:
			s.State = Copying
		}
	}
	r, err := loadReport(docs, s.Shard, e)
	if err != nil {
		s.warn("%v", err)
	}
	if len(e.Tables) > 0 { // otherwise nothing runs
		m.addReport(&s, e, r)
	}
	discovery.addTo(&s, e)
	if e.Paused {
		s.State = Paused
		s.warn("%s", pausedWarning(s.Name))
	}
	if _, err := m.connected(&e.Spec); err != nil && err.Error() != s.Error {
		s.warn("%v", err)
	}
	return s
}

func (s *Status) warn(format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}

// addReport adds what the node that runs a source has reported.
func (m *Manager) addReport(s *Status, e *entry, r report) {
	age := func(ms int64) time.Duration { return m.node.Clock.Now().Sub(time.UnixMilli(ms)) }
	limit := m.config.MeasureEvery + overdue
	switch {
	case r.ReportedMs != 0 && age(r.ReportedMs) > limit:
		s.State = Starting
		s.Waiting = fmt.Sprintf("no node has reported on the source for %v: check that shard %d has a leader",
			age(r.ReportedMs).Round(time.Second), s.Shard)
	case r.Revision < e.revision:
		s.State = Starting
	case r.Error != "":
		s.State, s.Error, s.Waiting = Retrying, r.Error, r.Waiting
	case !r.Reading:
		s.State, s.Waiting = Starting, r.Waiting
	}
	s.Warnings = append(s.Warnings, r.Warnings...)
	if r.MeasureError != "" && !strings.Contains(s.Error, r.MeasureError) {
		s.warn("the database cannot be asked for lag and retained log: %s", r.MeasureError)
	}
	if s.Database = r.Database; s.Database != nil {
		s.Database.Stale = r.MeasureError != "" || age(s.Database.MeasuredMs) > limit
	}
}

// tableStatus describes a table. If its shard is not readable, the result has only what the entry says.
func (m *Manager) tableStatus(docs sortedDocs, t tableEntry, readable bool) TableStatus {
	s := TableStatus{Name: t.Name, Topic: t.Topic, State: store.Waiting, Key: []string{}, Columns: []store.Column{}}
	topic, exists := m.config.Topics.Topic(t.Topic)
	if !exists || !readable {
		return s
	}
	if p, err := m.config.Topics.Partition(t.Topic, 0); err == nil {
		s.Records = int64(p.Next)
	}
	stored, found, err := store.LoadTable(docs, 0, topic)
	if err != nil {
		s.Reason = err.Error()
	}
	if !found {
		return s
	}
	s.Key, s.Columns = append(s.Key, stored.Key...), append(s.Columns, stored.Columns...)
	s.Renamed = TraceOf(t.Name, stored).Renamed
	s.Estimated = stored.Estimated
	if stored.Request < t.Request {
		s.Reason = "a copy was requested"
		return s
	}
	s.State, s.Reason, s.Copied = stored.State, stored.Reason, stored.Copied
	if stored.State == store.Following && len(stored.PendingColumns) > 0 {
		s.Reason = "its rows are being written again, because these columns have changed: " +
			strings.Join(stored.PendingColumns, ", ")
	}
	return s
}
