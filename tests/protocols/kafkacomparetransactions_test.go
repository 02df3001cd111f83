package protocols

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
)

func transactionScenarios() []scenario {
	return []scenario{
		{"transactional IDs", compareTransactionalIDs},
		{"transactions end", compareTransactionEnds},
		{"transactions add partitions", compareAddedPartitions},
		{"transactional batches", compareTransactionalBatches},
		{"transactions reuse sequence numbers", compareReusedSequence},
		{"transactions are fenced", compareFencing},
		{"transactions time out", compareTransactionTimeout},
		{"transactions and fetches", compareIsolation},
		{"transactions and fetches that wait", compareIsolatedWaits},
		{"transactions and ListOffsets", compareIsolatedOffsets},
		{"transactions in each kind of topic", compareTransactionalTopics},
		{"transactions and deletions", compareTransactionDeletions},
		{"transactional offsets", comparePendingOffsets},
		{"transactional offsets of members", comparePendingOffsetsOfMembers},
		{"transactions are listed", compareListedTransactions},
		{"transactional producers are described", compareDescribedProducers},
		{"transactions are aborted by a tool", compareMarkers},
	}
}

func compareTransactionalIDs(c *conversation) {
	p := c.transactor("p")
	c.note("an unknown ID", p.state())
	c.note("its first producer", p.initProducer(), p.state())
	c.note("its second producer", p.as(-1, -1).initProducer(), p.state())
	c.note("the first one asks for a new epoch", p.as(p.producer, 0).initProducer())
	c.note("the second one does", p.as(p.producer, 1).initProducer(), p.state())
	c.note("it repeats the call", p.as(p.producer, 1).initProducer(), p.state())
	c.note("an epoch that was never given out", p.as(p.producer, 9).initProducer())
	c.note("another producer ID", p.as(p.producer+1, 2).initProducer())
	c.note("a producer ID without an epoch", p.as(p.producer, -1).initProducer())
	c.note("an epoch without a producer ID", p.as(-1, 2).initProducer())
	forgotten := c.transactor("forgotten").as(p.producer, 7)
	c.note("the producer of an unknown ID", forgotten.initProducer(), forgotten.producer == p.producer, forgotten.epoch)

	for _, p.timeout = range []time.Duration{-time.Second, 0, time.Millisecond, 15 * time.Minute, 61 * time.Minute} {
		c.note(fmt.Sprint("a timeout of ", p.timeout), p.as(-1, -1).initProducer(), p.state())
	}
	p.timeout = time.Hour
	c.differs("up to an hour", "a timeout of an hour", p.as(-1, -1).initProducer())

	odd := c.transactor("../ä b\x00\n%2F")
	c.note("an ID with unusual characters", odd.initProducer(), odd.state(), odd.describe().TransactionalID == odd.id)
	odd.id += strings.Repeat("x", 512)
	c.differs("at most 512 bytes", "a long ID", odd.as(-1, -1).initProducer())
	odd.id = ""
	c.note("an empty ID", odd.as(-1, -1).initProducer(), odd.addGroup("g"), odd.commit(), odd.state())
}

func compareTransactionEnds(c *conversation) {
	topic, p := c.topic("t", 1), c.transactor("p").started()
	c.note("without a transaction", p.commit(), p.abort(), p.state())
	c.note("an unknown ID", c.transactor("unknown").as(p.producer, 0).commit())
	p.begin(topic, 0, batchOf("a"))
	c.note("another producer ID", p.as(p.producer+1, 0).commit())
	c.note("a later epoch", p.as(p.producer, 1).commit(), p.state())
	c.note("abort", p.abort(), p.state(), c.listOffset(topic, 0, -1).Offset)
	c.note("abort again", p.abort(), c.listOffset(topic, 0, -1).Offset)
	c.note("commit after the abort", p.commit())
	c.note("commit", p.begin(topic, 1, batchOf("b")).commit(), p.state())
	c.differs("takes no offset", "the end after the commit", c.listOffset(topic, 0, -1).Offset)
	p.conversation = c.another()
	c.note("commit again on a new connection", p.commit())
	c.note("abort after the commit", p.abort())
	c.note("commit without records", p.addPartitions(topic, 0), p.commit())
	c.note("abort without records", p.addPartitions(topic, 0), p.abort())
	c.note("the records", c.visible(topic, 0))
	c.note("in a new epoch", p.initProducer(), p.abort(), p.state())
}

