package kafka

import (
	"crypto/rand"
	"encoding/binary"
	"hash/maphash"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/fault"
	"leat/log/bus"
)

// initProducerID answers InitProducerId. The number is random, so it is never given twice, not even after a restore
// from a backup.
func (r *call) initProducerID(q *kmsg.InitProducerIDRequest) (*kmsg.InitProducerIDResponse, error) {
	if q.TransactionalID != nil {
		return r.initTransactor(q), nil
	}
	answer := kmsg.NewPtrInitProducerIDResponse()
	var random [8]byte
	_, _ = rand.Read(random[:]) // never fails
	answer.ProducerID = int64(binary.BigEndian.Uint64(random[:]) >> 1)
	return answer, nil
}

const (
	// maxFailures is how many pairs of producer and partition a node remembers a failed batch for.
	maxFailures = 1 << 16
	// maxDeferrals is how many batches are deferred after a failure. A client that pipelines has at most four more in
	// flight, so only one that never repeats the failed batch reaches the limit.
	maxDeferrals = 16
)

// errDeferred makes a client repeat a batch after those before it.
var errDeferred = fault.New(fault.Unavailable, "not_ready",
	"The batch was not stored, because an earlier batch of its producer may be missing: send them again in order")

// errUnconfirmed is like errDeferred, for a batch that has been stored.
var errUnconfirmed = fault.New(fault.Timeout, "unknown_outcome",
	"An earlier batch of the transaction may be missing: send the batches again in order")

// failedBatches remembers the failed batches of idempotent producers, on all connections of a node.
//
// A producer sends batch N+1 before it has the answer for batch N. If N fails, for whatever reason, the partition sees
// a gap before N+1. Clients take the errors for a gap as proof of lost records: librdkafka stops for good, and others
// start a new epoch, which can store N twice. So such a batch is deferred instead: it gets an error that all clients
// retry.
//
// The exception is a transactional batch that is refused for good. Its producer has to abort, and librdkafka begins a
// new sequence only if it has heard of the gap. Otherwise its next transaction fails too.
//
// librdkafka takes the acknowledgement of N+1 for one of N too. In a transaction that is wrong if N reuses the sequence
// numbers of an aborted batch, which N+1 then continues. So N+1 is acknowledged only when the client repeats it.
//
// The zero value is ready to use, and safe for concurrent use.
type failedBatches struct {
	mu     sync.Mutex
	seed   maphash.Seed
	oldest map[uint64]failedBatch // by the hash of a batchSender, so that long names take no memory
}

// batchSender identifies the batches that share a sequence.
type batchSender struct {
	topic     string
	partition int32
	producer  int64
}

// failedBatch is the oldest batch of a sender that has failed since the last success.
type failedBatch struct {
	epoch     int16
	sequence  int32
	deferrals int16 // of later batches since the last failure
	final     bool  // the batch is transactional, and clients do not retry its error
	// storedIn is set instead if no batch has failed since the last success. Only a node of a cluster records that.
	storedIn tenure
}

// tenure is a period in which one node leads a partition. The zero value stands for a lone node, which always does.
type tenure struct{ shard, term uint64 }

// isFailure reports whether a batch has failed.
func (b failedBatch) isFailure() bool { return b.storedIn == tenure{} }

// tenureOf returns the present tenure of a partition's leader.
func (r *call) tenureOf(topic string, partition int32) tenure {
	node := r.server.config.Node
	if node.Lone() {
		return tenure{}
	}
	at, _ := r.locate(topic, partition)
	_, term := node.ShardLeader(at.Shard)
	return tenure{at.Shard, max(term, 1)}
}

// find returns the failed batch of a sender in an epoch. The caller holds mu.
func (f *failedBatches) find(sender batchSender, epoch int16) (failedBatch, bool) {
	if len(f.oldest) == 0 {
		return failedBatch{}, false
	}
	failed, ok := f.oldest[maphash.Comparable(f.seed, sender)]
	return failed, ok && failed.epoch == epoch
}

// remember replaces the failed batch of a sender. The caller holds mu.
func (f *failedBatches) remember(sender batchSender, failed failedBatch) {
	if f.oldest == nil {
		f.seed, f.oldest = maphash.MakeSeed(), make(map[uint64]failedBatch)
	}
	key := maphash.Comparable(f.seed, sender)
	f.oldest[key] = failed
	for other := range f.oldest {
		if len(f.oldest) <= maxFailures {
			break
		}
		if other != key {
			delete(f.oldest, other)
		}
	}
}

// isOldest reports whether a batch is the oldest one for which its producer has no acknowledgement. Only such a batch
// can prove a gap, or be the first that a partition stores of a producer (see bus.Producer.Resumes).
//
// Clients repeat their oldest batch first. A lone node gets all batches, so it also knows that none has failed. In a
// cluster an earlier batch may be in flight to the former leader, unless this node has led since it stored the
// last one.
func (f *failedBatches) isOldest(sender batchSender, p *bus.Producer, now tenure) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	failed, ok := f.find(sender, p.Epoch)
	if ok && failed.isFailure() {
		return failed.sequence == p.Sequence || failed.deferrals >= maxDeferrals
	}
	return failed.storedIn == now && (ok || now == tenure{})
}

// isGap reports whether a partition has refused a batch because it lacks the one before it.
func isGap(err error) bool {
	code := codeOf(err)
	return code == kerr.OutOfOrderSequenceNumber.Code || code == kerr.UnknownProducerID.Code && !isReused(err)
}

// isReused reports whether a batch was refused because other records have its sequence numbers.
func isReused(err error) bool { return fault.CodeOf(err) == bus.CodeSequenceReused }

// settle notes the outcome of a batch and returns the error for its client. p.Resumes is the result of isOldest.
func (f *failedBatches) settle(sender batchSender, p *bus.Producer, now tenure, outcome error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	failed, ok := f.find(sender, p.Epoch)
	overtakes := ok && failed.isFailure() && bus.SequenceFollows(p.Sequence, failed.sequence)
	if !overtakes {
		failed = failedBatch{epoch: p.Epoch, sequence: p.Sequence}
	}
	code, gap := codeOf(outcome), isGap(outcome)
	switch {
	case failed.final && code == kerr.OutOfOrderSequenceNumber.Code:
	case isReused(outcome): // it may be a delayed copy, which says nothing about the batches in flight
	case outcome == nil && p.Transactional && overtakes && !failed.final:
		f.remember(sender, failedBatch{epoch: p.Epoch, sequence: p.Sequence})
		return errUnconfirmed
	case gap && !p.Resumes:
		failed.deferrals++
		f.remember(sender, failed)
		return errDeferred
	case outcome == nil && now != tenure{}:
		f.remember(sender, failedBatch{epoch: p.Epoch, storedIn: now})
	case gap, outcome == nil:
		if len(f.oldest) > 0 {
			delete(f.oldest, maphash.Comparable(f.seed, sender))
		}
	case code != kerr.InvalidProducerEpoch.Code:
		failed.deferrals = 0
		if p.Transactional && p.Sequence == failed.sequence {
			failed.final = !kerr.IsRetriable(kerr.ErrorForCode(produceCode(outcome, produceStorageError)))
		}
		f.remember(sender, failed)
	}
	return outcome
}
