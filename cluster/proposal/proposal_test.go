package proposal

import (
	"encoding/hex"
	"errors"
	"reflect"
	"testing"

	"leat/cluster/internal/wire"
	"leat/cluster/state"
	"leat/log"
	"leat/log/bus"
	"leat/log/bus/work"
)

// TestFormat holds the bytes of every command as command.go has them, and reads them back.
func TestFormat(t *testing.T) {
	t.Parallel()
	id := state.PartitionID{Topic: 300, Partition: 2}
	var block log.Block
	block.Add([]byte("k"), []byte("v"))
	plain := Append{Partition: id, Block: block}
	keyed := Append{Partition: id, Keyed: true, Key: state.HashKey("key"), Body: state.BodyHash(block.Bytes), Block: block}
	txn := Txn{
		Fence: &Fence{Key: "f", Version: 7}, Appends: []Append{plain}, Puts: []Put{{Key: "p", Value: []byte("x"), TTLMs: 500}},
		Deletes: []string{"d"}, Trims: []state.Trim{{ID: id, First: 9}},
	}
	copying := Txn{Copy: &Copy{Source: state.PartitionID{Topic: 5}, From: 300, To: 302, Appends: []Append{plain}}}
	following := Txn{Follows: NewValueFence("f", []byte("abc"))}
	expecting := Txn{Expects: []Expectation{{Partition: id, End: 5}, {Partition: id, End: bus.AnyEnd}}}
	lock := Lock{
		Txn:        state.TxnRef{Transactor: bus.Transactor{ID: "i", Producer: 7, Epoch: 1}, Number: 2, StartedMs: 3, DeadlineMs: 4},
		Partitions: []state.PartitionID{id},
	}
	group := state.GroupID{PartitionID: id, Group: "g"}
	exchange, requeue := queueCommands(group)
	for _, c := range []struct {
		name    string
		command []byte
		want    string
		decode  func(*wire.Reader) any // nil where the body is one field
		decoded any
	}{
		{"append", plain.Encode(nil), "010a000000ac020200010402016b76", func(r *wire.Reader) any { return DecodeAppend(r) }, plain},
		{
			"append with a key", keyed.Encode(nil), "0122000000ac0202012c70e12b7a0646f92279f427c7b38e732d6cab3930757b6f010402016b76",
			func(r *wire.Reader) any { return DecodeAppend(r) }, keyed,
		},
		{
			"transaction", txn.Encode(nil), "071e0000000101660701ac020200010402016b760101700178f40301016401ac020209",
			func(r *wire.Reader) any { return DecodeTxn(r, KindTxn) }, txn,
		},
		{
			"copy", copying.Encode(nil), "1116000000" + "0000000000" + "0500" + "ac02ae02" + "01" + "ac020200010402016b76",
			func(r *wire.Reader) any { return DecodeTxn(r, KindCopy) }, copying,
		},
		{
			"transaction that follows a value", following.Encode(nil),
			"2728000000" + "0166" + "20" + "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad" + "0000000000",
			func(r *wire.Reader) any { return DecodeTxn(r, KindFollowing) }, following,
		},
		{
			"transaction with expectations", expecting.Encode(nil), "2c0e000000" + "02" + "ac020206" + "ac020200" + "0000000000",
			func(r *wire.Reader) any { return DecodeTxn(r, KindExpecting) }, expecting,
		},
		{"lock", lock.Encode(nil), "2d0b000000" + "01690701020304" + "01ac0202", func(r *wire.Reader) any { return DecodeLock(r) }, lock},
		{"empty transaction", (&Txn{}).Encode(nil), "07050000000000000000", func(r *wire.Reader) any { return DecodeTxn(r, KindTxn) }, Txn{}},
		{
			"commit", EncodeCommit(nil, group, 5), "0206000000ac0202016705",
			func(r *wire.Reader) any { g, offset := DecodeCommit(r); return []any{g, offset} }, []any{group, log.Offset(5)},
		},
		{
			"fenced commit", EncodeFencedCommit(nil, Fence{Key: "f", Version: 7}, group, 5), "0a09000000016607ac0202016705",
			func(r *wire.Reader) any {
				f := DecodeFence(r)
				g, offset := DecodeCommit(r)
				return []any{f, g, offset}
			},
			[]any{Fence{Key: "f", Version: 7}, group, log.Offset(5)},
		},
		{
			"reset group", EncodeResetGroup(nil, nil, group, -1), "0b06000000ac0202016700",
			func(r *wire.Reader) any { g, offset := DecodeResetGroup(r); return []any{g, offset} }, []any{group, log.Offset(-1)},
		},
		{
			"grow topic", EncodeGrowTopic(nil, "orders", []uint64{2, 3}), "0f0b000000066f726465727300020203",
			func(r *wire.Reader) any { return DecodeCreateTopic(r) }, state.Topic{Name: "orders", Shards: []uint64{2, 3}},
		},
		{"delete group", EncodeDeleteGroup(nil, 300, "g"), "0c04000000ac020167", nil, nil},
		{
			"lease", (&Lease{ID: group, End: 300, Limit: 9, ForMs: 1000}).Encode(nil), "0d0a000000ac02020167ac0209e807",
			func(r *wire.Reader) any { return DecodeLease(r) }, Lease{ID: group, End: 300, Limit: 9, ForMs: 1000},
		},
		{
			"settle", (&Settle{ID: group, Outcome: work.Failed, DelayMs: 7, Records: []Settled{{3, 1}, {4, 0}}}).Encode(nil),
			"0e0c000000ac020201670107020301" + "0400", func(r *wire.Reader) any { return DecodeSettle(r) },
			Settle{ID: group, Outcome: work.Failed, DelayMs: 7, Records: []Settled{{3, 1}, {4, 0}}},
		},
		{
			"exchange", exchange.Encode(nil), "331f000000ac020167e8070501010107" + "010203010209" + "010201" + "0a0b0c" + "02" + "000000" + "01ac0205",
			func(r *wire.Reader) any { return DecodeExchange(r) }, exchange,
		},
		{
			"requeue", requeue.Encode(nil), "3411000000ac02020167016b04017607" + "01" + "0305" + "090102",
			func(r *wire.Reader) any { return DecodeRequeue(r) }, requeue,
		},
		{
			"create topic", EncodeCreateTopic(nil, state.Topic{Name: "orders", Shards: []uint64{2, 3}}), "030b000000066f726465727300020203",
			func(r *wire.Reader) any { return DecodeCreateTopic(r) }, state.Topic{Name: "orders", Shards: []uint64{2, 3}},
		},
		{
			"create internal topic", EncodeCreateTopic(nil, state.Topic{Name: "$q", Internal: true, Shards: []uint64{2}}), "0306000000022471010102",
			func(r *wire.Reader) any { return DecodeCreateTopic(r) }, state.Topic{Name: "$q", Internal: true, Shards: []uint64{2}},
		},
		{
			"create topic with a hash function", EncodeCreateTopic(nil, state.Topic{Name: "orders", KeyHash: 1, Shards: []uint64{2}}),
			"030a000000066f7264657273020102", func(r *wire.Reader) any { return DecodeCreateTopic(r) },
			state.Topic{Name: "orders", KeyHash: 1, Shards: []uint64{2}},
		},
		{"delete topic by ID", EncodeDeleteTopicByID(nil, 7), "2b0100000007", nil, nil},
		{"delete topic", EncodeDeleteTopic(nil, "orders"), "0407000000066f7264657273", nil, nil},
		{
			"open", EncodeOpen(nil, 300, []int32{0, 1}), "0505000000ac02020001",
			func(r *wire.Reader) any { return DecodeOpen(r) }, []state.PartitionID{{Topic: 300}, {Topic: 300, Partition: 1}},
		},
		{"drop", EncodeDrop(nil, 300), "0602000000ac02", nil, nil},
		{"tick", EncodeTick(nil), "0800000000", nil, nil},
		{"compare", EncodeCompare(nil), "0900000000", nil, nil},
	} {
		if got := hex.EncodeToString(c.command); got != c.want {
			t.Errorf("%s is %s, want %s", c.name, got, c.want)
		}
		if c.decode == nil {
			continue
		}
		r := &wire.Reader{Rest: c.command[CommandHeaderBytes:]}
		if got := c.decode(r); !reflect.DeepEqual(got, c.decoded) || r.Err != nil || len(r.Rest) > 0 {
			t.Errorf("%s is read as %+v, %d bytes are left, %v", c.name, got, len(r.Rest), r.Err)
		}
	}
}

