// Package fsmtest builds state machines for tests, without raft.
package fsmtest

import (
	"fmt"
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/fsm"
	"leat/cluster/proposal"
	"leat/log/crashfs"
)

// Machine returns the state machine of a shard on a simulated disk, with the given commands already applied. Each
// command is one raft entry, and the last entry has the index lastIndex.
func Machine(t testing.TB, shard, lastIndex uint64, commands ...[]byte) *fsm.Machine {
	t.Helper()
	dir := fmt.Sprint("/data/shards/", shard)
	m := fsm.New(fsm.Config{Shard: shard, Dir: dir, FS: crashfs.New(shard).FS()})
	if _, err := m.Open(nil); err != nil {
		t.Fatal(err)
	}
	for i, c := range commands {
		entry := sm.Entry{Index: lastIndex + uint64(i+1-len(commands)), Cmd: append(proposal.Begin(nil), c...)}
		if _, err := m.Update([]sm.Entry{entry}); err != nil {
			t.Fatal(err)
		}
	}
	return m
}
