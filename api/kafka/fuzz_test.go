package kafka

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"io"
	"net"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/gate"
	"leat/internal/testenv"
)

// requestMemoryLimit is how far one request may raise the memory of the process: both budgets of a rig, and as much
// again for garbage.
const requestMemoryLimit = 4 * rigBudget

// limited is a rig whose requests are run under a memory limit. It measures the whole process, so the tests that use it
// are not parallel.
type limited struct{ *rig }

// newLimited returns a rig with things that make a response much larger than its request: a topic with many partitions
// and a large record, and a group with offsets in it.
func newLimited(t testing.TB) limited {
	g := newRig(t, nil)
	g.createTopic(t, "shop.wide", 256)
	c := g.dial(t, "boss")
	record := produceOf(1 << 20)
	record.Topics[0].Topic = "shop.wide"
	c.must(record)
	commit := multiply(example(kmsg.OffsetCommit, 7, "shop.wide", "readers"), 1, 3).(*kmsg.OffsetCommitRequest)
	for i := range commit.Topics[0].Partitions {
		commit.Topics[0].Partitions[i].Partition = int32(i)
		commit.Topics[0].Partitions[i].Metadata = new(strings.Repeat("m", 30_000))
	}
	c.must(commit)
	runtime.GC()
	previous := debug.SetMemoryLimit(memoryInUse() + requestMemoryLimit*3/4)
	t.Cleanup(func() { debug.SetMemoryLimit(previous) })
	return limited{g}
}

// memoryInUse returns the bytes of the heap, including garbage, and of the stacks.
func memoryInUse() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
}

// send has the server read a request from a client that has logged in. Whatever the request is, the server stays within
// the memory limit, does not panic, and releases all that it has charged.
func (g limited) send(t *testing.T, token string, request []byte) {
	t.Helper()
	calls, endCalls := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer endCalls()
	polls, endPolls := context.WithTimeout(calls, 250*time.Millisecond)
	defer endPolls()
	near, far := net.Pipe()
	c := &conn{Conn: far, server: g.Server, calls: calls, polls: polls, login: login{token: sha256.Sum256([]byte(token))}}
	c.arrivals = gate.NewArrivals(nil, far)
	before, served := memoryInUse(), make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() { _, _ = near.Write(request[sizeBytes:]) })
	running.Go(func() { _, _ = io.Copy(io.Discard, near) })
	running.Go(func() {
		defer close(served)
		defer far.Close()
		c.request(len(request) - sizeBytes)
		c.await(0)
	})
	peak := before
	for waiting := true; waiting; peak = max(peak, memoryInUse()) {
		select {
		case <-served:
			waiting = false
		case <-time.After(time.Millisecond):
		}
	}
	running.Wait()
	name := kmsg.NameForKey(int16(binary.BigEndian.Uint16(request[sizeBytes:])))
	if peak-before > requestMemoryLimit {
		t.Errorf("%s of %d bytes has taken %d MiB", name, len(request), (peak-before)>>20)
	}
	if used := g.used(); used != 0 {
		t.Errorf("%d bytes are still charged after %s", used, name)
	}
	for _, line := range g.lines() {
		if line["level"] == "ERROR" {
			t.Errorf("%s: %v", name, line)
		}
	}
}

// fuzz sends a body as a version of a call. If it can be decoded, its lists at a depth are made longer first, which
// random changes of bytes would hardly achieve.
func (g limited) fuzz(t *testing.T, key, version, depth uint8, times uint16, limitedToken bool, body []byte) {
	t.Helper()
	s := g.calls[kmsg.Key(key)]
	if s == nil || len(body) > smallRequest {
		return
	}
	q := s.key.Request()
	q.SetVersion(s.min + int16(version)%(s.max-s.min+1))
	request := frame(q)
	request = append(request[:len(request)-len(q.AppendTo(nil))], body...)
	if times > 0 && q.ReadFrom(body) == nil {
		longer := frame(multiply(q, int(depth%3), min(int(times), maxOther/(len(body)+1))))
		if len(longer) > len(request) {
			request = longer
		}
	}
	token := "boss"
	if limitedToken {
		token = "clerk"
	}
	g.send(t, token, request)
}

// FuzzRequests runs the handlers of all calls under a memory limit.
func FuzzRequests(f *testing.F) {
	g := newLimited(f)
	for _, s := range calls() {
		if s.key == kmsg.DeleteTopics || s.key == kmsg.DeleteRecords || s.key == kmsg.DeleteGroups {
			f.Add(uint8(s.key), uint8(0), uint8(0), uint16(3), false, example(s.key, s.min, "payroll", "g").AppendTo(nil))
			continue
		}
		body := example(s.key, s.max, "shop.wide", "readers").AppendTo(nil)
		f.Add(uint8(s.key), uint8(s.max-s.min), uint8(0), uint16(3), false, body)
	}
	f.Fuzz(g.fuzz)
}

