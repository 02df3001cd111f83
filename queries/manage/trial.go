package manage

import (
	"leat/log/bus"
	"leat/queries/manage/change"
	"leat/queries/plan"
	"leat/queries/stored/overlay"
)

// Trial is a Manager for dry runs. It validates changes as usual, but applies them only to in-memory overlays, and runs
// no queries.
type Trial struct {
	*Manager
	DryRun   change.DryRun
	base     *Manager
	sequence uint64 // base's catalogue sequence when the trial began
}

// trialDocuments implements bus.ShardedDocs.
type trialDocuments struct {
	*overlay.Documents
	bus.ShardLister
}

// Trial returns a Manager for a dry run. docs and topics are overlays on m's documents and topics. formats must look up
// its schemas in docs.
func (m *Manager) Trial(docs *overlay.Documents, topics *overlay.Topics, formats plan.Formats) Trial {
	c := m.config
	c.Docs, c.Formats = trialDocuments{docs, c.Docs}, formats
	c.Topics, c.Sinks, c.Settings = topics, topics, topics.Settings
	c.Stores, c.Crashes = nil, nil
	c.Memory = nil // the pools would keep the trial from being garbage collected
	trial := newManager(c, true)
	trial.catalogue.Inherit(m.catalogue)
	return Trial{trial, change.NewDryRun(trial.Changes), m, m.catalogue.Sequence()}
}

// Overtaken reports whether the real catalogue has changed since the dry run began, for example because a rebuild has
// finished. If so, the operations of the dry run may have seen inconsistent states.
func (t Trial) Overtaken() bool { return t.base.catalogue.Sequence() != t.sequence }
