package state

import (
	"encoding/binary"
	"fmt"
	"slices"
	"unsafe"

	"leat/cluster/internal/wire"
	"leat/log"
)

// An operation is encoded as its tag and its fields; integers are uvarints,
// strings and bytes are preceded by their length as a uvarint:
//
//	1 clock      time
//	2 topic      id, internal, created, name, n, n × shard
//	3 untopic    name
//	4 open       topic, partition
//	5 drop       topic
//	6 trim       topic, partition, first
//	7 commit     topic, partition, group, offset
//	8 key        topic, partition, key (16 bytes), body (8 bytes), base, count
//	9 put        key, value, version, created, updated, expires
//	10 delete    key, version
//	11 expired   key, time
//	12 ungroup   topic, group
//	13 lease     topic, partition, group, offset, attempt, until (0 = acknowledged)
//	14 produced  topic, partition, producer, epoch, time, first sequence, count, base
//	15 unproduce topic, partition, producer
//	16 compact   topic, partition, through, since, deletions
//	17 movestate topic, partition, state (1 byte), arrived
//	18 remove    topic, partition
//	19 slots     count, state (1 byte), attempt, left, arrived, n, n × slot
//	20 import    operations
//	21 noted     topic, partition, group, offset, metadata, -negative
//	22 uncommit  topic, partition, group
//	23 ended     as compact, of a partition whose compaction has ended
//	24 begin     topic, partition, transactional id, producer, epoch, number, started, deadline
//	25 records   topic, partition, producer, n, n × (distance from the previous range, 2 × length)
//	26 pending   producer, topic, partition, group, offset + 1, noted (1 byte) [, metadata, -negative]
//	27 unpend    topic, partition, group
//	28 end       topic, partition, producer, commit (1 byte), marker
//	29 hide      topic, partition, n, n × (distance from the previous range, 2 × length + 1 if it ends with a marker)
//	30 fence     topic, partition, producer, epoch, time, next transaction
//	32 outage    from, to, unlimited (1 byte)
//	33 gaps      topic (0 = of the shard), partition, n, n × (from, length)
//	34 object    topic, partition, prefix, random, base, end, bytes, footer bytes, raw bytes, append time, timestamp
//	35 timed key as key, until
//	36 cursor    topic, partition, group, next, copies, skipped, unreported
//	37 job       topic, partition, group, offset, copy, flags (1 byte), due, attempt, lease [, key (8 bytes)] [, letter]
//	38 unjob     topic, partition, group, offset, copy
//
// A state record of the shard's state log is the operations of one or more raft
// entries, back to back.
const (
	tagClock = 1 + iota
	tagTopic
	tagUntopic
	tagOpen
	tagDrop
	tagTrim
	tagCommit
	tagKey
	tagPut
	tagDelete
	tagExpired
	tagUngroup
	tagLease
	tagProduced
	tagForgetProducer
	tagCompact
	tagMoveState
	tagRemovePartition
	tagSlots
	tagImport
	tagNotedCommit
	tagUncommit
	tagCompactEnded
	tagBeginTxn
	tagTxnRecords
	tagPendingCommit
	tagDropPending
	tagEndTxn
	tagHide
	tagFenceProducer
	tagPrepareTxn
	tagOutage
	tagGaps
	tagListObject
	tagTimedKey
	tagCursor
	tagJob
	tagRemoveJob
)

// Op is a validated change of the state: applying it cannot fail.
type Op interface {
	// Append appends the encoded operation to dst.
	Append(dst []byte) []byte
	// Apply changes the state.
	Apply(s *State)
}

// Clock sets the log time.
type Clock struct{ TimeMs int64 }

// CreateTopic adds a topic to the topic table.
type CreateTopic struct{ Topic Topic }

// DeleteTopic removes a topic from the topic table.
type DeleteTopic struct{ Name string }

// Open adds a partition to the shard that stores it.
type Open struct{ ID PartitionID }

// Drop removes all partitions of a topic, with their group offsets and idempotency keys.
type Drop struct{ Topic uint64 }

// Trim moves the first offset of a partition.
type Trim struct {
	ID    PartitionID
	First log.Offset
}

// DeleteGroup removes the committed offsets and the leases of a group in all partitions of a topic.
type DeleteGroup struct {
	Topic uint64
	Group string
}

// Remember adds an idempotency key.
type Remember struct {
	ID    PartitionID
	Key   KeyHash
	Entry KeyEntry
}

// Put writes a document.
type Put struct {
	Key string
	Doc Doc
}

// Expired adds the record of an expired document. Only images and imports have it.
type Expired struct {
	Key  string
	AtMs int64
}

// Delete removes a document. Version is the version of this change, 0 if it is part of a move between shards.
type Delete struct {
	Key     string
	Version uint64
}

// Append and Apply of every operation follow, one pair each.

func (o Clock) Append(dst []byte) []byte {
	return wire.AppendUint(append(dst, tagClock), o.TimeMs)
}

