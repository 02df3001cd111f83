package state

import (
	"cmp"
	"math"
	"slices"

	"leat/cluster/internal/wire"
	"leat/log"
	"leat/log/bus"
)

// An idempotent producer numbers the records that it appends to a partition, so that a batch that it sends again is
// stored once, and batches stay in order. A partition remembers the last batches of its latest producers.
const (
	// ProducerBatches is how many batches of a producer are remembered, which is how many it may have in flight.
	ProducerBatches = 5
	// Producers is how many producers a partition remembers, unless more have appended within ProducerRetriesMs.
	Producers = 1000
	// ActiveProducers is how many it remembers at most.
	ActiveProducers = 10_000
	// ProducerRetriesMs is how long after an append its producer may still repeat it. By default, Java's client gives up
	// after 2 minutes and librdkafka after 5.
	ProducerRetriesMs = 15 * 60 * 1000
	// producerExpiresMs is how long a producer that appends nothing is remembered at least, while there is room.
	producerExpiresMs = 7 * 24 * 3600 * 1000
)

// ProducedBatch is a batch of an idempotent producer.
type ProducedBatch struct {
	Sequence int32 // number of the first record; after the highest int32 comes 0
	Count    int32
	Base     log.Offset
}

// NextSequence returns the number of the record after the batch.
func (b ProducedBatch) NextSequence() int32 {
	return int32((int64(b.Sequence) + int64(b.Count)) & math.MaxInt32)
}

// Producer is what a partition remembers of an idempotent producer.
type Producer struct {
	Partition PartitionID
	ID        int64
	Epoch     int16
	TimeMs    int64                          // log time of the last batch, or of the last step of a transaction
	Batches   [ProducerBatches]ProducedBatch // the last one first; a Count of 0 is none
	NextTxn   uint64                         // its transactions with lower numbers have ended
}

// producerAge orders the producers of a partition, beginning with the one that has been silent for longest.
type producerAge struct {
	timeMs int64
	base   log.Offset
	id     int64
}

func (p *Producer) age() producerAge { return producerAge{p.TimeMs, p.Batches[0].Base, p.ID} }

func (a producerAge) before(b producerAge) bool {
	return cmp.Or(cmp.Compare(a.timeMs, b.timeMs), cmp.Compare(a.base, b.base), cmp.Compare(a.id, b.id)) < 0
}

// ProducerSet has the producers that the partitions of a shard remember.
type ProducerSet struct {
	all   tree[Producer]
	byAge map[PartitionID]tree[producerAge] // an index of all; nil in a View
}

func newProducerSet() ProducerSet {
	return ProducerSet{
		all:   newTree(producerBefore),
		byAge: make(map[PartitionID]tree[producerAge]),
	}
}

func (s ProducerSet) set(p Producer) {
	ages := s.byAge[p.Partition]
	if ages == nil {
		ages = newTree(producerAge.before)
		s.byAge[p.Partition] = ages
	}
	ages.Set(p.age()) // first, because a tree that becomes empty has to allocate again
	if old, had := s.all.Set(p); had && old.age() != p.age() {
		ages.Delete(old.age())
	}
}

func (s ProducerSet) remove(partition PartitionID, id int64) {
	if old, had := s.all.Delete(Producer{Partition: partition, ID: id}); had {
		s.byAge[partition].Delete(old.age())
		if s.byAge[partition].Len() == 0 {
			delete(s.byAge, partition)
		}
	}
}

func producerBefore(a, b Producer) bool {
	if c := ComparePartitions(a.Partition, b.Partition); c != 0 {
		return c < 0
	}
	return a.ID < b.ID
}

// Produced records that an idempotent producer has appended a batch.
type Produced struct {
	Partition PartitionID
	ID        int64
	Epoch     int16
	TimeMs    int64
	Batch     ProducedBatch
}

// ForgetProducer removes what a partition remembers of a producer.
type ForgetProducer struct {
	Partition PartitionID
	ID        int64
}

func (o Produced) Append(dst []byte) []byte {
	dst = wire.AppendUint(AppendPartitionID(append(dst, tagProduced), o.Partition), uint64(o.ID))
	dst = wire.AppendUint(wire.AppendUint(dst, uint64(o.Epoch)), o.TimeMs)
	dst = wire.AppendUint(wire.AppendUint(dst, uint64(o.Batch.Sequence)), uint64(o.Batch.Count))
	return wire.AppendUint(dst, o.Batch.Base)
}

func readProduced(r *wire.Reader) Produced {
	o := Produced{Partition: ReadPartitionID(r), ID: int64(r.Uint()), Epoch: int16(r.Uint()), TimeMs: r.Int()}
	o.Batch = ProducedBatch{Sequence: int32(r.Uint()), Count: int32(r.Uint()), Base: log.Offset(r.Uint())}
	return o
}

