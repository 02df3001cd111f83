package raftlog

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/log"
)

// Dragonboat panics at most errors of a read, but a damaged piece can be repaired: its record still has its place and
// its checksum. So a read returns such an entry with wrong bytes, and the users of the log keep these from spreading:
//
//   - The transport only sends the entries that Sendable returns.
//   - Before the state machine applies an entry, it asks WasDamaged. If that is true, it reads the entry again.
//   - The node looks for the bytes of the pieces that Damaged lists, and passes them to Repair.

// damagedMark is in the field RespondedTo of an entry with wrong bytes, or without its command. Only client sessions
// use that field.
const damagedMark = math.MaxUint64

// Sendable returns the entries before the first one that was read with a damaged payload or without its command.
func Sendable(entries []pb.Entry) []pb.Entry {
	for i := range entries {
		if entries[i].RespondedTo == damagedMark {
			return entries[:i]
		}
	}
	return entries
}

// Piece is the place in a payload file of the blocks that an entry has for a stream.
type Piece struct {
	Index  uint64
	Stream Stream
	log.Payload
}

// Damage is a piece that could not be read.
type Damage struct {
	Piece
	Err error // a fault Corrupt, or an error of the file system. It names the file
}

// damageList has the pieces that have failed to be read since the start.
type damageList struct {
	mu sync.Mutex // no other mutex is taken while it is held
	// errs has nil for a repaired piece. That stays listed, because raft may still hold a copy with the wrong bytes.
	errs map[log.Payload]error
}

func (d *damageList) set(at log.Payload, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.errs == nil {
		d.errs = map[log.Payload]error{}
	}
	d.errs[at] = err
}

func (d *damageList) find(at log.Payload) (listed bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	err, listed = d.errs[at]
	return listed, err
}

func (d *damageList) empty() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.errs) == 0
}

func (d *damageList) forget(removed func(file uint64) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.errs, func(at log.Payload, _ error) bool { return removed(at.File) })
}

// read is like readPiece, but records the damage, and returns whether the piece is intact.
func (p *payloads) read(at log.Payload, parts ...[]byte) bool {
	err := readPiece(p.fs, p.dir, at, parts...)
	if err != nil {
		p.abandon(at.File)
		p.damage.set(at, err)
	}
	return err == nil
}

// suspects is like index.pieces, but returns none while no damage at all is known.
func (db *DB) suspects(shardID, replicaID, first, last uint64) []Piece {
	if db.journal.payloads.damage.empty() {
		return nil
	}
	return db.index.pieces(raftio.NodeInfo{ShardID: shardID, ReplicaID: replicaID}, first, last)
}

// Damaged returns the damage that Open and later reads have found in the entries of a replica from first to last, and
// that has not been repaired. It is sorted by index.
func (db *DB) Damaged(shardID, replicaID, first, last uint64) (all []Damage) {
	for _, c := range db.suspects(shardID, replicaID, first, last) {
		if _, err := db.journal.payloads.damage.find(c.Payload); err != nil {
			all = append(all, Damage{c, err})
		}
	}
	return all
}

// WasDamaged reports whether a read may have returned wrong bytes for an entry, even if it has been repaired since.
func (db *DB) WasDamaged(shardID, replicaID, index uint64) bool {
	return slices.ContainsFunc(db.suspects(shardID, replicaID, index, index), func(c Piece) bool {
		listed, _ := db.journal.payloads.damage.find(c.Payload)
		return listed
	})
}

// VerifyPayloads reads the pieces of a replica's entries up to last, so that Damaged knows of all their damage.
func (db *DB) VerifyPayloads(shardID, replicaID, last uint64) {
	var buf []byte
	for _, c := range db.index.pieces(raftio.NodeInfo{ShardID: shardID, ReplicaID: replicaID}, 0, last) {
		buf = slices.Grow(buf[:0], int(c.Bytes))[:c.Bytes]
		db.journal.payloads.read(c.Payload, buf)
	}
}

// Repair writes the bytes of a damaged piece again, durably, and creates its file if that is missing. This also repairs
// the segments that link to the file. It refuses other bytes than those that belong there.
func (db *DB) Repair(at log.Payload, data []byte) error {
	p := db.journal.payloads
	name := log.PayloadName(p.dir, at.File)
	if !at.Matches(data) {
		return fmt.Errorf("repair %s: these are not the bytes that belong at byte %d", name, at.Offset)
	}
	p.reading.RLock() // the file is not removed meanwhile
	defer p.reading.RUnlock()
	if !p.has(at.File) {
		return nil // its entries have been removed
	}
	if err := p.overwrite(name, at.Offset, data); err != nil {
		return fmt.Errorf("repair %s: %w", name, err)
	}
	p.damage.set(at, nil)
	p.mu.Lock()
	defer p.mu.Unlock()
	if f := p.files[at.File]; f != nil {
		f.size = max(f.size, wholePages(at.Offset+at.Bytes))
	}
	return nil
}

func (p *payloads) has(number uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.files[number] != nil
}

// overwrite writes data to a payload file, durably.
func (p *payloads) overwrite(name string, offset int64, data []byte) error {
	p.repairing.Lock()
	defer p.repairing.Unlock()
	file, err := p.fs.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		file, err = p.fs.Create(name)
	}
	if err != nil {
		return err
	}
	if _, err = file.WriteAt(data, offset); err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close(), p.fs.SyncDir(p.dir))
}
