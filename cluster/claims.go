package cluster

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"leat/cluster/internal/raftfault"
	"leat/cluster/reads"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/iolock"
	"leat/log"
	"leat/log/bus/work"
)

const (
	// maxDelayed is the number of delayed jobs that a queue holds at most, in all partitions.
	maxDelayed = 2_000_000
	// maxEntries limits the records that one claim offers, and so the size and the duration of its commands.
	maxEntries = 8192
	// A claim reads entryBytes for each record that it wants, between firstScanBytes and scanBytes at a time.
	entryBytes, firstScanBytes, scanBytes = 256, 4 << 10, 256 << 10
)

// claims has what the requests at this node are about to lease, see work.Claim.
type claims struct {
	mu   sync.Mutex // guards open, and users and due of its values
	open map[state.GroupID]*claimed
}

// claimed has the open claims in one partition of a queue.
//
// The commands of claims may arrive at the shard in any order, or not at all. So each one has the entries of the
// earlier claims too, and the first to arrive makes jobs of them.
type claimed struct {
	users int
	due   int // claimed jobs that the queue has already

	abandoned atomic.Bool // nobody is going to lease some of the entries

	scanning iolock.Mutex // guards the fields below
	entries  []work.Entry // all visible records from the offset from up to to
	from, to log.Offset
}

// use adds to the users of a partition and to its claimed due jobs, and returns the number of these.
func (c *claims) use(id state.GroupID, users, due int) (_ *claimed, total int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := c.open[id]
	if at == nil {
		if c.open == nil {
			c.open = make(map[state.GroupID]*claimed)
		}
		at = new(claimed)
		c.open[id] = at
	}
	at.users, at.due = at.users+users, at.due+due
	if at.users == 0 {
		delete(c.open, id)
	}
	return at, at.due
}

// claimer makes one claim.
type claimer struct {
	*Consumers
	work.Demand
	claim   *work.Claim
	topic   *state.Topic
	begins  bool           // the queue has not begun in some partition
	entries int            // in the parts so far
	rooms   map[uint64]int // see room; by shard
	buffer  []byte
}

// Claim claims jobs of a queue, as far as this node knows them. The caller passes the parts to Exchange, and then the
// claim to Release. If a partition cannot be read, the result has the error and the parts of the other ones.
func (c *Consumers) Claim(d work.Demand) (claim *work.Claim, err error) {
	claim = &work.Claim{Queue: d.Queue}
	t := c.shards.Topic(d.Topic)
	if t == nil || t.ID != d.TopicID {
		return claim, raftfault.UnknownTopic(d.Topic)
	}
	k := claimer{Consumers: c, Demand: d, claim: claim, topic: t}
	for i := 0; i < len(t.Shards) && k.entries < maxEntries; i++ {
		p := (int(d.First) + i) % len(t.Shards)
		if p < len(d.Idle) && d.Idle[p] {
			continue
		}
		parts := len(claim.Parts)
		more, failed := k.partition(int32(p))
		err = cmp.Or(err, failed)
		if p < len(d.Idle) {
			d.Idle[p] = !more && failed == nil
		}
		if claim.Jobs == d.Limit && !k.begins && len(claim.Parts) > parts {
			break
		}
	}
	claim.Cut = k.entries >= maxEntries
	return claim, err
}

// Release ends a claim, which may be nil. used says whether an exchange with its parts has succeeded.
func (c *Consumers) Release(claim *work.Claim, used bool) {
	if claim == nil {
		return
	}
	for _, p := range claim.Parts {
		at, _ := c.topics.shared.claims.use(queueID(claim.Queue, p.Partition), -1, -p.Due)
		if !used && p.Claimed > p.From {
			at.abandoned.Store(true)
		}
	}
}

func (c *Consumers) hasCursors() bool { return c.topics.version.Active().Has(feature.Jobs) }

// leasable reads a partition of a queue, and counts up to limit jobs.
func (c *Consumers) leasable(
	q work.Queue, partition int32, limit int, cursor bool,
) (reads.Leases, *shards.Shard, error) {
	return shards.ReadPartition(c.shards.Context(), c.shards, q.Topic, partition, func(state.PartitionID) reads.Leasable {
		return reads.Leasable{Group: queueID(q, partition), Limit: limit, Cursor: cursor}
	})
}

// partition adds a part to the claim if there is anything to do in a partition. more is set if something may be left.
func (k *claimer) partition(partition int32) (more bool, err error) {
	all, id, wanted := &k.topics.shared.claims, queueID(k.Queue, partition), k.Limit-k.claim.Jobs
	at, _ := all.use(id, 1, 0)
	at.scanning.Lock()
	defer at.scanning.Unlock()
	_, taken := all.use(id, 0, 0)
	cursor := k.hasCursors()
	have, shard, err := k.leasable(k.Queue, partition, taken+wanted, cursor)
	p := work.Part{Partition: partition, Due: max(0, have.Records-taken), End: have.End}
	p.Jobs, p.From, p.Claimed, p.To = p.Due, have.Status.Next, have.Status.Next, have.Status.Next
	if have.DueMs > 0 && (k.claim.DueMs == 0 || have.DueMs < k.claim.DueMs) {
		k.claim.DueMs = have.DueMs
	}
	if have.Full {
		k.claim.Blocked = work.BlockedByWindow
	}
	moves := false
	if cursor && err == nil {
		if p.Jobs < wanted && p.From < have.End {
			moves, err = k.scan(at, &p, &have, shard, wanted)
		}
		// A queue begins in all partitions at its first request, so that each counts the jobs that it skips.
		begins := !have.Status.Begun && !shard.IsDown()
		k.begins, moves = k.begins || begins, moves || begins || have.Unreported && k.Limit > 0
	}
	if p.Jobs == 0 && !moves {
		all.use(id, -1, 0)
		return wanted == 0, err
	}
	all.use(id, 0, p.Due)
	k.claim.Parts, k.claim.Jobs, k.entries = append(k.claim.Parts, p), k.claim.Jobs+p.Jobs, k.entries+len(p.Entries)
	return p.Jobs == wanted || k.entries >= maxEntries, err
}

