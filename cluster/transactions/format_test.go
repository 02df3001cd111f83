package transactions

import (
	"reflect"
	"testing"

	"leat/cluster/state"
	"leat/log/bus"
)

func TestFormat(t *testing.T) {
	const encoded = "\x3f\x03\x01\x00\x08\x80\x80\x02\x00\x00\x09\xe8\x07\x05\x02\x01\x00\x01\x02\x01\x04\x03"
	want := status{
		Transactor: bus.Transactor{ID: "a/b", Producer: 7, Epoch: 32767}, previous: nobody("a/b"), fenced: true,
		phase: aborting, number: 9, timeoutMs: 1000, startedMs: 5,
		records: []state.PartitionID{{Topic: 1}, {Topic: 1, Partition: 2}},
		offsets: []state.PartitionID{{Topic: 4, Partition: 3}},
	}
	got, err := decodeStatus(bus.Doc{Key: "txn/a/b", Value: []byte(encoded)})
	if err != nil || !reflect.DeepEqual(got, want) || string(want.encode()) != encoded {
		t.Errorf("decoded %+v (%v), encoded %q", got, err, want.encode())
	}
	for _, damaged := range []string{"", encoded[:len(encoded)-1], "\x40" + encoded[1:], "\x3f\x06" + encoded[2:]} {
		_, err := decodeStatus(bus.Doc{Key: "txn/a", Value: []byte(damaged)})
		expect(t, err, "corrupt_record")
	}
	due, err := decodeTimer(bus.Doc{Key: "txn-timer/a", Value: []byte("\x3f\x09\xe8\x07")})
	if err != nil || due != (timer{id: "a", number: 9, waitMs: 1000}) {
		t.Errorf("decoded %+v (%v)", due, err)
	}
}