func compareAddedPartitions(c *conversation) {
	topic, other, p := c.topic("t", 3), c.topic("u", 1), c.transactor("p").started()
	c.note("an unknown topic", p.addPartitions(c.name("missing"), 0))
	c.note("an invalid name", p.addPartitions("a b", 0))
	c.note("some partitions are unknown", p.addPartitions(topic, -1, 0, 3), p.state())
	c.note("an unknown ID", c.transactor("unknown").as(p.producer, 0).addPartitions(topic, 0))
	c.note("another producer ID", p.as(p.producer+1, 0).addPartitions(topic, 0, 1))
	c.note("a later epoch", p.as(p.producer, 1).addPartitions(topic, 0, 1))
	c.note("two partitions", p.addPartitions(topic, 2, 0), p.state())
	c.note("one of them again", p.addPartitions(topic, 0), p.state())
	c.note("another topic", p.addPartitions(other, 0), p.state())
	c.note("a partition is not held back before it has a record", c.produce(topic, batchOf("a")), c.visible(topic, 0))
	c.note("the next transaction", p.commit(), p.addPartitions(topic, 1), p.state())
}

func compareTransactionalBatches(c *conversation) {
	topic, other, p := c.topic("t", 1), c.topic("u", 1), c.transactor("p").started()
	send := func(what string, sequence int32, values ...string) {
		c.note(what, produceOutcome(c.send(p.batchRequest(topic, sequence, batchOf(values...)))))
	}
	send("without a transaction", 0, "early")
	p.must(p.addPartitions(topic, 0))
	c.note("a partition that was not added", p.appendBatch(other, 0, batchOf("stray")))
	send("the first batch", 0, "a", "b")
	send("the same again", 0, "a", "b")
	send("a gap", 3, "gap")
	send("the next batch", 2, "c")
	c.note("a batch without the transactional flag", c.produce(topic, batchOf("plain").from(p.producer, 0, 3)))
	request := p.batchRequest(topic, 3, batchOf("anonymous"))
	request.TransactionID = nil
	c.note("a request without the transactional ID", produceOutcome(c.send(request)))
	c.differs("never given out", "another producer ID", p.as(p.producer+1, 0).appendBatch(topic, 0, batchOf("stranger")))
	p.must(p.abort())
	send("after the end", 3, "late")
	p.must(p.addPartitions(topic, 0))
	send("the next transaction continues the sequence", 3, "d")
	c.differs("never given out", "a later epoch", p.as(p.producer, 1).appendBatch(topic, 0, batchOf("future")))
	c.note("the records", p.commit(), c.visible(topic, 0), c.visible(other, 0))
	small := c.topic("s", 1, "max.message.bytes=500")
	p.begin(small, 0, batchOf("a"))
	c.note("a batch that is too large, and the next one",
		p.appendBatch(small, 1, batchOf(strings.Repeat("x", 500))), p.appendBatch(small, 2, batchOf("b")))
}

func compareReusedSequence(c *conversation) {
	topic, p := c.topic("t", 1), c.transactor("p").started()
	p.must(p.begin(topic, 0, batchOf("dropped")).abort())
	p.must(p.addPartitions(topic, 0))
	c.differs("reuses sequence numbers", "a batch numbered like the aborted one", p.appendBatch(topic, 0, batchOf("kept")))
	c.note("neither batch is stored", p.commit(), c.visible(topic, 0))
}

func compareFencing(c *conversation) {
	topic, m := c.topic("t", 1), c.member(c.name("g"), "", "")
	c.awaitGroups(m.request.Group)
	old := c.transactor("p").started().begin(topic, 0, batchOf("a"))
	empty := c.topic("u", 1)
	old.must(old.addPartitions(empty, 0))
	old.must(old.addGroup(m.request.Group))
	old.must(old.commitOffset(m, topic, 0, 1, ""))
	p := c.transactor("p").started()
	c.note("the successor", p.producer == old.producer, p.epoch > old.epoch, p.describe().State)
	c.note("the open transaction", c.visible(topic, 0), c.stableOffsets(m.request.Group, topic, 0))
	c.note("Produce", old.appendBatch(topic, 1, batchOf("b")))
	c.note("Produce to a partition that has none of its records", old.appendBatch(empty, 0, batchOf("b")))
	c.differs("not in its transaction", "Produce to another partition", old.appendBatch(c.topic("v", 1), 0, batchOf("b")))
	c.note("TxnOffsetCommit", old.commitOffset(m, topic, 0, 2, ""))
	// Each call has a version before which clients do not know PRODUCER_FENCED.
	old.conversation = c.another()
	old.versions = maps.Clone(c.versions)
	for _, call := range []struct {
		key  kmsg.Key
		from int16
		make func() string
	}{
		{kmsg.AddPartitionsToTxn, 0, func() string { return old.addPartitions(topic, 0) }},
		{kmsg.AddOffsetsToTxn, 0, func() string { return old.addGroup(m.request.Group) }},
		{kmsg.EndTxn, 0, func() string { return old.commit() + " " + old.abort() }},
		{kmsg.InitProducerID, 3, old.initProducer},
	} {
		for version := call.from; version <= c.versions[call.key.Int16()]; version++ {
			old.versions[call.key.Int16()] = version
			c.note(fmt.Sprint(call.key.Name(), " in version ", version), call.make())
		}
	}
	p.begin(topic, 0, batchOf("c"))
	c.note("Produce during the transaction of the successor", old.appendBatch(topic, 1, batchOf("d")))
	c.note("the successor commits", p.commit(), c.visible(topic, 0))
}

