package source

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/source/store"
)

// Accepted describes a spec without problems.
type Accepted struct {
	Name     string    `json:"name"`
	Topics   []string  `json:"topics"` // in the order of the tables
	Warnings []Problem `json:"warnings"`
	// Notes is advice that needs no action now, such as what a later migration has to observe. Nearly every spec gets
	// some, so they are not warnings. Only Validate has any.
	Notes []Problem `json:"notes,omitempty"`
	// Tables has the columns and keys that the tables will have, by their topics. Only Validate has any.
	Tables map[string]store.Table `json:"-"`
	// Retention has the changes for existing topics. Only Validate has any.
	Retention []RetentionChange `json:"-"`
	// Existed means that there was a source of this name before the call.
	Existed bool `json:"-"`
}

// RetentionChange says how a spec changes the retention of a topic.
type RetentionChange struct {
	Topic    string
	From, To bus.Retention
}

func (c *Checked) accepted(existed bool) Accepted {
	return Accepted{
		Name: c.Entry.Spec.Name, Topics: append([]string{}, c.Entry.Topics()...), Warnings: warningsOf(c.Problems),
		Existed: existed,
	}
}

// Validate checks all tables of a spec and changes nothing. If the source exists, the spec is checked as a change of
// it. The error is Unprocessable "invalid_source", with the member problems.
func (m *Manager) Validate(ctx context.Context, s Spec) (Accepted, error) {
	old, err := m.Catalogue.Latest(ctx, s.Name)
	if err != nil {
		return Accepted{}, err
	}
	c, err := m.check(ctx, s, old, true)
	if err != nil {
		return Accepted{}, err
	}
	a := c.accepted(old != nil)
	a.Notes, a.Tables, a.Retention = c.Notes, c.Tables, c.Retention
	return a, nil
}

// Create creates a source. When it returns, the topics exist and their tables are described. If the source exists with
// the same spec, that is not an error; with another one, the error is Conflict "source_exists". Other errors are those
// of Validate.
func (m *Manager) Create(ctx context.Context, s Spec) (Accepted, error) {
	return m.put(ctx, s, func(old, _ *Entry) error {
		if old.Spec.same(&s) {
			return nil
		}
		return fault.New(fault.Conflict, "source_exists", "source %q already exists with a different spec: change it with "+
			"%s, or choose another name", s.Name, howto.ReplaceSource.For(s.Name))
	}, nil)
}

// Put is like Create, but changes the tables and options if the source exists. The topics of removed tables are
// deleted. Unless force is set, the error is Conflict "source_has_readers" if queries read them.
func (m *Manager) Put(ctx context.Context, s Spec, force bool) (Accepted, error) {
	return m.PutIf(ctx, s, force, "")
}

// PutIf is like Put. Unless digest is empty, an existing source must still have the spec with that SHA-256, in
// hexadecimal, of its compact JSON. Otherwise the error is Conflict "fenced".
func (m *Manager) PutIf(ctx context.Context, s Spec, force bool, digest string) (Accepted, error) {
	unchanged := func(old, _ *Entry) error {
		text, err := json.Marshal(old.Spec.Written())
		if err == nil && digest != "" && digest != fmt.Sprintf("%x", sha256.Sum256(text)) {
			return ChangedError(s.Name)
		}
		return err
	}
	return m.put(ctx, s, unchanged, func(old, next *Entry) error {
		if force {
			return nil
		}
		return m.checkUnused(ctx, slices.DeleteFunc(old.Topics(), next.Owns))
	})
}

// put stores a spec. If the source exists, before and after may refuse the change; they are called before and after
// the spec is checked, and may be nil.
func (m *Manager) put(ctx context.Context, s Spec, before, after func(old, next *Entry) error) (Accepted, error) {
	var c Checked
	var previous *Entry
	e, err := m.Catalogue.change(ctx, s.Name, func(old *Entry) (_ *Entry, err error) {
		previous = old
		if old.Live() && before != nil {
			if err := before(old, nil); err != nil {
				return nil, err
			}
		}
		if c, err = m.check(ctx, s, old, false); err != nil {
			return nil, err
		}
		if old == nil {
			return c.Entry, nil
		}
		if old.Spec.same(&s) {
			return old, nil
		}
		if after != nil {
			err = after(old, c.Entry)
		}
		return c.Entry, err
	})
	if err != nil {
		return Accepted{}, err
	}
	if err := m.drivers[s.Kind].Provide(ctx, e, c.Tables); err != nil {
		if e != previous {
			m.undo(ctx, e, previous, err)
		}
		return Accepted{}, err
	}
	if previous != nil {
		err = errors.Join(m.release(ctx, previous, e), m.deleteTopics(ctx, s.Name))
	}
	m.awaitSample(ctx, previous, e)
	return c.accepted(previous != nil), err
}

// undo takes back a change whose topics could not be created. If the cause passes by itself, the change stays, and the
// run of the source completes it. previous is nil if the source was new.
func (m *Manager) undo(ctx context.Context, e, previous *Entry, cause error) {
	if !IsLasting(cause) {
		return
	}
	undone, err := m.Catalogue.Alter(ctx, e.Spec.Name, func(now *Entry) (bool, error) {
		if now.Revision != e.Revision {
			return false, nil
		}
		if previous == nil {
			now.Deletion = &Deletion{}
		} else {
			now.Spec, now.Tables, now.Withheld = previous.Spec, previous.Tables, previous.Withheld
		}
		return true, nil
	})
	if err == nil && previous == nil {
		m.awaitDeletion(ctx, e)
	} else if err == nil {
		_ = m.release(ctx, e, undone) // the caller reports the cause
	}
}

// IsLasting reports whether an error of Creator.Provide, which may be nil, would come again.
func IsLasting(err error) bool {
	kind := fault.KindOf(err)
	return err != nil && (kind == fault.Conflict || kind == fault.Exhausted || kind == fault.Invalid)
}

// check returns the entry for a spec. old is the current one, or nil.
func (m *Manager) check(ctx context.Context, s Spec, old *Entry, all bool) (Checked, error) {
	draft, err := m.draft(s, old)
	if err != nil {
		return Checked{}, err
	}
	c, err := m.drivers[s.Kind].Check(ctx, draft, old, all)
	if err != nil {
		return Checked{}, err
	}
	return c, Refusal(fault.Unprocessable, c.Problems)
}

// draft returns the entry for a spec, without tables.
func (m *Manager) draft(s Spec, old *Entry) (*Entry, error) {
	if old == nil {
		return &Entry{
			Spec: s, Token: strings.ToLower(rand.Text()[:16]), CreatedMs: m.Node.Clock.Now().UnixMilli(),
			Shard: m.Docs.NewShard(s.Name),
		}, nil
	}
	if old.Deletion != nil {
		return nil, errDeleting(s.Name)
	}
	if !old.Spec.sameConnection(&s) {
		return nil, Refusal(fault.Unprocessable, []Problem{{Pointer: "/" + s.Kind, Message: fmt.Sprintf(
			"%q of source %q cannot be changed: delete the source first, or create one with another name. If only the "+
				"address has changed, change it in --%s and restart the nodes",
			s.Kind, s.Name, old.Spec.Kind)}})
	}
	next := *old
	next.Spec, next.Tables, next.Shard = s, nil, m.Catalogue.ShardOf(old)
	return &next, nil
}
