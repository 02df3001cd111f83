package postgres

import (
	"encoding/json"
	"fmt"
	"slices"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/catalog"
	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgtext"
	"leat/log"
	"leat/log/bus"
	"leat/queries/source/store"
)

// table is a table of a run.
//
// In the states Copying and Following, every change is stored, and one that cannot be ends that state. In the state
// Waiting, changes are stored as far as possible for the sake of consumers, and the copy corrects what is missing.
type table struct {
	cdc.Table // it does not change, so other goroutines may read it
	writer    *store.TableWriter
	index     int // in the spec

	state  store.State
	detail detail
	layout *pgtext.Layout // for detail.Shape; nil if the table has never had one

	seen      catalog.Observed // the last observation in this run
	suspicion *suspicion       // nil if there is none
	omission  omission
	migration *migration // nil if there is none

	horizonEnd log.Offset // of the topic when this run has last stored detail.Horizon
}

// detail is store.Table.Detail.
type detail struct {
	Shape shape `json:"shape"`
	// Truncated is the ID of the last transaction that has truncated the table, until Shape has the new files.
	Truncated uint32 `json:"truncated,omitempty"`
	// Horizon is that of an observation with the files of Shape, or 0. So any later rewrite has at least this ID.
	Horizon    uint64     `json:"horizon,omitempty"`
	Partitions partitions `json:"parts,omitzero"`

	// Start is the offset at which the copy has begun. After has the texts of the key of its last row, and Read means
	// that there are no further rows.
	Start log.Offset `json:"start,omitempty"`
	After [][]byte   `json:"after,omitempty"`
	Read  bool       `json:"read,omitempty"`

	// Backfill is nil unless the table is followed, and some of its columns are pending.
	Backfill *backfill `json:"backfill,omitempty"`
	// Unseen is a transaction that may have altered the table, and whose changes are stored although no observation has
	// seen it yet. It is 0 if there is none.
	Unseen uint32 `json:"unseen,omitempty"`

	// Enums is from the last observation. It is kept in every state.
	Enums enumLabels `json:"enums,omitzero"`

	// NeedsRequest means that the table has stopped for a reason that the catalogs do not show.
	NeedsRequest bool `json:"needs_request,omitempty"`
}

// shape is the definition of a table that its records were made with.
type shape struct {
	OID         uint32              `json:"oid"`
	Partitioned bool                `json:"parted,omitempty"`
	Columns     []introspect.Column `json:"columns"`
	Key         []int               `json:"key"`
	Identity    introspect.Identity `json:"identity"`
	Labels      []string            `json:"labels,omitempty"` // see catalog.Observed

	Omitted     []introspect.Omitted   `json:"omitted,omitempty"`
	Restriction introspect.Restriction `json:"restriction,omitzero"`

	// These two are those of introspect.Relation when the copy began.
	InsertOnly    bool  `json:"insert_only,omitempty"`
	Modifications int64 `json:"modifications,omitempty"`

	// Numbers is the highest number that a column has had so far, or 0 if release 0.4 has stored the shape.
	MaxNumber int16 `json:"numbers,omitempty"`
	// Versions is nil if release 0.4 has stored the shape. Only review replaces it, together with Identity and Labels,
	// once it has explained every difference. Code that gives a followed table other columns keeps all three.
	Versions *introspect.Versions `json:"versions,omitempty"`
}

func shapeOf(o catalog.Observed) shape {
	return shape{
		OID: o.OID, Partitioned: o.Partitioned, Columns: o.Columns, Key: o.Key, Identity: o.Identity, Labels: o.Labels,
		InsertOnly: o.InsertOnly, Modifications: o.Modifications,
		Versions: new(o.Versions), Omitted: o.Omitted, Restriction: o.Restriction, MaxNumber: o.MaxNumber,
	}
}

func newLayout(s shape) *pgtext.Layout {
	names, types := make([]string, len(s.Columns)), make([]pgtext.Type, len(s.Columns))
	for i, c := range s.Columns {
		names[i], types[i] = c.Name, c.Text
	}
	return pgtext.NewLayout(names, types, s.Key)
}

// difference says why the rows of a table with the other shape may be different although the stream has no changes for
// them, or returns "". It compares only the definitions, and review compares the versions.
func (s shape) difference(other shape) string {
	switch {
	case s.OID != other.OID:
		return replaced
	case !slices.EqualFunc(s.Columns, other.Columns, sameColumn):
		return columnsChanged
	case !slices.Equal(s.Key, other.Key):
		return "the key of the table has changed"
	}
	return ""
}

// Some reasons for a copy.
const (
	requested         = "a copy has been requested"
	replaced          = "the table has been replaced by another one with the same name"
	columnsChanged    = "the columns of the table have changed"
	partitionsChanged = "a partition has been attached, detached or dropped"
	keyReplaced       = "the key of the table has been replaced"
	typesChanged      = "a value of an enum has been renamed, or a composite type has been altered"
	membershipChanged = "the publication has been altered, or has not had the table for some time"
)

func loadTable(index int, spec cdc.Table, w *store.TableWriter) (*table, error) {
	stored := w.Table()
	t := &table{Table: spec, writer: w, index: index, state: stored.State}
	if stored.Detail != nil {
		if err := json.Unmarshal(stored.Detail, &t.detail); err != nil {
			return nil, pgerror.Advised(fmt.Errorf("read the stored state of table %s: %w; remove the table from the source, and "+
				"add it again", spec.Name, err))
		}
	}
	if t.detail.Partitions.Idle {
		t.state = store.Following
	}
	if t.detail.Shape.OID != 0 {
		t.layout = newLayout(t.detail.Shape)
	}
	t.omission.remember(t.detail.Shape)
	return t, nil
}

// storesAll reports whether the table is in one of the states in which every change is stored.
func (t *table) storesAll() bool { return t.state == store.Copying || t.state == store.Following }

func (t *table) isRequested() bool { return t.Request > t.writer.Table().Request }

// describe gives the state and the detail to the Writer. change may set further fields, or be nil.
func (t *table) describe(change func(*store.Table)) {
	d := t.writer.Table()
	d.NewNames = newNames(d, t.detail.Shape)
	t.detail.Partitions.Idle = t.state == store.Following && t.hasQueuedCopy()
	d.Name, d.State, d.Detail = t.Name, t.state, bus.EncodeDoc(t.detail)
	if t.detail.Partitions.Idle {
		d.State = store.Copying
	}
	if s := t.detail.Shape; s.OID != 0 {
		d.Columns, d.Key, d.Enums = nil, nil, t.enums()
		for _, c := range s.Columns {
			d.Columns = append(d.Columns, c.Column)
		}
		for _, i := range s.Key {
			d.Key = append(d.Key, s.Columns[i].Name)
		}
	}
	d.PendingColumns = nil
	if t.detail.Backfill != nil {
		d.PendingColumns = t.detail.Backfill.PendingColumns
	}
	if change != nil {
		change(&d)
	}
	t.writer.Describe(d)
}
