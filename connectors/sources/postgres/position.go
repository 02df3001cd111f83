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

// position says which changes are stored. The zero value means that the source needs a new slot.
type position struct {
	Origin *origin `json:"origin,omitempty"`
	// LSN is what may be confirmed: the transactions whose commit records begin before it are stored.
	LSN lsn `json:"lsn"`
	// Last is the last transaction with changes. If the stream has it again after a restart, that proves that the
	// database still has the same history.
	Last commit `json:"last,omitzero"`
	// Partial means that only the first Changes of Last are stored. They are counted as Postgres sends them, including
	// those of tables that the source ignores, so the number does not depend on the spec or on the states of the tables.
	Partial bool   `json:"partial,omitempty"`
	Changes uint64 `json:"changes,omitempty"`
	// Unverified has the IDs of the whole transactions that no check of the catalogs has seen yet, so the cut is before
	// them. The stream does not repeat them after a restart. Copies of a position share the elements, which never change.
	Unverified []uint32 `json:"unverified,omitempty"`
	// Publication is the OID of the publication that the source has used or created last, until a new slot has an Origin.
	Publication uint32 `json:"publication,omitempty"`
	// Switchover is the last change of the primary that the source has noticed.
	Switchover slots.Switchover `json:"switchover,omitzero"`
}

// publication returns the OID of the publication that the source with a slot has used or created last, or 0.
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
	Publication uint32 `json:"publication"` // its OID
	// Inserts is the OID of the second publication, or 0 if the stream does not name one.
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
