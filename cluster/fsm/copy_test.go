package fsm

import (
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

// TestCopiesAreBounded: a proposal whose small commands copy many large records does not end the node. What is too much
// for one entry is refused, to be proposed again.
func TestCopiesAreBounded(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	m, _ := openMachine(t, crashfs.New(1))
	source, target := state.PartitionID{Topic: 1}, state.PartitionID{Topic: 2}
	const size = maxCopiedBytes/3 + 1
	cmd := proposal.EncodeOpen(proposal.EncodeOpen(header(1), 1, []int32{0}), 2, []int32{0})
	cmd = (&proposal.Append{Partition: source, Block: block(string(make([]byte, size)))}).Encode(cmd)
	_, err := m.Update([]sm.Entry{{Index: 5, Cmd: cmd}})
	must(t, err)

	var reference log.Block
	reference.AddReference(nil, 0)
	copies := proposal.Txn{Copy: &proposal.Copy{Source: source, To: 1, Appends: []proposal.Append{{Partition: target, Block: reference}}}}
	const commands = 4
	cmd = header(2)
	for range commands {
		cmd = copies.Encode(cmd)
	}
	done, err := m.Update([]sm.Entry{{Index: 6, Cmd: cmd}})
	must(t, err)
	answers, err := proposal.SplitAnswers(done[0].Result.Data, commands)
	must(t, err)
	for i, answer := range answers {
		want := proposal.OK
		if i >= 2 {
			want = proposal.Postponed
		}
		if code, _, _, err := proposal.ReadAnswer(answer); err != nil || code != want {
			t.Errorf("command %d of %d: code %d, %v", i, commands, code, err)
		}
	}
	if p, err := m.store.Partition(target); err != nil || p.Next() != 2 {
		t.Errorf("%d records were copied, %v", p.Next(), err)
	}
}