// TestRandomRequests is a short run of FuzzRequests, with a few bytes changed in a request of each call.
func TestRandomRequests(t *testing.T) {
	g, rng, table := newLimited(t), testenv.Rand(t), calls()
	for range 400 {
		s := table[rng.IntN(len(table))]
		version := rng.IntN(int(s.max-s.min) + 1)
		body := example(s.key, s.min+int16(version), []string{"shop.orders", "payroll"}[rng.IntN(2)], "g").AppendTo(nil)
		for range min(rng.IntN(4), len(body)) {
			body[rng.IntN(len(body))] = []byte{0, 1, 0x7F, 0x80, 0xFF, byte(rng.Uint32())}[rng.IntN(6)]
		}
		if s.key != kmsg.JoinGroup || rng.IntN(4) == 0 { // which waits for other members
			g.fuzz(t, uint8(s.key), uint8(version), uint8(rng.IntN(3)), uint16(rng.IntN(20)), rng.IntN(2) == 0, body)
		}
	}
}

// TestCostlyRequests sends small requests that ask for much memory.
func TestCostlyRequests(t *testing.T) {
	testenv.Slow(t)
	g := newLimited(t)
	many := func(key kmsg.Key, version int16, topic string, depth, times int) kmsg.Request {
		return multiply(example(key, version, topic, "readers"), depth, times)
	}
	allOffsets := &kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "readers"}}}
	tagged := example(kmsg.Metadata, 9, "", "").(*kmsg.MetadataRequest)
	tagged.Topics[0].UnknownTags.Set(0, nil)
	empty := func(topic string) kmsg.Request {
		q := example(kmsg.Produce, 8, topic, "").(*kmsg.ProduceRequest)
		q.Topics[0].Partitions[0].Records = nil
		return q
	}
	packed := example(kmsg.Produce, 7, "shop.wide", "").(*kmsg.ProduceRequest)
	packed.Topics[0].Partitions[0].Records = packedZeros(9 << 20)
	for name, q := range map[string]kmsg.Request{
		"partitions of one topic":   many(kmsg.Metadata, 4, "shop.wide", 0, 10_000),
		"settings of one topic":     many(kmsg.DescribeConfigs, 1, "shop.wide", 0, 12_000),
		"one large record":          many(kmsg.Fetch, 4, "shop.wide", 1, 5000),
		"all offsets of one group":  multiply(allOffsets, 0, 10_000),
		"one offset":                many(kmsg.OffsetFetch, 3, "shop.wide", 1, 40_000),
		"commits":                   many(kmsg.OffsetCommit, 2, "shop.wide", 1, 12_000),
		"tags":                      multiply(tagged, 0, 250_000),
		"batches":                   multiply(empty("shop.wide"), 1, 250_000),
		"batches with a long name":  multiply(empty(strings.Repeat("\x01", 30_000)), 1, 12_000),
		"batches that unpack a lot": multiply(packed, 1, 100),
	} {
		t.Run(name, func(t *testing.T) { g.send(t, "boss", frame(q)) })
	}
}

// TestClientsThatDoNotRead has many clients fetch a large record and leave the response unread.
func TestClientsThatDoNotRead(t *testing.T) {
	testenv.Slow(t)
	const clients = 150
	g := newLimited(t)
	q := multiply(example(kmsg.Fetch, 4, "shop.wide", ""), 1, 3).(*kmsg.FetchRequest)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	before := memoryInUse()
	for range clients {
		near, far := net.Pipe()
		c := &conn{Conn: far, server: g.Server, calls: ctx, polls: ctx, login: login{token: sha256.Sum256([]byte("boss"))}}
		c.arrivals = gate.NewArrivals(nil, far)
		running.Go(c.serve)
		_, _ = near.Write(frame(q))
		context.AfterFunc(ctx, func() { _ = near.Close() })
	}
	testenv.Eventually(t, "the budget is used up", func() bool { return g.used() > rigBudget/2 })
	g.dial(t, "boss").must(produceOf(1 << 20))
	runtime.GC()
	if grown := memoryInUse() - before; grown > requestMemoryLimit {
		t.Errorf("%d clients hold %d MiB", clients, grown>>20)
	}
	cancel()
	running.Wait()
	testenv.Eventually(t, "the memory is released", func() bool { return g.used() == 0 })
}

// packedZeros returns a batch whose records unpack to a number of zeros.
func packedZeros(size int) []byte {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write(make([]byte, size))
	_ = w.Close()
	batch := (&kmsg.RecordBatch{
		Length: int32(49 + packed.Len()), Magic: 2, Attributes: 1, ProducerID: -1, NumRecords: 1, Records: packed.Bytes(),
	}).AppendTo(nil)
	binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	return batch
}