func (o Clock) Apply(s *State) {
	s.logTimeMs = max(s.logTimeMs, o.TimeMs)
	s.expire()
	if s.keysDueMs > 0 && s.keysDueMs <= s.logTimeMs {
		s.trimAllKeys()
	}
}

func (o CreateTopic) Append(dst []byte) []byte {
	t := o.Topic
	dst = wire.AppendUint(append(dst, tagTopic), t.ID)
	dst = append(dst, t.Kind())
	dst = wire.AppendUint(dst, t.CreatedMs)
	dst = wire.AppendBytes(dst, t.Name)
	dst = wire.AppendUint(dst, len(t.Shards))
	for _, shard := range t.Shards {
		dst = wire.AppendUint(dst, shard)
	}
	return dst
}

func (o CreateTopic) Apply(s *State) {
	t := o.Topic
	s.topics.Set(t.Name, &t)
	s.topicsByID[t.ID] = &t
	s.lastTopic = max(s.lastTopic, t.ID)
}

func (o DeleteTopic) Append(dst []byte) []byte {
	return wire.AppendBytes(append(dst, tagUntopic), o.Name)
}

func (o DeleteTopic) Apply(s *State) {
	if t, ok := s.topics.Delete(o.Name); ok {
		delete(s.topicsByID, t.ID)
	}
}

func (o Open) Append(dst []byte) []byte { return AppendPartitionID(append(dst, tagOpen), o.ID) }

func (o Open) Apply(s *State) {
	if s.partitions[o.ID] == nil {
		s.partitions[o.ID] = &Partition{}
	}
}

func (o Drop) Append(dst []byte) []byte {
	return wire.AppendUint(append(dst, tagDrop), o.Topic)
}

func (o Drop) Apply(s *State) { s.forget(o.Topic, func(PartitionID) bool { return true }) }

// forget removes those partitions of a topic for which gone returns true, with their group offsets and idempotency
// keys.
func (s *State) forget(topic uint64, gone func(PartitionID) bool) {
	for id, p := range s.partitions {
		if id.Topic == topic && gone(id) {
			if len(p.keys.kept) > 0 {
				s.keyed--
			}
			s.usage[Idempotency] -= p.keys.memory()
			s.fenced -= countFenced(p.MoveState)
			s.objects -= len(p.Objects)
			s.forgetTxns(p)
			delete(s.partitions, id)
		}
	}
	s.Producers.drop(topic, gone)
	var offsets []groupOffset
	s.groups.Ascend(groupsOf(topic), func(g groupOffset) bool {
		if g.id.Topic == topic && gone(g.id.PartitionID) {
			offsets = append(offsets, g)
		}
		return g.id.Topic == topic
	})
	for _, g := range offsets {
		DeleteCommit{g.id}.Apply(s)
	}
	for _, id := range slices.Collect(s.queues.of(topic)) {
		if gone(id.PartitionID) {
			s.queues.drop(id)
		}
	}
}

func (o Trim) Append(dst []byte) []byte {
	return wire.AppendUint(AppendPartitionID(append(dst, tagTrim), o.ID), o.First)
}

func (o Trim) Apply(s *State) {
	if p := s.partitions[o.ID]; p != nil {
		s.skipDeleted(o.ID, o.First)
		p.First = max(p.First, o.First)
		s.replaceSpans(&p.txns.hidden, p.txns.hidden.trimmed(p.First))
		s.unlistTrimmed(p)
	}
}

func (o DeleteGroup) Append(dst []byte) []byte {
	return wire.AppendBytes(wire.AppendUint(append(dst, tagUngroup), o.Topic), o.Group)
}

func (o DeleteGroup) Apply(s *State) {
	for id := range s.partitions {
		if id.Topic == o.Topic {
			DeleteCommit{GroupID{PartitionID: id, Group: o.Group}}.Apply(s)
		}
	}
}

func (o Remember) Append(dst []byte) []byte {
	tag := byte(tagKey)
	if o.Entry.UntilMs > 0 {
		tag = tagTimedKey
	}
	dst = AppendPartitionID(append(dst, tag), o.ID)
	dst = append(append(dst, o.Key[:]...), o.Entry.Body[:]...)
	dst = wire.AppendUint(wire.AppendUint(dst, o.Entry.Base), o.Entry.Count)
	if tag == tagTimedKey {
		dst = wire.AppendUint(dst, o.Entry.UntilMs)
	}
	return dst
}

func (o Remember) Apply(s *State) {
	p := s.partitions[o.ID]
	if p == nil {
		return
	}
	if len(p.keys.kept) == 0 {
		s.shareKeys()
	}
	before := p.keys.memory()
	p.keys.add(o.Key, o.Entry)
	s.usage[Idempotency] += p.keys.memory() - before
	s.trimKeys(p)
}

func (o Put) Append(dst []byte) []byte { return o.appendFields(append(dst, tagPut)) }

func (o Put) appendFields(dst []byte) []byte {
	return o.appendNumbers(wire.AppendBytes(wire.AppendBytes(dst, o.Key), o.Doc.Value))
}

