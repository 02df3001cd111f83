package membership

import (
	"errors"
	"io/fs"
	"maps"
	"sync"

	"leat/cluster/internal/durable"
)

// ledgerName is the file of the Ledger (docs/internals/formats/members.md).
const ledgerName = "progress.json"

// Progress is what a replica has synced. As long as it keeps its data directory, neither number falls.
type Progress struct {
	Replica uint64 `json:"replica"`
	Term    uint64 `json:"term"`
	Index   uint64 `json:"index"` // of a committed entry
}

// Ledger remembers the progress of the members across restarts of this node. It is safe for concurrent use, but only
// one goroutine may call Save.
type Ledger struct {
	settings *Settings

	mu      sync.Mutex
	members map[uint64]map[uint64]Progress // by member and shard
	changed bool                           // since the last Save
}

type ledgerFile struct {
	Members map[uint64]map[uint64]Progress `json:"members"`
}

// OpenLedger reads the ledger of a data directory. If the file is unreadable, it returns an empty ledger with the
// error, and Save replaces the file.
func OpenLedger(s *Settings) (*Ledger, error) {
	l := &Ledger{settings: s, members: make(map[uint64]map[uint64]Progress)}
	file, err := readChecked(s.FS, s.file(ledgerName), sumKey, durable.ReadTwice[ledgerFile])
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		l.changed = true
		return l, err
	}
	maps.Copy(l.members, file.Members)
	return l, nil
}

// Note records the progress of a member's replica of a shard. The zero Progress removes the record.
func (l *Ledger) Note(member, shard uint64, p Progress) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.members[member][shard] == p {
		return
	}
	l.changed = true
	if p == (Progress{}) {
		delete(l.members[member], shard)
		return
	}
	if l.members[member] == nil {
		l.members[member] = make(map[uint64]Progress)
	}
	l.members[member][shard] = p
}

// Of returns the recorded progress of a member, by shard.
func (l *Ledger) Of(member uint64) map[uint64]Progress {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.members[member])
}

// Save writes the records of the listed members durably, unless nothing has changed.
func (l *Ledger) Save(list *List) error {
	data, err := l.encodeChanged(list)
	if data != nil {
		err = durable.WriteFile(l.settings.FS, l.settings.file(ledgerName), data)
	}
	if err != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.changed = true
	}
	return err
}

// encodeChanged returns the contents of the file, or nil if they have not changed.
func (l *Ledger) encodeChanged(list *List) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.changed {
		return nil, nil
	}
	l.changed = false
	maps.DeleteFunc(l.members, func(member uint64, _ map[uint64]Progress) bool { return list.wasRemoved(member) })
	return withChecksum(ledgerFile{l.members}, sumKey)
}
