package source

import (
	"context"
	"fmt"
	"strings"

	"leat/log/bus"
)

// Await returns when some topics of a source have everything that the other system had committed before the call. It
// works on any node. It returns a NotCurrentError if the source is paused or has failed, if one of the topics has
// stopped, or if ctx ends. Without topics it waits for those that the source is following.
func (m *Manager) Await(ctx context.Context, name string, topics []bus.Topic) error {
	if _, err := m.RunningProgress(name); err != nil {
		return err
	}
	e, err := m.Catalogue.Find(name)
	if err != nil {
		return err
	} else if e == nil {
		return errUnknown(name)
	}
	if err := m.CheckConnection(&e.Spec); err != nil {
		return err
	}
	return m.drivers[e.Spec.Kind].Await(ctx, e, topics)
}

// AwaitTable waits for a topic that its source has yet to discover. It returns at once if there is no such topic. It
// works on any node, and its errors are those of Await.
func (m *Manager) AwaitTable(ctx context.Context, topic string) error {
	name, _, _ := strings.Cut(topic, ".")
	e, err := m.Catalogue.Find(name)
	if err != nil || !e.Live() {
		return err
	}
	if driver, ok := m.drivers[e.Spec.Kind].(Discoverer); ok {
		return driver.AwaitTable(ctx, e, topic)
	}
	return nil
}

// RunningProgress is like Progress, but fails if the source makes none.
func (h *Host) RunningProgress(name string) (Progress, error) {
	p, err := h.Progress(name)
	switch p.State {
	case Paused:
		return p, NotCurrent(name, "is paused")
	case Deleting:
		return p, NotCurrent(name, "is being deleted")
	case Retrying:
		return p, NotCurrent(name, "has failed: %s", p.Error)
	}
	return p, err
}

// NotCurrentError says why a source lacks changes of the other system, or may lack some.
type NotCurrentError string

func (e NotCurrentError) Error() string { return string(e) }

// NotCurrent returns the NotCurrentError whose text continues `source "name"`.
func NotCurrent(name, format string, args ...any) error {
	return NotCurrentError(fmt.Sprintf("source %q %s", name, fmt.Sprintf(format, args...)))
}
