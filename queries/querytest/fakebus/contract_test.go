package fakebus_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"leat/cluster"
	"leat/cluster/clustertest"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest/fakebus"
	"leat/queries/sink/topic"
)

const (
	shard   = fakebus.DataShard
	startMs = 1_700_000_000_000
)

// contract checks what queries rely on. Each check begins with an empty internal topic "$t".
type contract struct {
	*testing.T
	topics  manage.TopicAdmin
	docs    bus.ShardedDocs
	sinks   topic.Producer
	setTime func(ms int64)
}

func onFake(t *testing.T) contract {
	b := fakebus.New()
	b.SetTime(startMs)
	return contract{t, b, b, b.Sinks(), b.SetTime}
}

func onNode(t *testing.T) contract {
	var now atomic.Int64
	now.Store(startMs)
	s := clustertest.Start(t, cluster.Config{Clock: func() time.Time { return time.UnixMilli(now.Load()) }}).Forwarding
	return contract{t, s.Topics, s.Documents, s.Topics, now.Store}
}

// TestContract holds the fake to the behaviour of a real node.
func TestContract(t *testing.T) {
	t.Parallel()
	for name, check := range map[string]func(contract){
		"topics": contract.topicTable, "documents": contract.documents, "refusals": contract.refusals,
		"records": contract.records, "wakeups": contract.wakeups, "times": contract.times, "sinks": contract.sinkAppends,
	} {
		for subject, open := range map[string]func(*testing.T) contract{"fake": onFake, "node": onNode} {
			t.Run(name+"/"+subject, func(t *testing.T) {
				t.Parallel()
				c := open(t)
				must(c.topics.CreateInternal(t.Context(), "$t", shard))
				check(c)
			})
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func code[T any](_ T, err error) string { return fault.CodeOf(err) }

// equal compares the printed forms of two values.
func (c contract) equal(what string, got, want any) {
	c.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		c.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (c contract) try(txn bus.Txn) (bus.TxnResult, error) {
	txn.Shard = shard
	return c.docs.Transact(c.Context(), txn)
}

func appends(topic string, values ...string) []bus.Append {
	var block log.Block
	for _, value := range values {
		block.Add(nil, []byte(value))
	}
	return []bus.Append{{Topic: topic, Block: block}}
}

func puts(value string, keys ...string) (docs []bus.Doc) {
	for _, key := range keys {
		docs = append(docs, bus.Doc{Key: key, Value: []byte(value)})
	}
	return docs
}

func (c contract) values(topic string, from log.Offset) (values []string) {
	frames := must(c.topics.Read(topic, 0, from, 1<<20, nil))
	records := frames.Records(from)
	for r, ok := records.Next(); ok; r, ok = records.Next() {
		values = append(values, string(r.Value))
	}
	return values
}

func (c contract) topicTable() {
	create := func(name string) (bus.Topic, error) {
		return c.topics.CreateTopicWith(c.Context(), name, 2, bus.XXHash, bus.TopicSettings{})
	}
	b, a := must(create("b")), must(create("a"))
	c.equal("the list", c.topics.ListTopics(), []bus.Topic{a, b})
	c.equal("a second creation", code(create("a")), "topic_exists")
	c.equal("internal topics", c.topics.InternalTopics(), map[string]uint64{"$t": shard})
	internal, _ := c.topics.Topic("$t")
	c.equal("a second internal creation", must(c.topics.CreateInternal(c.Context(), "$t", shard)), internal)

	c.equal("a deletion", c.topics.DeleteTopic(c.Context(), "a"), nil)
	c.equal("a second deletion", fault.CodeOf(c.topics.DeleteTopic(c.Context(), "a")), "unknown_topic")
	c.equal("Partition", code(c.topics.Partition("a", 0)), "unknown_topic")
	c.equal("Read", code(c.topics.Read("a", 0, 0, 1, nil)), "unknown_topic")
	c.equal("Wait", code(c.topics.Wait("a", 0, 0)), "unknown_topic")
	c.equal("a new ID", must(create("a")).ID > a.ID, true)
}

func (c contract) documents() {
	first := must(c.try(bus.Txn{Fence: &bus.Fence{Key: "k/a"}, Puts: puts("1", "k/b", "k/a", "l")})).Versions
	c.equal("growing versions", 0 < first[0] && first[0] < first[1] && first[1] < first[2], true)
	a, b := must(c.docs.Doc(shard, "k/a")), must(c.docs.Doc(shard, "k/b"))
	c.equal("a prefix", must(c.docs.Docs(shard, "k/")), []bus.Doc{a, b})
	c.equal("another shard", must(c.docs.Doc(bus.MetaShard, "k/a")).Version, 0)

	c.setTime(startMs + 5)
	second := must(c.try(bus.Txn{Fence: &bus.Fence{Key: "k/a", Version: first[1]}, Puts: puts("2", "k/a")})).Versions
	c.equal("an update", must(c.docs.Doc(shard, "k/a")),
		bus.Doc{Key: "k/a", Value: []byte("2"), Version: second[0], CreatedMs: startMs, UpdatedMs: startMs + 5})

	third := must(c.try(bus.Txn{Follows: &puts("2", "k/a")[0], Deletes: []string{"k/a", "k/c"}}))
	c.equal("deletions", third.Deleted, []bool{true, false})
	c.equal("a deleted document", must(c.docs.Doc(shard, "k/a")).Version, 0)
	c.equal("a new version", must(c.try(bus.Txn{Puts: puts("3", "k/a")})).Versions[0] > second[0], true)
}

// refusals checks that a refused transaction changes nothing.
func (c contract) refusals() {
	version := must(c.try(bus.Txn{Puts: puts("1", "k")})).Versions[0]
	for name, refused := range map[string]struct {
		txn  bus.Txn
		code string
	}{
		"an existing document": {bus.Txn{Fence: &bus.Fence{Key: "k"}}, "fenced"},
		"a missing document":   {bus.Txn{Fence: &bus.Fence{Key: "none", Version: version}}, "fenced"},
		"another version":      {bus.Txn{Fence: &bus.Fence{Key: "k", Version: version + 1}}, "fenced"},
		"another value":        {bus.Txn{Follows: &puts("0", "k")[0]}, "fenced"},
		"an unknown topic":     {bus.Txn{Appends: appends("$none", "x")}, "unknown_topic"},
		"a trim of one":        {bus.Txn{Trims: []bus.Trim{{Topic: "$none"}}}, "unknown_topic"},
	} {
		txn := refused.txn
		txn.Appends, txn.Puts = slices.Concat(appends("$t", "x"), txn.Appends), puts("2", "k")
		c.equal(name, code(c.try(txn)), refused.code)
		c.equal("the version after "+name, must(c.docs.Doc(shard, "k")).Version, version)
		c.equal("the records after "+name, c.values("$t", 0), "[]")
	}
}

func (c contract) records() {
	result := must(c.try(bus.Txn{Appends: slices.Concat(appends("$t", "a", "b"), appends("$t", "c"))}))
	c.equal("bases", result.Bases, "[0 2]")
	c.equal("a read within a batch", c.values("$t", 1), "[b c]")
	c.equal("a read at the end", c.values("$t", 3), "[]")
	for _, trim := range []struct{ before, removed, first log.Offset }{{2, 2, 2}, {1, 0, 2}, {9, 1, 3}} {
		result := must(c.try(bus.Txn{Trims: []bus.Trim{{Topic: "$t", Before: trim.before}}}))
		p := must(c.topics.Partition("$t", 0))
		c.equal("trimmed records", result.Trimmed, []log.Offset{trim.removed})
		c.equal("first, next and shard", []any{p.First, p.Next, p.Shard}, []any{trim.first, 3, shard})
		c.equal("lag", must(c.topics.Lag("$t", p, 0)), 3-trim.first)
		c.equal("a read of trimmed records", code(c.topics.Read("$t", 0, 1, 1, nil)), "offset_out_of_range")
	}
}

func (c contract) wakeups() {
	await := func(what string, woken <-chan struct{}) {
		select {
		case <-woken:
		case <-time.After(testenv.Patience):
			c.Errorf("%s wakes nobody", what)
		}
	}
	appended, changed := must(c.topics.Wait("$t", 0, 0)), c.docs.DocsChanged(shard)
	must(c.try(bus.Txn{Appends: appends("$t", "a"), Puts: puts("1", "k")}))
	await("an append", appended)
	await("a put", changed)
	await("an existing record", must(c.topics.Wait("$t", 0, 0)))

	appended, changed = must(c.topics.Wait("$t", 0, 1)), c.docs.DocsChanged(shard)
	must(c.try(bus.Txn{Deletes: []string{"k"}}))
	await("the deletion of a document", changed)
	c.equal("a deletion", c.topics.DeleteTopic(c.Context(), "$t"), nil)
	await("the deletion of the topic", appended)
}

func (c contract) times() {
	for _, ms := range []int64{100, 200} {
		c.setTime(startMs + ms)
		must(c.try(bus.Txn{Appends: appends("$t", "a", "b")}))
	}
	for ms, want := range map[int64]log.Offset{0: 0, 100: 0, 101: 2, 200: 2, 201: 4} {
		c.equal(fmt.Sprint("the offset at ", ms), must(c.topics.OffsetAtTime("$t", 0, startMs+ms)), want)
	}
	left, end, err := c.topics.Quiet(c.Context(), "$t", 0, 1000)
	c.equal("Quiet after an append", []any{left, end, err}, []any{1000, 4, nil})
	c.setTime(startMs + 1200)
	left, end, err = c.topics.Quiet(c.Context(), "$t", 0, 1000)
	c.equal("Quiet after the span", []any{left <= 0, end, err}, []any{true, 4, nil})
	const later = startMs + 5000
	c.setTime(later)
	c.equal("LogTimes", must(c.topics.LogTimes(c.Context(), "$t", later)),
		[]bus.PartitionTime{{End: 4, LogMs: later, ClockMs: later}})
}

func (c contract) sinkAppends() {
	created := must(c.sinks.CreateTopic(c.Context(), "out", 2))
	again, err := c.sinks.CreateTopic(c.Context(), "out", 2)
	c.equal("the same creation", []any{again, err}, []any{created, nil})
	c.equal("another creation", code(c.sinks.CreateTopic(c.Context(), "out", 3)), "topic_exists")
	for _, step := range []struct {
		partition  int32
		key, value string
		base       log.Offset
		duplicate  bool
		code       string
	}{
		{key: "1", value: "a"},
		{key: "2", value: "a", base: 1},
		{key: "1", value: "a", duplicate: true},
		{key: "1", value: "b", code: "idempotency_conflict"},
		{key: "1", value: "b", partition: 1},
		{value: "c", base: 2},
		{value: "c", base: 3},
	} {
		a := appends("out", step.value)[0]
		a.Partition, a.IdempotencyKey = step.partition, step.key
		got, err := c.sinks.Append(c.Context(), a)
		c.equal(fmt.Sprint(step), []any{got.Base, got.Duplicate, fault.CodeOf(err)}, []any{step.base, step.duplicate, step.code})
	}
	c.equal("the records", c.values("out", 0), "[a a c c]")
}
