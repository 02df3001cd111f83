package postgres

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgtype"

	"leat/connectors/sources/postgres/introspect"
	"leat/internal/testenv"
)

// columnHistory alters the columns of a table at random. It uses few names and types, so that they are often reused.
type columnHistory struct {
	random *rand.Rand
	migration
}

// alter adds, drops or renames a column.
func (h *columnHistory) alter(xid uint32) {
	h.columns = slices.Clone(h.columns)
	name, i := fmt.Sprint("c", h.random.IntN(4)), h.random.IntN(len(h.columns))
	isFree := !slices.ContainsFunc(h.columns, func(c introspect.Column) bool { return c.Name == name })
	switch choice := h.random.IntN(3); {
	case choice == 0 && isFree:
		h.maxNumber++
		c := introspect.Column{Number: h.maxNumber, TypeOID: []uint32{pgtype.Int4OID, pgtype.TextOID}[h.random.IntN(2)]}
		c.Name = name
		h.columns = append(h.columns, c)
	case choice == 1 && isFree:
		h.columns[i].Name = name
	case choice == 2 && i > 0: // the first one is the key
		h.drops = append(h.drops, drop{h.columns[i].Number, xid})
		h.columns = slices.Delete(h.columns, i, i+1)
	}
}

func TestColumnsAreNeverMistakenForOthers(t *testing.T) {
	t.Parallel()
	random, identified, total := testenv.Rand(t), 0, 0
	for range 5000 {
		h := columnHistory{random, migration{columns: []introspect.Column{{Number: 1}}, maxNumber: 1}}
		for range 12 {
			h.alter(1)
		}
		from, changes := shape{Columns: h.columns, MaxNumber: h.maxNumber}, map[uint32][]introspect.Column{}
		for step := range uint32(8) {
			h.alter(10 + 2*step)
			changes[10+2*step+random.Uint32N(2)] = h.columns // in the same transaction or in the next one
		}
		h.known = slices.Concat(h.columns, from.Columns)
		for xid, want := range changes {
			var described []*pglogrepl.RelationMessageColumn
			for _, c := range want {
				described = append(described, &pglogrepl.RelationMessageColumn{Name: c.Name, DataType: c.TypeOID})
			}
			got, ok := h.align(&from, described, xid)
			total++
			if ok {
				identified++
			}
			if ok && !slices.Equal(got, want) {
				t.Fatalf("from %v to %v with the drops %v, transaction %d has %v, want %v", from.Columns, h.columns, h.drops,
					xid, got, want)
			}
		}
	}
	if identified < total/2 {
		t.Errorf("only %d of %d descriptions have been identified", identified, total)
	}
}
