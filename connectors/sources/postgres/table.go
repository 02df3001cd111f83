package postgres

import (
	"encoding/json"
	"fmt"
	"slices"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/catalog"
	"leat/connectors/sources/postgres/chunks"
	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgtext"
	"leat/log"
	"leat/log/bus"
	"leat/queries/source/store"
)

// table is the state of one replicated table.
//
// In the states Copying and Following, every change is stored. If a change cannot be stored, the table leaves that
// state. In the state Waiting, changes are stored where possible for the sake of consumers, and the next copy corrects
// the rest.
type table struct {
	cdc.Table // immutable
	writer    *store.TableWriter
	index     int // position among the tables of the source's spec

	state  store.State
	detail detail
	layout *pgtext.Layout // for detail.Shape; nil if the table has never had one

	seen      catalog.Observed // the definition last read from the catalogs
	suspicion *suspicion       // nil if there is none
	omission  omission
	migration *migration // nil if there is none

	horizonEnd log.Offset // the end of the topic when this run last stored detail.Horizon
}

// detail is the state of a table that is stored as JSON in store.Table.Detail.
type detail struct {
	Shape shape `json:"shape"`
	// Truncated is the ID of the last transaction that truncated the table. It is cleared once Shape.Versions lists the
	// table's new data files.
	Truncated uint32 `json:"truncated,omitempty"`
	// Horizon is the xmin of a snapshot in which the table had the data files in Shape.Versions, or 0. Any later
	// rewrite of the table has at least this transaction ID.
	Horizon    uint64     `json:"horizon,omitempty"`
	Partitions partitions `json:"parts,omitzero"`

	// These fields describe the copy in progress. Start is the topic offset at which it began. After is the key of its
	// last row, as Postgres writes it. Read means that all rows have been read.
	Start log.Offset `json:"start,omitempty"`
	After [][]byte   `json:"after,omitempty"`
	Read  bool       `json:"read,omitempty"`

	// Backfill is nil unless the table is in the state Following and has pending columns.
	Backfill *backfill `json:"backfill,omitempty"`
	// Unseen is the ID of a transaction that may have altered the table, and whose changes were stored before it was
	// visible in any read of the catalogs. It is 0 if there is none.
	Unseen uint32 `json:"unseen,omitempty"`

	// Enums has the enum labels as last read from the catalogs. It survives changes of the table's state.
	Enums enumLabels `json:"enums,omitzero"`

	// NeedsRequest means that the table stays stopped until the user requests a copy, because the catalogs would not
	// show that its problem is gone.
	NeedsRequest bool `json:"needs_request,omitempty"`
}

// shape is the table definition according to which the records in the topic were written.
type shape struct {
	OID         uint32              `json:"oid"`
	Partitioned bool                `json:"parted,omitempty"`
	Columns     []introspect.Column `json:"columns"`
	Key         []int               `json:"key"`

	// Identity and Labels are read only if Versions is nil, see upgradeShape. Otherwise they may be outdated.
	Identity introspect.Identity `json:"identity"`
	Labels   []string            `json:"labels,omitempty"` // fingerprints of types

	Omitted     []introspect.Omitted   `json:"omitted,omitempty"`
	Restriction introspect.Restriction `json:"restriction,omitzero"`

	// InsertOnly, and the number of updated or deleted rows in the statistics, as they were when the copy began.
	InsertOnly    bool  `json:"insert_only,omitempty"`
	Modifications int64 `json:"modifications,omitempty"`

	// MaxNumber is the highest attnum that the table has used so far, or 0 in an old shape.
	MaxNumber int16 `json:"numbers,omitempty"`
	// Versions has the table's catalog row versions, or is nil until upgradeShape has run. It is replaced only
	// after the reviewer has accounted for every difference. Code that changes the columns of a replicated table must
	// preserve it.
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

// difference returns the reason for a copy if the table, its columns or its key differ between s and other, because
// rows can then change without any streamed change. Otherwise it returns "". It does not compare Versions; the reviewer
// does that.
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
	replaced          = chunks.TableReplaced
	columnsChanged    = chunks.ColumnsChanged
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
			return nil, pgerror.Advised(fmt.Errorf("read the stored state of table %s: %w; remove the table from "+
				"the source, and add it again", spec.Name, err))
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

// describe passes t.state and t.detail to the Writer, which stores them. If the callback change is not nil, it may set
// further fields of the stored description.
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