func (o Produced) Apply(s *State) {
	if s.partitions[o.Partition] == nil {
		return
	}
	p, known := s.Producers.Find(o.Partition, o.ID)
	if !known || p.Epoch != o.Epoch {
		p = Producer{Partition: o.Partition, ID: o.ID, Epoch: o.Epoch, NextTxn: p.NextTxn}
	}
	copy(p.Batches[1:], p.Batches[:])
	p.Batches[0], p.TimeMs = o.Batch, o.TimeMs
	s.Producers.set(p)
}

func (o ForgetProducer) Append(dst []byte) []byte {
	return wire.AppendUint(AppendPartitionID(append(dst, tagForgetProducer), o.Partition), uint64(o.ID))
}

func (o ForgetProducer) Apply(s *State) {
	s.Producers.remove(o.Partition, o.ID)
}

// Find returns what a partition remembers of an idempotent producer.
func (s ProducerSet) Find(partition PartitionID, id int64) (Producer, bool) {
	return s.all.Get(Producer{Partition: partition, ID: id})
}

// DescribeProducers returns the producers that a partition remembers, sorted by ID.
func (s *State) DescribeProducers(partition PartitionID) (all []bus.ProducerState) {
	s.Producers.all.Ascend(Producer{Partition: partition, ID: math.MinInt64}, func(p Producer) bool {
		if p.Partition != partition {
			return false
		}
		described := bus.ProducerState{ID: p.ID, Epoch: p.Epoch, LastSequence: -1, LastMs: p.TimeMs}
		if last := p.Batches[0]; last.Count > 0 {
			described.LastSequence = (last.NextSequence() - 1) & math.MaxInt32
		}
		_, described.OpenFrom, _ = s.partitions[partition].OpenTxn(p.ID)
		all = append(all, described)
		return true
	})
	return all
}

// ProducersToEvict returns the producers that a partition forgets before it adds a new one.
//
// All expired producers are evicted. If none has expired and the partition has reached the limit Producers, the least
// recently active one is evicted. With keepActive, a producer that may still repeat a batch stays until the partition
// reaches ActiveProducers. A producer with an open transaction is never evicted.
func (s *State) ProducersToEvict(partition PartitionID, keepActive bool) []ForgetProducer {
	ages := s.Producers.byAge[partition]
	if ages == nil {
		return nil
	}
	var expired, surplus []ForgetProducer
	count, txns := ages.Len(), &s.partitions[partition].txns
	ages.Scan(func(p producerAge) bool {
		list, idle := &surplus, p.timeMs < s.logTimeMs-ProducerRetriesMs
		switch {
		case p.timeMs < s.logTimeMs-producerExpiresMs:
			list = &expired
		case len(expired) > 0:
			return false
		case len(surplus) == 0 && count >= Producers && (!keepActive || idle || count >= ActiveProducers):
		case len(surplus) == 1 && count > Producers && keepActive && idle: // so that the set shrinks after a burst
		default:
			return false
		}
		if open, _ := txns.find(p.id); open == nil {
			*list = append(*list, ForgetProducer{partition, p.id})
		}
		return true
	})
	// Replicas compare their operations, so the order has to be the same in all releases.
	slices.SortFunc(expired, func(a, b ForgetProducer) int { return cmp.Compare(a.ID, b.ID) })
	return append(expired, surplus...)
}

// drop forgets the producers of those partitions of a topic for which gone returns true.
func (s ProducerSet) drop(topic uint64, gone func(PartitionID) bool) {
	var all []Producer
	first := Producer{Partition: PartitionID{Topic: topic, Partition: math.MinInt32}, ID: math.MinInt64}
	s.all.Ascend(first, func(p Producer) bool {
		if p.Partition.Topic == topic && gone(p.Partition) {
			all = append(all, p)
		}
		return p.Partition.Topic == topic
	})
	for _, p := range all {
		s.remove(p.Partition, p.ID)
	}
}

// image encodes the producers as the operations that lead to them.
func (s ProducerSet) image(w *imageWriter) {
	s.all.Scan(func(p Producer) bool {
		p.image(w)
		return w.full()
	})
}

func (p *Producer) image(w *imageWriter) {
	for i := ProducerBatches - 1; i >= 0; i-- {
		if b := p.Batches[i]; b.Count > 0 {
			w.piece = Produced{p.Partition, p.ID, p.Epoch, p.TimeMs, b}.Append(w.piece)
		}
	}
	if p.NextTxn > 0 || p.Batches[0].Count == 0 {
		w.piece = FenceProducer{p.Partition, p.ID, p.Epoch, p.TimeMs, p.NextTxn}.Append(w.piece)
	}
}