func compareTransactionTimeout(c *conversation) {
	topic, p := c.topic("t", 1), c.transactor("p")
	// On a slow machine the transaction can time out before it has its record.
	for p.timeout = time.Second; ; p.timeout *= 2 {
		p = p.as(-1, -1).started()
		p.must(p.addPartitions(topic, 0))
		if p.appendBatch(topic, 0, batchOf("a")) == "NONE" {
			break
		}
	}
	c.produce(topic, batchOf("b"))
	p.awaitEnd()
	c.note("after the timeout", p.describe().State, p.describe().ProducerEpoch-p.epoch, c.visible(topic, 0))
	c.note("Produce", p.appendBatch(topic, 1, batchOf("c")))
	c.note("AddPartitionsToTxn", p.addPartitions(topic, 0))
	c.note("commit", p.commit())
	c.differs("has timed out can still abort", "abort", p.abort())
	c.note("the producer asks for a new epoch", p.initProducer())
}

// compareIsolation commits only at its end, so that the offsets are the same in both brokers.
func compareIsolation(c *conversation) {
	topic, p, q := c.topic("t", 1), c.transactor("p").started(), c.transactor("q").started()
	look := func(state string) {
		for from := range c.listOffset(topic, 0, -1).Offset + 2 {
			c.note(fmt.Sprint(state, ", from ", from), c.visible(topic, from))
		}
		for _, request := range []*kmsg.FetchRequest{committedFetch(topic, 0), fetchRequest(topic, 0)} {
			a := c.fetch(request)[0]
			request.MaxBytes = 1
			c.note(fmt.Sprint(state, ", level ", request.IsolationLevel), a.LastStableOffset, a.HighWatermark,
				c.consume(request))
		}
	}
	c.produce(topic, batchOf("a"))
	p.begin(topic, 0, batchOf("p1", "p2"))
	c.produce(topic, batchOf("b"))
	q.begin(topic, 0, batchOf("q1"))
	p.must(p.appendBatch(topic, 2, batchOf("p3")))
	look("two are open")
	p.must(p.abort())
	look("the older one is aborted")
	c.differs("leaves out aborted records", "the list of aborted transactions",
		len(c.fetch(committedFetch(topic, 0))[0].AbortedTransactions))
	q.must(q.abort())
	look("both are aborted")
	p.begin(topic, 3, batchOf("p4"))
	q.must(q.begin(topic, 1, batchOf("q2")).commit())
	c.note("a commit behind an open transaction", fetchedRecords(c.fetch(committedFetch(topic, 8))[0], 8))
	c.note("both are committed", p.commit(), c.visible(topic, 0))
}

func compareIsolatedWaits(c *conversation) {
	const short = 300 * time.Millisecond
	topic, p, nothing := c.topic("t", 1), c.another().transactor("p").started(), func() {}
	c.note("read_uncommitted, a record arrives",
		c.waits(fetchRequest(topic, 0), 1, longWait, func() { p.begin(topic, 0, batchOf("a")) }))
	c.note("the transaction is open", c.waits(committedFetch(topic, 0), 1, short, nothing))
	c.note("it is aborted", c.waits(committedFetch(topic, 0), 1, longWait, func() { p.abort() }))
	c.note("behind its marker", c.waits(committedFetch(topic, 2), 1, short, nothing))
	p.begin(topic, 1, batchOf("b"))
	c.note("read_uncommitted at the end", c.waits(fetchRequest(topic, 3), 1, short, nothing))
	c.note("the next one commits", c.waits(committedFetch(topic, 2), 1, longWait, func() { p.commit() }))
}

