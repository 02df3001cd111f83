package queries

import (
	"leat/queries/catalogue/overlay"
	"leat/queries/change"
	"leat/queries/plan"
)

// Trial is a Manager for dry runs. It validates changes as usual, but keeps them in overlays and runs no queries.
type Trial struct {
	*Manager
	change.DryRun
	base     *Manager
	sequence uint64 // base's catalogue sequence when the trial began
}

// trialDocuments implements Documents.
type trialDocuments struct {
	*overlay.Documents
	shards
}

// Trial returns a manager over overlays of the documents and the topics of m. formats has to read the schemas in docs.
func (m *Manager) Trial(docs *overlay.Documents, topics *overlay.Topics, formats plan.Formats) Trial {
	c := m.config
	c.Docs, c.Formats = trialDocuments{docs, c.Docs}, formats
	c.Topics, c.Sinks, c.Settings = topics, topics, topics.Settings
	c.Stores, c.Crashes = nil, nil
	c.Memory = nil // the pools would keep the trial from being garbage collected
	trial := NewManager(c)
	trial.catalogue.Inherit(m.catalogue)
	trial.isTrial = true
	return Trial{trial, change.NewDryRun(trial.Service), m, m.catalogue.Sequence()}
}

// Overtaken reports whether the stored catalogue has changed since the trial began, for example because a rebuild has
// finished. The steps of the trial may then have seen inconsistent states.
func (t Trial) Overtaken() bool { return t.base.catalogue.Sequence() != t.sequence }
