package source

import (
	"context"
	"slices"
	"strings"
	"sync"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/loss"
	"leat/internal/suggest"
	"leat/queries/node/supervisor"
)

// Host is the part of a Manager that its drivers use. It is safe for concurrent use.
type Host struct {
	Config
	Catalogue *Catalogue

	drivers map[string]Driver            // by the name of their kind
	tasks   *supervisor.Supervisor[bool] // the value is true

	mu  sync.Mutex
	ran map[string]*Entry // the sources that have run on this node, by token; see dropAfterRuns
}

// Runs reports whether this node runs a source.
func (h *Host) Runs(name string) bool { return h.tasks.Find(name) }

// CheckConnection returns an error if this node lacks the kind or the connection of a spec.
func (h *Host) CheckConnection(s *Spec) error {
	kind, ok := findKind(h.Kinds, s.Kind)
	if !ok {
		return fault.New(fault.Unprocessable, "unsupported", "this release has no sources of the kind %q", s.Kind)
	}
	if names := h.drivers[s.Kind].Connections(); !slices.Contains(names, s.Connection) {
		near, start := suggest.DidYouMean(s.Connection, names), "; start"
		if near != "" {
			start = " Otherwise start"
		}
		return fault.New(fault.NotFound, "unknown_connection", "%s has no connection %q%s every node with --%s "+
			"%[2]s=%[5]s", h.nodeName(), s.Connection, near+start, s.Kind, kind.Address)
	}
	return nil
}

// nodeName returns the words for this node in messages, which other nodes show too.
func (h *Host) nodeName() string {
	if h.NodeName == "" {
		return "the node"
	}
	return "node " + h.NodeName
}

// CheckCurrent returns the error Conflict "fenced" if an entry has been replaced or deleted.
func (h *Host) CheckCurrent(ctx context.Context, e *Entry) error {
	ctx, cancel := context.WithTimeout(ctx, StepTime)
	defer cancel()
	now, err := h.Catalogue.Latest(ctx, e.Spec.Name)
	if err == nil && (now == nil || now.Revision != e.Revision) {
		return ChangedError(e.Spec.Name)
	}
	return err
}

// CheckUnread returns an error if queries read one of the topics, which are about to be deleted.
func (h *Host) CheckUnread(topics []string) error {
	if h.Readers == nil || len(topics) == 0 {
		return nil
	}
	names, err := h.Readers(topics)
	if err != nil || len(names) == 0 {
		return err
	}
	return fault.New(fault.Conflict, "source_has_readers", `this would delete topics that queries read: "%s". Delete `+
		"these queries first, or repeat the call with %s, which makes them fail",
		strings.Join(names, `", "`), howto.Force).With("readers", names)
}

// checkUnused is like CheckUnread, and also refuses to break views. It accepts both if the caller consents to losses.
func (h *Host) checkUnused(ctx context.Context, topics []string) error {
	if loss.Allowed(ctx) || len(topics) == 0 {
		return nil
	}
	if err := h.CheckUnread(topics); err != nil || h.CheckDeletion == nil {
		return err
	}
	return h.CheckDeletion(ctx, topics...)
}

// NoteRun notes that a run of a source may be about to create what Dropper.Drop removes.
func (h *Host) NoteRun(e *Entry) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ran[e.Token] = e
}
