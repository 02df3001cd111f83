package postgres

import (
	"encoding/json"
	"fmt"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/slots"
)

// lsn is a position in the WAL.
type lsn = pglogrepl.LSN

// position is the stored progress of a source. The zero value means that the source needs a new slot.
type position struct {
	Origin *origin `json:"origin,omitempty"`
	// LSN is the WAL position that may be confirmed to Postgres. All transactions whose commit records begin before it
	// are stored.
	LSN lsn `json:"lsn"`
	// Last is the last transaction with changes. If it arrives again after a restart, the database still has the same
	// history.
	Last commit `json:"last,omitzero"`
	// Partial means that only part of Last is stored, and Changes is the number of its stored changes. Changes counts
	// all changes that Postgres sends, including those of ignored tables, so it depends neither on the spec nor on the
	// states of the tables.
	Partial bool   `json:"partial,omitempty"`
	Changes uint64 `json:"changes,omitempty"`
	// Unverified has the IDs of the stored transactions that no check of the catalogs has seen yet. The cut excludes
	// them. They are stored here because Postgres does not send them again after a restart. Copies of a position share
	// the elements, which must not be modified.
	Unverified []uint32 `json:"unverified,omitempty"`
	// Publication is the OID of the publication that the source last used or created. It is needed until a new slot
	// sets Origin.
	Publication uint32 `json:"publication,omitempty"`
	// Switchover is the last change of the primary that the source has noticed.
	Switchover slots.Switchover `json:"switchover,omitzero"`
}

// publication returns the OID of the publication that the source last used or created for slot, or 0.
func (p position) publication(slot string) uint32 {
	if p.Publication == 0 && p.Origin != nil && p.Origin.Slot == slot {
		return p.Origin.Publication
	}
	return p.Publication
}

// origin identifies the stream that a position belongs to.
type origin struct {
	System      string `json:"system"`
	Timeline    int32  `json:"timeline"`
	Slot        string `json:"slot"`
	Publication uint32 `json:"publication"` // OID of the main publication
	// Inserts is the OID of the publication for insert-only tables, or 0 if the stream does not subscribe to it.
	Inserts uint32 `json:"inserts,omitempty"`
}

// commit identifies a transaction.
type commit struct {
	LSN    lsn   `json:"lsn"`     // where its commit record begins
	TimeUs int64 `json:"time_us"` // Unix time
}

func decodePosition(stored json.RawMessage) (p position, err error) {
	if stored == nil {
		return p, nil
	}
	if err := json.Unmarshal(stored, &p); err != nil {
		return p, pgerror.Advised(fmt.Errorf("read the stored position: %w; delete the source, and create it again", err))
	}
	return p, nil
}