func (o Put) appendNumbers(dst []byte) []byte {
	dst = wire.AppendUint(dst, o.Doc.Version)
	dst = wire.AppendUint(dst, o.Doc.CreatedMs)
	dst = wire.AppendUint(dst, o.Doc.UpdatedMs)
	return wire.AppendUint(dst, o.Doc.ExpiresMs)
}

func (o Put) Apply(s *State) {
	var scratch [6 * binary.MaxVarintLen64]byte
	numbers := o.appendNumbers(wire.AppendUint(wire.AppendUint(scratch[:0], len(o.Key)), len(o.Doc.Value)))
	fields := o.appendFields(make([]byte, 0, len(numbers)+len(o.Key)+len(o.Doc.Value)))
	s.putDoc(storedDoc(unsafe.String(unsafe.SliceData(fields), len(fields))))
}

func (o Expired) Append(dst []byte) []byte {
	return wire.AppendUint(wire.AppendBytes(append(dst, tagExpired), o.Key), o.AtMs)
}

func (o Expired) Apply(s *State) {
	if s.replay != nil { // a put forgets only what was remembered before it
		s.replay.settle()
		s.replay.dueMs = min(s.replay.dueMs, o.AtMs+RememberExpiredMs)
	}
	s.forgetExpired(o.Key)
	s.rememberExpired(o.Key, o.AtMs)
}

func (o Delete) Append(dst []byte) []byte {
	return wire.AppendUint(wire.AppendBytes(append(dst, tagDelete), o.Key), o.Version)
}

func (o Delete) Apply(s *State) { s.deleteDoc(o.Key, o.Version) }

// Replay applies encoded operations, in order. On an error the operations before
// it have been applied.
func (s *State) Replay(ops []byte) error {
	for len(ops) > 0 {
		if ops[0] == tagPut { // most of an image: kept as it is
			r := wire.Reader{Rest: ops[1:]}
			skipPut(&r)
			if r.Err != nil {
				return fmt.Errorf("decode state operation: %w", r.Err)
			}
			s.putDoc(storedDoc(ops[1 : len(ops)-len(r.Rest)]))
			ops = r.Rest
			continue
		}
		op, rest, err := decodeOp(ops)
		if err != nil {
			return fmt.Errorf("decode state operation: %w", err)
		}
		op.Apply(s)
		ops = rest
	}
	return nil
}

func decodeOp(src []byte) (Op, []byte, error) {
	r := &wire.Reader{Rest: src[1:]}
	var op Op
	switch src[0] {
	case tagClock:
		op = Clock{TimeMs: int64(r.Uint())}
	case tagTopic:
		op = CreateTopic{Topic: readTopic(r)}
	case tagUntopic:
		op = DeleteTopic{Name: r.String()}
	case tagOpen:
		op = Open{ID: ReadPartitionID(r)}
	case tagDrop:
		op = Drop{Topic: r.Uint()}
	case tagTrim:
		op = Trim{ID: ReadPartitionID(r), First: log.Offset(r.Uint())}
	case tagCommit:
		op = Commit{ID: ReadGroupID(r), Offset: log.Offset(r.Uint())}
	case tagNotedCommit:
		op = Commit{ID: ReadGroupID(r), Offset: log.Offset(r.Uint()), Note: ReadNote(r)}
	case tagUncommit:
		op = DeleteCommit{ID: ReadGroupID(r)}
	case tagLease:
		op = readLease(r)
	case tagCursor:
		op = readSetCursor(r)
	case tagJob:
		op = readSetJob(r)
	case tagRemoveJob:
		op = RemoveJob{ReadGroupID(r), ReadJobID(r)}
	case tagKey, tagTimedKey:
		op = readRemember(r, src[0] == tagTimedKey)
	case tagDelete:
		op = Delete{Key: r.String(), Version: r.Uint()}
	case tagExpired:
		op = Expired{Key: r.String(), AtMs: int64(r.Uint())}
	case tagUngroup:
		op = DeleteGroup{Topic: r.Uint(), Group: r.String()}
	case tagProduced:
		op = readProduced(r)
	case tagCompact, tagCompactEnded:
		op = Compact{ID: ReadPartitionID(r), Compaction: readCompaction(r, src[0] == tagCompactEnded)}
	case tagMoveState:
		op = SetMoveState{ID: ReadPartitionID(r), To: MoveState(r.Byte()), ArrivedMs: r.Int()}
	case tagRemovePartition:
		op = RemovePartition{ID: ReadPartitionID(r)}
	case tagSlots:
		op = ReadSetSlots(r)
	case tagOutage:
		op = Outage{FromMs: r.Int(), ToMs: r.Int(), Unlimited: r.Bool()}
	case tagGaps:
		op = readSetGaps(r)
	case tagListObject:
		op = ReadListObject(r)
	case tagImport:
		ops := r.View()
		op = Import{ops}
		if r.Err == nil {
			r.Err = CheckOps(ops)
		}
	case tagForgetProducer:
		op = ForgetProducer{Partition: ReadPartitionID(r), ID: int64(r.Uint())}
	default:
		op = readTxnOp(src[0], r)
	}
	return op, r.Rest, r.Err
}
