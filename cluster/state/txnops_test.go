package state

import (
	"fmt"
	"reflect"
	"testing"

	"leat/log/bus"
)

func TestTxnFormat(t *testing.T) {
	t.Parallel()
	id := PartitionID{1, 2}
	for want, op := range map[string]Op{
		"18010201740304050607":   BeginTxn{id, TxnRef{bus.Transactor{ID: "t", Producer: 3, Epoch: 4}, 5, 6, 7}},
		"1901020301040a":         AddToTxn(id, 3, 4, 5),
		"1a03010201670500":       PendingCommit{3, Commit{ID: GroupID{id, "g"}, Offset: 4}},
		"1a03010201670001016d02": PendingCommit{3, Commit{GroupID{id, "g"}, -1, &Note{"m", -2}}},
		"1b01020167":             DropPending{GroupID{id, "g"}},
		"1c0102030004":           EndTxn{id, 3, false, 4},
		"1d01020203040403":       hide{id, []span{{3, 5, false}, {9, 10, true}}},
		"1e010203040506":         FenceProducer{id, 3, 4, 5, 6},
	} {
		encoded := op.Append(nil)
		got, rest, err := decodeOp(encoded)
		if fmt.Sprintf("%x", encoded) != want || err != nil || len(rest) > 0 || !reflect.DeepEqual(got, op) {
			t.Errorf("%+v is encoded as %x, want %s; and decoded as %+v, %v", op, encoded, want, got, err)
		}
	}
}
