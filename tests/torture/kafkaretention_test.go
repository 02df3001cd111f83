package torture

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	leat "leat/client"
	"leat/tests/kafkatest"
)

// keptTopic is a topic from which Kafka removes records.
type keptTopic struct {
	name     string
	settings string
	mayStop  string // a part of the only reason for which its copy may stop; "" if there is none
	// The brokers compact it within seconds, each by itself. So a new leader may have outdated records for a moment.
	compacted bool
}

const (
	eagerCompaction = "cleanup.policy=compact segment.ms=500 min.cleanable.dirty.ratio=0.01 "
	keptPartitions  = 3
	paddingBytes    = 64 << 10
	keyRounds       = 10 // a key is deleted so many rounds after it was written
)

var keptTopics = []keptTopic{
	{"sessions", eagerCompaction + "delete.retention.ms=2000", "deletions of keys", true},
	{"users", eagerCompaction + "delete.retention.ms=3600000", "", true},
	{"ledger", eagerCompaction + "delete.retention.ms=1000 min.compaction.lag.ms=36000000", "", false},
	{"clicks", "retention.ms=4000 segment.ms=5000", "have expired", false},
	{"logs", "retention.bytes=10000 segment.ms=5000", "have expired", false},
}

// TestKafkaRetention copies topics that Apache Kafka compacts or expires, through pauses of the source and failures of
// brokers and the registry. After each fault, a copy has all records that Kafka has and no deleted key, or it has
// stopped with the reason.
//
// LEAT_KAFKA_FAULTS and LEAT_KAFKA_BROKERS set the size. It waits for Kafka's cleaner in real time, for minutes.
//
// No other test runs beside it. Each comparison reads topics that grow with time, so a slow one makes the next slower.
func TestKafkaRetention(t *testing.T) {
	brokers := variable(t, "LEAT_KAFKA_BROKERS", 0)
	if brokers == 0 {
		t.Skip("a long run: make faults sets LEAT_KAFKA_BROKERS")
	}
	const settings = "log.cleaner.backoff.ms=500\nlog.retention.check.interval.ms=500\nlog.initial.task.delay.ms=500"
	r := &retentionRun{kafkaPipeline: startBesideKafka(t, brokers, settings)}
	r.revived, r.began = map[string]map[keptRecord]bool{}, map[string]int64{}
	for _, topic := range keptTopics {
		if err := r.apache.CreateTopic(t.Context(), topic.name, keptPartitions, strings.Fields(topic.settings)...); err != nil {
			t.Fatal(err)
		}
	}
	r.follow(t, nil)
	ctx, stop := context.WithCancel(t.Context())
	var producer sync.WaitGroup
	defer producer.Wait()
	defer stop()
	producer.Go(func() { r.keepWriting(ctx, t) })
	r.compare(t)
	cycle := []func(*testing.T){r.killRegistry, r.pauseSource, r.killBroker, r.freezeBroker, r.freezeRegistry}
	faults := variable(t, "LEAT_KAFKA_FAULTS", 3)
	for i := range faults {
		cycle[i%len(cycle)](t)
		r.compare(t)
	}
	r.awaitRemovals(t)
	t.Logf("summary: retention beside Kafka: after %d faults, the copies had all of %d records and no deleted key; "+
		"%d times a topic had stopped with the reason", faults, r.compared, r.stops)
}

// retentionRun is the state of TestKafkaRetention.
type retentionRun struct {
	*kafkaPipeline
	rounds          atomic.Int64 // that Kafka has acknowledged
	pads            atomic.Bool  // the key "hot" of the topic "users" gets large records
	compared, stops int
	revived         map[string]map[keptRecord]bool // by topic, the revivedKeys that a copy may have read
	began           map[string]int64               // by topic, the round from which its present copy was made
}

// follow makes the source copy all topics but some.
func (r *retentionRun) follow(t *testing.T, except []string) {
	var names []string
	for _, topic := range keptTopics {
		if !slices.Contains(except, topic.name) {
			names = append(names, topic.name)
		}
	}
	spec, _ := json.Marshal(map[string]any{"name": "prod", "kafka": "prod", "topics": names})
	r.request(t, http.MethodPut, "/sources/prod", string(spec))
}

// request repeats an idempotent request until it succeeds.
func (r *retentionRun) request(t *testing.T, method, path, body string) {
	t.Helper()
	c := r.dial(t)
	patiently(t, method+" "+path, func() error {
		if a := c.call(t.Context(), method, path, nil, body); a.err != nil || a.status >= 300 {
			return fmt.Errorf("%d %s, %v", a.status, a.body, a.err)
		}
		return nil
	})
}