// scan adds new records to a part until it has the wanted jobs, and reports whether it has claimed any offsets.
func (k *claimer) scan(
	at *claimed, p *work.Part, have *reads.Leases, shard *shards.Shard, wanted int,
) (moves bool, err error) {
	if at.abandoned.Swap(false) || p.From < at.from || p.From >= at.to { // From falls when the group is reset
		at.entries, at.to = nil, p.From
	}
	at.from = p.From
	at.entries = slices.DeleteFunc(at.entries, func(e work.Entry) bool { return e.Offset < p.From })
	p.Entries, p.Claimed, p.To = slices.Clone(at.entries), at.to, at.to
	window, spare, own := have.Room, k.Spare, len(p.Entries)
	for _, e := range p.Entries {
		if e.DueMs <= have.NowMs {
			window--
		}
	}
	// A nack cannot be refused, so a queue whose workers delay too many jobs gets no new ones. Jobs that were produced
	// with a delay are no reason for that: they did fit, and the room also shrinks when other queues grow.
	if have.Failed > state.QueueWindow && k.room(shard) < -state.QueueWindow {
		k.claim.Blocked = work.BlockedByMemory
		return false, nil
	}
	err = k.read(p, wanted-p.Jobs+spare, func(e work.Entry) bool {
		isSpare, delayed := p.Jobs == wanted, e.DueMs > have.NowMs
		switch {
		case k.entries+len(p.Entries) >= maxEntries || isSpare && (spare == 0 || delayed):
			return false
		case window <= 0:
			k.claim.Blocked = work.BlockedByWindow
			return false
		case delayed && k.room(shard) <= 0:
			k.claim.Blocked = work.BlockedByMemory
			return false
		case delayed:
			k.rooms[shard.ID]--
		case isSpare:
			spare--
		default:
			p.Jobs, window = p.Jobs+1, window-1
		}
		p.Entries = append(p.Entries, e)
		if !isSpare {
			own, p.Claimed = len(p.Entries), e.Offset+1
		}
		return true
	})
	if own == len(p.Entries) {
		p.Claimed = p.To
	}
	moves = p.Claimed > at.to
	at.entries, at.to = append(at.entries, p.Entries[len(at.entries):own]...), p.Claimed
	return moves, err
}

// read passes the visible records from p.To on to take, until that refuses one, and moves p.To past the others. It
// expects about the given number.
func (k *claimer) read(p *work.Part, records int, take func(work.Entry) bool) error {
	for size := max(firstScanBytes, records*entryBytes); p.To < p.End; size *= 4 {
		size = min(size, scanBytes)
		frames, err := k.topics.Read(k.Topic, p.Partition, p.To, size, k.buffer)
		if err != nil {
			if fault.KindOf(err) == fault.OutOfRange { // retention has just moved the cursor
				return nil
			}
			return err
		}
		k.buffer = frames.Bytes()
		cursor := frames.Records(p.To)
		for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
			if !take(work.EntryOf(&r)) {
				return nil
			}
			p.To = r.Offset + 1
		}
		if err := cursor.Err(); err != nil {
			return err
		}
		p.To = max(p.To, frames.Next())
		if frames.Empty() {
			break
		}
	}
	return nil
}

// room returns how many further delayed jobs the queue may get in a shard.
func (k *claimer) room(shard *shards.Shard) int {
	if k.rooms == nil {
		k.rooms = k.delayRooms(k.Queue, k.topic)
	}
	return k.rooms[shard.ID]
}

// delayRooms returns how many further delayed jobs a queue may get, by shard. They may take half of what the shard has
// left for them, so that other queues find room too. A shard that cannot be read counts as if it had none of them.
func (c *Consumers) delayRooms(q work.Queue, t *state.Topic) map[uint64]int {
	rooms, total := make(map[uint64]int), 0
	for p, shard := range t.Shards {
		have, _, _ := c.leasable(q, int32(p), 0, true)
		rooms[shard], total = rooms[shard]+have.Status.Delayed, total+have.Status.Delayed
	}
	for shard, delayed := range rooms {
		left := int(c.topics.admitter.MetadataLeft(shard) / state.JobBytes)
		rooms[shard] = min(maxDelayed-total, (left-delayed+1)/2)
	}
	return rooms
}

func queueID(q work.Queue, partition int32) state.GroupID {
	return state.GroupID{PartitionID: state.PartitionID{Topic: q.TopicID, Partition: partition}, Group: q.Group}
}