func (c *conversation) committedOffset(topic string, at int64) string {
	c.t.Helper()
	request := listOffsetsRequest(topic, 0, at)
	request.IsolationLevel = 1
	return offsetOutcome(c.send(request).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0])
}

func compareIsolatedOffsets(c *conversation) {
	topic, p := c.topic("t", 1), c.transactor("p").started()
	ask := func(state string, times ...int64) {
		for _, at := range times {
			c.note(fmt.Sprint(state, ", read_committed at ", at), c.committedOffset(topic, at))
			c.note(fmt.Sprint(state, ", read_uncommitted at ", at), offsetOutcome(c.listOffset(topic, 0, at)))
		}
	}
	c.produce(topic, batchAt(1000))
	p.begin(topic, 0, batchAt(2000, 3000))
	c.produce(topic, batchAt(4000))
	ask("open", -1, -2, 1000, 2500, 4000, 4001)
	c.note("read_uncommitted at the largest timestamp", offsetOutcome(c.listOffset(topic, 0, -3)))
	c.differs("only committed records", "read_committed at the largest timestamp", c.committedOffset(topic, -3))
	p.must(p.abort())
	ask("aborted", -1, -2, 1000, 4000)
	c.note("read_uncommitted at the time of an aborted record", offsetOutcome(c.listOffset(topic, 0, 2500)))
	c.differs("only committed records", "read_committed at that time", c.committedOffset(topic, 2500))
}

// compareTransactionalTopics covers the ways in which Leat stores a batch: as it arrived, or record by record.
func compareTransactionalTopics(c *conversation) {
	p := c.transactor("p").started()
	settings := []string{"cleanup.policy=delete", "cleanup.policy=compact", "message.timestamp.type=LogAppendTime"}
	for i, setting := range settings {
		topic := c.topic(fmt.Sprint("t", i), 1, setting)
		for n, commit := range []bool{false, true, false, false, true, false} {
			b := batchOf(fmt.Sprint("a", n), fmt.Sprint("b", n))
			b.Attributes = int16(n % 2) // gzip
			b.records[0].Key, b.records[1].Key = b.records[0].Value, b.records[1].Value
			p.must(p.begin(topic, int32(2*n), b).end(commit))
		}
		c.note(setting, c.visible(topic, 0))
	}
}

func compareTransactionDeletions(c *conversation) {
	topic, deleted, p := c.topic("t", 1), c.topic("u", 1), c.transactor("p").started()
	p.begin(topic, 0, batchOf("a", "b", "c"))
	c.note("delete a record of an open transaction", c.deleteRecords(topic, 0, 1))
	c.note("its other records", c.visible(topic, 1))
	c.note("after the abort", p.abort(), c.visible(topic, 1))
	c.note("delete an aborted record", c.deleteRecords(topic, 0, 2), c.visible(topic, 2))
	p.begin(topic, 3, batchOf("d")).begin(deleted, 0, batchOf("e"))
	c.note("commit after a topic was deleted", c.deleteTopic(deleted), p.commit(), c.visible(topic, 2))
	replaced := c.topic("v", 1)
	p.must(p.addPartitions(replaced, 0))
	p.must(c.deleteTopic(replaced))
	testenv.Eventually(c.t, "the topic is gone", func() bool { return c.listOffset(replaced, 0, -1).ErrorCode != 0 })
	c.differs("created again", "a topic with the same name", p.appendBatch(c.topic("v", 1), 0, batchOf("f")))
}

// stableOffsets is like offsets, but asks for an error where an open transaction has an offset.
func (c *conversation) stableOffsets(group, topic string, partitions ...int32) string {
	c.t.Helper()
	request := offsetFetchRequest(group, topic, partitions...)
	request.RequireStable = true
	return offsetsOutcome(c.send(request).(*kmsg.OffsetFetchResponse).Groups[0])
}