// pauseSource lasts long enough for Kafka to remove tombstones.
func (r *retentionRun) pauseSource(t *testing.T) {
	r.request(t, http.MethodPost, "/sources/prod/pause", "")
	r.pause(6*time.Second, 10*time.Second)
	r.request(t, http.MethodPost, "/sources/prod/resume", "")
}

// keepWriting writes rounds until ctx ends. In each partition, round n writes the keys n and "hot", and deletes an
// earlier key for good. The header of a record has its round.
func (r *retentionRun) keepWriting(ctx context.Context, t *testing.T) {
	producer, err := r.apache.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Error(err)
		return
	}
	context.AfterFunc(ctx, producer.Close) // a batch that has been sent ignores its context
	for ticks := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-ticks {
		n := r.rounds.Load() + 1
		value, round := r.shop.order(n).Value, []kgo.RecordHeader{{Key: "round", Value: fmt.Append(nil, n)}}
		var records []*kgo.Record
		for _, topic := range keptTopics {
			for partition := range int32(keptPartitions) {
				for key, value := range map[any][]byte{n: value, "hot": value, n - keyRounds: nil} {
					records = append(records, &kgo.Record{
						Topic: topic.name, Partition: partition, Key: fmt.Append(nil, key), Value: value, Headers: round,
					})
				}
			}
		}
		for _, record := range records {
			if r.pads.Load() && record.Topic == "users" && string(record.Key) == "hot" {
				padding := make([]byte, paddingBytes)
				_, _ = rand.Read(padding) // it never fails
				record.Headers = append(slices.Clip(round), kgo.RecordHeader{Key: "padding", Value: padding})
			}
		}
		if err := producer.ProduceSync(ctx, records...).FirstErr(); err == nil {
			r.rounds.Store(n)
		} else if ctx.Err() == nil {
			t.Logf("round %d is repeated: %v", n, err)
		}
	}
}

// keptRecord identifies a record in Kafka and in its copy.
type keptRecord struct {
	partition int32
	round     int64
	key, body string // body is "" for a tombstone
}

func (r keptRecord) keyOnly() keptRecord { return keptRecord{partition: r.partition, key: r.key} }

// isDeletedBy reports whether the tombstone of the record's key has been written by the end of a round.
func (r keptRecord) isDeletedBy(round int64) bool {
	n, err := strconv.ParseInt(r.key, 10, 64)
	return err == nil && n+keyRounds <= round
}

// revivedKeys returns the keys that have been deleted by a round, but whose last record is not a tombstone. A broker
// that is down for longer than delete.retention.ms misses tombstones, and serves such keys once it leads. Its peers do
// not have them, so a copy may have them or not.
func revivedKeys(records []keptRecord, round int64) map[keptRecord]bool {
	revived := map[keptRecord]bool{}
	for _, one := range records {
		if one.body != "" && one.isDeletedBy(round) {
			revived[one.keyOnly()] = true
		} else {
			delete(revived, one.keyOnly())
		}
	}
	return revived
}

func decodeKept(t *testing.T, r *kgo.Record) keptRecord {
	one := keptRecord{partition: r.Partition, key: string(r.Key)}
	one.round, _ = strconv.ParseInt(string(r.Headers[0].Value), 10, 64)
	if r.Value != nil {
		one.body = string(r.Value[frameBytes:])
		if binary.BigEndian.Uint32(r.Value[1:]) == 0 {
			t.Fatalf("%s has the schema ID 0 in %+v", r.Topic, one)
		}
	}
	return one
}

func scanKept(t *testing.T, address, topic string) (all []keptRecord) {
	scanKafka(t, address, topic, func(r *kgo.Record) { all = append(all, decodeKept(t, r)) })
	return all
}

func (r *retentionRun) scanCopy(t *testing.T, topic string) []keptRecord {
	return scanKept(t, strings.Join(r.kafka, ","), "prod."+topic)
}

// compare checks all topics, and copies those again that have stopped.
func (r *retentionRun) compare(t *testing.T) {
	const attempts = 10 // a new copy can stop again, if the machine stalls for as long as Kafka keeps deletions
	for range attempts {
		stopped := r.compareOnce(t)
		if stopped == nil {
			return
		}
		r.stops += len(stopped)
		r.copyAgain(t, stopped)
	}
	t.Fatalf("topics have stopped %d times in a row without a fault", attempts)
}

func (r *retentionRun) copyAgain(t *testing.T, topics []string) {
	r.follow(t, topics)
	r.follow(t, nil)
	for _, topic := range topics {
		r.began[topic] = r.rounds.Load()
	}
}