// TestVisit reads a proposal back, and refuses every one that was cut short.
func TestVisit(t *testing.T) {
	t.Parallel()
	whole := Begin(nil)
	SetTime(whole, 1234)
	whole = EncodeDrop(EncodeTick(whole), 7)
	for n := range len(whole) + 1 {
		var kinds []Kind
		var timeMs int64
		err := Visit(whole[:n], func(ms int64) { timeMs = ms }, func(kind Kind, _ []byte) error {
			kinds = append(kinds, kind)
			return nil
		})
		switch n {
		case HeaderBytes, HeaderBytes + CommandHeaderBytes, len(whole): // the end of a command
			if err != nil || timeMs != 1234 {
				t.Errorf("%d bytes: time %d, %v", n, timeMs, err)
			}
		default:
			if !errors.Is(err, ErrMalformed) {
				t.Errorf("%d bytes: %v", n, err)
			}
		}
		if n == len(whole) && !reflect.DeepEqual(kinds, []Kind{KindTick, KindDrop}) {
			t.Errorf("the commands are %v", kinds)
		}
	}
}

// TestSplitAnswers refuses answers that are not those of the proposal.
func TestSplitAnswers(t *testing.T) {
	t.Parallel()
	answers := AppendAnswer(AppendAnswer(nil, Fenced, []byte{7}), OK, nil)
	if got := hex.EncodeToString(answers); got != "0301070000" {
		t.Errorf("two answers are %s", got)
	}
	parts, err := SplitAnswers(answers, 2)
	if err != nil || len(parts) != 2 {
		t.Fatalf("%x, %v", parts, err)
	}
	if code, body, rest, err := ReadAnswer(parts[0]); code != Fenced || len(body) != 1 || len(rest) != 0 || err != nil {
		t.Errorf("%d, %x, %x, %v", code, body, rest, err)
	}
	for _, n := range []int{1, 3} {
		if _, err := SplitAnswers(answers, n); err == nil {
			t.Errorf("two answers are taken for those to %d commands", n)
		}
	}
	if _, err := SplitAnswers(answers[:2], 1); err == nil {
		t.Error("an answer that was cut short is taken")
	}
}

func queueCommands(group state.GroupID) (Exchange, Requeue) {
	exchange := Exchange{work.Exchange{
		Queue: work.Queue{TopicID: 300, Group: "g"}, LeaseMs: 1000, MaxAttempts: 5, Ordered: true,
		Outcome: work.Failed, DelaysMs: []int64{7}, Ended: []work.Job{{Partition: 2, Offset: 3, Copy: 1, Attempt: 2, Lease: 9}},
		Parts: []work.Part{{
			Partition: 2, Jobs: 1, From: 10, Claimed: 11, To: 12, Entries: []work.Entry{{Offset: 10}, {Offset: 11, DueMs: 300, Key: 5}},
		}},
	}}
	requeue := Requeue{
		ID: group, Fence: Fence{"k", 4}, Value: []byte("v"), TTLMs: 7,
		Entries: []work.Entry{{Offset: 3, Key: 5, Letter: work.Letter{Topic: 9, Partition: 1, Offset: 2}}},
	}
	return exchange, requeue
}