func comparePendingOffsets(c *conversation) {
	topic, group, p := c.topic("t", 3), c.name("g"), c.transactor("p").started()
	c.awaitGroups(group)
	m := c.member(group, "", topic)
	look := func(state string) {
		c.note(state, c.offsets(group, topic, 0, 1, 2))
		c.note(state+", stable", c.stableOffsets(group, topic, 0, 1, 2))
		c.note(state+", stable in all topics", c.stableOffsets(group, ""))
	}
	c.note("without a transaction", p.commitOffset(m, topic, 0, 1, ""))
	p.must(p.addPartitions(topic, 0))
	c.differs("accepts some requests", "before the group is added", p.commitOffset(m, topic, 0, 1, ""))
	unknown, stranger := c.transactor("unknown").as(p.producer, 0), p.as(p.producer+1, 0)
	c.note("an unknown ID", unknown.addGroup(group), unknown.commitOffset(m, topic, 0, 1, ""))
	c.note("another producer ID", stranger.addGroup(group), stranger.commitOffset(m, topic, 0, 1, ""))
	c.note("add the group twice", p.addGroup(group), p.addGroup(group))
	c.differs("__consumer_offsets", "the partitions of the transaction", p.state())
	fresh := c.member(c.name("fresh"), "", topic)
	p.must(p.commitOffset(fresh, topic, 0, 1, ""))
	c.differs("first offsets", "a new group in the list", c.listedGroup(fresh.request.Group, kmsg.ListGroupsRequest{}))
	c.note("that group is deleted", c.groupState(fresh.request.Group), c.deleteGroup(fresh.request.Group),
		c.stableOffsets(fresh.request.Group, topic, 0))
	c.note("an unknown topic", p.commitOffset(m, c.name("missing"), 0, 1, ""))
	c.note("an unknown partition", p.commitOffset(m, topic, 3, 1, ""))
	c.differs("32 KiB of metadata", "much metadata", p.commitOffset(m, topic, 0, 1, strings.Repeat("x", 32767)))
	p.must(m.commit(topic, 0, 2, "plain"))
	c.note("two offsets", p.commitOffset(m, topic, 0, 3, ""), p.commitOffset(m, topic, 1, 4, ""))
	look("open")
	p.must(p.abort())
	look("aborted")
	c.note("a transaction with only a group", p.addGroup(group), p.describe().State)
	c.note("an offset is replaced", p.commitOffset(m, topic, 1, 6, "first"), p.commitOffset(m, topic, 1, 5, "second"))
	p.must(p.commit())
	look("committed")
	c.note("after the end", p.commitOffset(m, topic, 0, 7, ""))
	c.note("a plain commit follows a pending one", p.addGroup(group), p.commitOffset(m, topic, 0, 8, ""),
		m.commit(topic, 0, 9, ""), p.commit(), c.stableOffsets(group, topic, 0))
	c.differs("stable at once", "the same, before the end", p.addGroup(group), p.commitOffset(m, topic, 0, 8, ""),
		m.commit(topic, 0, 9, ""), c.stableOffsets(group, topic, 0), p.commit())
	c.note("a pending offset is deleted", p.addGroup(group), p.commitOffset(m, topic, 0, 10, ""),
		c.deleteOffsets(group, topic, 0), p.commit(), c.stableOffsets(group, topic, 0))
	c.note("its group is deleted", p.addGroup(group), p.commitOffset(m, topic, 2, 11, ""),
		c.deleteGroup(group), p.commit(), c.stableOffsets(group, topic, 1, 2))
}

func comparePendingOffsetsOfMembers(c *conversation) {
	topic, group, p := c.topic("t", 1), c.name("g"), c.transactor("p").started()
	c.awaitGroups(group)
	a, b := c.member(group, "", topic), c.member(group, "static", topic)
	settleGroup(a, b)
	p.must(p.addGroup(group))
	try := func(what string, m wireMember, id string, generation int32) {
		m.request.MemberID, m.generation = id, generation
		c.note(what, p.commitOffset(&m, topic, 0, 1, what))
	}
	try("no member and no generation", *a, "", -1)
	try("a member", *a, a.request.MemberID, a.generation)
	try("a static member", *b, b.request.MemberID, b.generation)
	try("an earlier generation", *a, a.request.MemberID, a.generation-1)
	try("a later generation", *a, a.request.MemberID, a.generation+1)
	try("an unknown member", *a, "unknown", a.generation)
	try("a replaced static member", *b, "replaced", b.generation)
	p.must(b.leave())
	try("during a rebalance", *a, a.request.MemberID, a.generation)
	p.must(a.join())
	try("before the assignment", *a, a.request.MemberID, a.generation)
	c.note("commit after the member has left", a.leave(), p.commit(), c.stableOffsets(group, topic, 0))
}