// compareOnce checks all topics up to a round that begins after the call. It returns those that have stopped.
func (r *retentionRun) compareOnce(t *testing.T) (stopped []string) {
	through := r.rounds.Load() + 2*keyRounds
	patiently(t, "Kafka takes records", func() error {
		if r.rounds.Load() <= through {
			return fmt.Errorf("it has %d of %d rounds", r.rounds.Load(), through)
		}
		return nil
	})
	for _, topic := range keptTopics {
		patiently(t, topic.name+" is copied", func() error {
			var status leat.Source
			if err := r.get(t, "/sources/prod", &status); err != nil {
				return err
			}
			table := status.Tables[slices.IndexFunc(status.Tables, func(s leat.SourceTable) bool { return s.Name == topic.name })]
			if table.State != "stopped" {
				return r.compareTopic(t, topic, through)
			}
			if topic.mayStop == "" || !strings.Contains(table.Reason, topic.mayStop) {
				t.Fatalf("%s has stopped: %s", topic.name, table.Reason)
			}
			t.Logf("%s has stopped: %s", topic.name, table.Reason)
			stopped = append(stopped, topic.name)
			return nil
		})
	}
	return stopped
}

// compareTopic returns an error if it has to be called again. It reads the copy first, because what Kafka has later it
// has had before.
func (r *retentionRun) compareTopic(t *testing.T, topic keptTopic, through int64) error {
	copied, passed, live := map[keptRecord]bool{}, map[int32]bool{}, map[keptRecord]bool{}
	for _, one := range r.scanCopy(t, topic.name) {
		copied[one], live[one.keyOnly()] = true, one.body != ""
		if one.round > through {
			passed[one.partition] = true
		}
	}
	if len(passed) < keptPartitions {
		return fmt.Errorf("only the partitions %v are past round %d", passed, through)
	}
	original := scanKept(t, r.apache.Address(kafkatest.Plaintext), topic.name)
	revived := revivedKeys(original, through)
	maps.Copy(revived, r.revived[topic.name])
	if len(revived) > len(r.revived[topic.name]) {
		t.Logf("Kafka itself has served %d deleted keys of %s without their tombstones", len(revived), topic.name)
	}
	r.revived[topic.name] = revived
	for key, isLive := range live {
		if !isLive || !key.isDeletedBy(through) || revived[key] {
			continue
		}
		fromFollower, err := r.mayComeFromFollower(t, topic.name, key)
		if err != nil {
			return err
		} else if !fromFollower {
			t.Fatalf("key %s survives its deletion in partition %d of %s", key.key, key.partition, topic.name)
		}
		revived[key] = true
	}
	original = slices.DeleteFunc(original, func(one keptRecord) bool { return one.round > through || revived[one.keyOnly()] })
	if i := slices.IndexFunc(original, func(one keptRecord) bool { return !copied[one] }); i >= 0 {
		err := fmt.Errorf("the copy of %s lacks %+v", topic.name, original[i])
		if !topic.compacted {
			t.Fatal(err)
		}
		return err
	}
	r.compared += len(original)
	return nil
}

// mayComeFromFollower reports whether the copy began after a key was deleted, and a broker has missed that tombstone.
// The broker may have led the partition between two comparisons.
func (r *retentionRun) mayComeFromFollower(t *testing.T, topic string, key keptRecord) (bool, error) {
	began := r.began[topic]
	if !key.isDeletedBy(began) {
		return false, nil
	}
	for _, broker := range r.apache.Brokers {
		var replica []keptRecord
		collect := func(record *kgo.Record) { replica = append(replica, decodeKept(t, record)) }
		if err := broker.ScanReplica(t.Context(), topic, key.partition, collect); err != nil {
			return false, err
		}
		if len(replica) == 0 || replica[len(replica)-1].round <= began {
			return false, fmt.Errorf("broker %d is not past round %d", broker.ID, began)
		}
		if revivedKeys(replica, began)[key] {
			t.Logf("broker %d has key %s in partition %d of %s without its tombstone", broker.ID, key.key, key.partition, topic)
			return true, nil
		}
	}
	return false, nil
}

// awaitRemovals checks that the copies do not simply keep everything. Leat compacts a partition only when it has some
// MiB of new records, so these get a padding that cannot be compressed.
func (r *retentionRun) awaitRemovals(t *testing.T) {
	r.pads.Store(true)
	for _, topic := range []string{"users", "clicks"} {
		patiently(t, "the copy of "+topic+" loses records", func() error {
			var described leat.Topic
			if err := r.get(t, "/broker/topics/prod."+topic, &described); err != nil {
				return err
			}
			var written int64
			for _, p := range described.Partitions {
				written += p.Next
			}
			if kept := len(r.scanCopy(t, topic)); int64(kept) >= written {
				r.pause(time.Second, 2*time.Second)
				return fmt.Errorf("it has %d of %d records", kept, written)
			}
			return nil
		})
		r.pads.Store(false)
	}
	r.compare(t)
}