func compareListedTransactions(c *conversation) {
	topic, empty := c.topic("t", 1), c.transactor("empty").started()
	open := c.transactor("open").started().begin(topic, 0, batchOf("a"))
	open.must(c.transactor("committed").started().begin(topic, 0, batchOf("b")).commit())
	open.must(c.transactor("aborted").started().begin(topic, 0, batchOf("c")).abort())
	type filters = kmsg.ListTransactionsRequest
	list := func(what string, olderThanMs int64, request filters) {
		request.DurationFilterMillis = olderThanMs
		a := c.send(&request).(*kmsg.ListTransactionsResponse)
		var own []string
		for _, s := range a.TransactionStates {
			if id, ok := strings.CutPrefix(s.TransactionalID, c.prefix); ok {
				own = append(own, id+"="+s.TransactionState)
			}
		}
		slices.Sort(own)
		c.note(what, errorName(a.ErrorCode), own, a.UnknownStateFilters)
	}
	list("all", -1, filters{})
	list("by state", -1, filters{StateFilters: []string{"Ongoing", "CompleteAbort", "PrepareEpochFence", "Dead"}})
	list("an unknown state", -1, filters{StateFilters: []string{"ongoing"}})
	list("by producer", -1, filters{ProducerIDFilters: []int64{empty.producer, open.producer}})
	list("by both", -1, filters{StateFilters: []string{"Ongoing"}, ProducerIDFilters: []int64{empty.producer}})
	list("open for any time", 0, filters{StateFilters: []string{"Ongoing"}})
	list("open for an hour", 3600_000, filters{StateFilters: []string{"Ongoing"}})
	for _, pattern := range []string{"", ".*ted", "open", "("} {
		list(fmt.Sprintf("the pattern %q", pattern), -1, filters{TransactionalIDPattern: &pattern})
	}
}

func compareDescribedProducers(c *conversation) {
	topic, p := c.topic("t", 1), c.transactor("p").started()
	producers := func(topic string, partition int32) string {
		a := c.send(&kmsg.DescribeProducersRequest{
			Topics: []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{partition}}},
		}).(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0]
		var all []string
		for _, s := range a.ActiveProducers {
			all = append(all, fmt.Sprintf("(transactional=%t epoch=%d sequence=%d timed=%t open=%d)",
				s.ProducerID == p.producer, s.ProducerEpoch, s.LastSequence, s.LastTimestamp > 0, s.CurrentTxnStartOffset))
		}
		slices.Sort(all)
		return fmt.Sprint(errorName(a.ErrorCode), " ", all)
	}
	describe := func(what, topic string, partition int32) { c.note(what, producers(topic, partition)) }
	describe("an unknown topic", c.name("missing"), 0)
	describe("an invalid name", "a b", 0)
	describe("an unknown partition", topic, 1)
	describe("no producers", topic, 0)
	now := time.Now().UnixMilli() // Kafka forgets producers by the timestamps of their records
	c.produce(topic, batchAt(now, now).from(c.newProducer(), 0, 0))
	p.begin(topic, 0, batchAt(now, now, now))
	describe("an open transaction", topic, 0)
	p.must(p.abort())
	describe("after its end", topic, 0)
	p.begin(topic, 3, batchAt(now)).as(-1, -1).started()
	describe("after the producer was fenced", topic, 0)
	other := c.topic("u", 1)
	p.must(c.transactor("q").started().addPartitions(other, 0))
	c.differs("DescribeProducers", "a producer without records", producers(other, 0))
}

func compareMarkers(c *conversation) {
	topic, other, p := c.topic("t", 1), c.topic("u", 1), c.transactor("p").started().started()
	p.begin(topic, 0, batchOf("a")).begin(other, 0, batchOf("b"))
	c.produce(topic, batchOf("c"))
	c.note("an unknown topic", p.writeMarker(c.name("missing"), 0, false))
	c.note("an unknown partition", p.writeMarker(topic, 1, false))
	c.note("an earlier epoch", p.as(p.producer, 0).writeMarker(topic, 0, false), c.visible(topic, 0))
	c.note("abort", p.writeMarker(topic, 0, false), c.visible(topic, 0))
	c.differs("WriteTxnMarkers", "the other partition", c.visible(other, 0))
	c.differs("WriteTxnMarkers", "abort again", p.writeMarker(topic, 0, false))
	c.differs("WriteTxnMarkers", "the producer commits", p.commit())
	q := c.transactor("q").started().begin(topic, 0, batchOf("d"))
	c.differs("WriteTxnMarkers", "another producer", p.as(c.newProducer(), 0).writeMarker(topic, 0, false))
	c.note("the open transaction after that", q.describe().State)
	c.differs("WriteTxnMarkers", "a marker that commits", q.writeMarker(topic, 0, true))
}
