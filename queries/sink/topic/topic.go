// Package topic is the sink that appends rows to a topic of the cluster, each of them exactly once.
package topic

import (
	"cmp"
	"context"
	"fmt"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/sink"
	"leat/queries/sink/records"
	"leat/queries/spec"
)

// Kind describes the sinks to topics.
var Kind = sink.Kind{
	Form: `{"topic": NAME, "key": PATH}`,
	Members: []sink.Member{
		{Name: "topic", Doc: "created if missing, with as many partitions as the source",
			Value: `"${}"`, Offers: []string{"@topics"}},
		{Name: "key", Doc: "the key of the record: a path or [expression](expressions.md) over the output row. Text is " +
			"written as it is, other values as JSON, and null as in [Null keys](#null-keys). " +
			"`\"key()\"` [keeps the key](keys.md#keep-keys-and-headers) of the row's record",
			Value: `"${}"`, Offers: []string{"@outputs"}},
		{Name: "format", Doc: "`\"json\"` (default), `\"avro\"` or `\"protobuf\"`",
			Value: `"${json}"`, Offers: []string{"json", "avro", "protobuf"}},
		{Name: "message", Doc: "the [Protobuf message or Avro record](messages.md#sinks) to write", Value: `"${}"`},
		{Name: "schema", Doc: "a [subject or a schema](#schemas)",
			Value: `"${}"`},
		sink.KeepTypes,
		sink.Withdrawals,
		records.KeepHeaders,
	},
	Read: func(r *spec.Reader, n *spec.Node) sink.Target {
		t := Target(r.TopicOf(n))
		t.Keys = sink.ReadKeys(r, n, 1)
		sink.ReadFormat(r, n, &t)
		sink.ReadKeepTypes(r, n, &t)
		sink.ReadWithdrawals(r, n, &t)
		if m := n.Member(records.KeepHeaders.Name); m != nil {
			t.KeepsHeaders = r.Flag(m)
		}
		return t
	},
}

// Target returns the target that is a topic.
func Target(name string) sink.Target {
	return sink.Target{Kind: "topic", Name: name, Topic: name, Format: codecs.FormatSpec{Topic: name}}
}

// Driver writes to the topics of the cluster.
type Driver struct {
	Topics  Producer
	Formats sink.Formats // nil: records are JSON
}

// Check implements sink.Driver.
func (Driver) Check(*sink.Target, []sink.Target) error { return nil }

// Writer implements sink.Driver.
func (d Driver) Writer(c sink.Config) sink.Writer { return &writer{Config: c, Driver: d} }

// Producer creates the topics of sinks and appends to them. Errors are faults.
type Producer interface {
	// CreateTopic is idempotent. If the topic exists with another number of partitions, it fails
	// with Conflict "topic_exists".
	CreateTopic(ctx context.Context, name string, partitions int32) (bus.Topic, error)
	// Append has no effect if it is repeated with the same idempotency key and block, unless the
	// partition has forgotten the key.
	Append(ctx context.Context, a bus.Append) (bus.Appended, error)
	// KeyPartition returns the partition of a record with this key, which never changes.
	KeyPartition(key []byte, hash bus.KeyHash, partitions int32) int32
}

// progress is the document "sink/{id}/{log}" in the shard of the query. All rows before From have been appended to
// the topic.
//
// Shards are the shards that have partitions of the topic. For the rows from From on, each of them has a document of
// its own, the position, which is written in the same transaction as the records. So this document is written only from
// time to time.
//
// Shards is empty until the first write. An old progress has End in place of positions: see repeat.go.
type progress struct {
	Topic   string     `json:"topic"`
	TopicID uint64     `json:"topic_id"`
	From    log.Offset `json:"from"`
	End     log.Offset `json:"end"`
	sink.Lineage
	// Partitions is the number of partitions that the topic had at first. The sink writes only to these, because with
	// more partitions a repeated batch could be distributed differently.
	Partitions int32 `json:"partitions,omitempty"`
	// Skipped counts the rows before From that do not fit the schema of the topic; Skips has
	// those from From to End, without Shards.
	Skipped  int64      `json:"skipped,omitempty"`
	Skips    int64      `json:"skips,omitempty"`
	LastSkip *sink.Skip `json:"last_skip,omitempty"`
	// Sealed means that the query was restarted, so nothing more may be written.
	Sealed bool `json:"sealed,omitempty"`
}

// writer writes to a topic. A withdrawn row becomes a record without a value, if it has a key.
type writer struct {
	sink.Config
	Driver
	partitions int32 // number of partitions that are written to
	keyHash    bus.KeyHash
	saved      progress
	version    uint64 // of its document
	positions  []*position
	done       []*position // by partition; nil without positions
	copies     bool        // use bus.Copy in the shard of the log
	at         log.Offset  // offset of the next row, if there are positions
	busy       bool        // there were more rows after the last write

	blocks   []log.Block // current batch, by partition
	copied   int         // bytes of the values to which the blocks refer
	refused  []sink.Skip // rows of the batch that cannot be encoded
	skips    int64       // rows skipped since the progress was last written
	lastSkip *sink.Skip

	encoder     *records.Encoder
	keyIDs      map[uint32]bool // the schema IDs of kept keys
	newKeyID    bool            // copyKeySchemas has work to do
	keyRefusals map[string]int  // how many it has logged, by source topic
}

var _ sink.DifferenceWriter = (*writer)(nil)

func (t *writer) Open(ctx context.Context) (err error) {
	if t.encoder, err = records.NewEncoder(ctx, t.Config, t.Formats); err != nil {
		return err
	}
	doc, first, err := t.LoadDoc()
	t.version = doc.Version
	if err == nil && doc.Version != 0 {
		t.saved, err = bus.DecodeDoc[progress](doc)
	}
	if err == nil && first != nil {
		err = t.begin(ctx, first)
	}
	if err != nil {
		return err
	}
	saved := t.saved
	topic, err := t.present()
	if err != nil {
		return err
	}
	if topic.ID != saved.TopicID {
		return t.replace(ctx, topic, saved.From)
	}
	t.keyHash = topic.KeyHash
	counted := saved.Partitions > 0 // an old progress lacks the number
	if !counted {
		saved.Partitions = topic.Partitions
	}
	t.saved, t.partitions = saved, saved.Partitions
	if len(saved.Shards) > 0 {
		if err := t.openPositions(ctx); err != nil || counted {
			return err
		}
		return t.save(ctx, saved.From)
	}
	if saved.From == saved.End {
		return nil
	}
	return t.repeat(ctx)
}

// present returns the topic that is written to, which may be another one with the name of a deleted topic.
func (t *writer) present() (bus.Topic, error) {
	topic, ok := t.Logs.Topic(t.saved.Topic)
	if !ok {
		return topic, fault.New(fault.NotFound, spec.CodeUnknownTopic, "topic %q, which the %s are written to, was deleted: "+
			"%s with %s starts the query over and creates the topic again",
			t.saved.Topic, t.Sink.Rows(), howto.RestartQuery.For(t.Name), howto.AllowLoss)
	}
	return topic, nil
}

// replace continues at a row in another topic, which has the name of the deleted one.
func (t *writer) replace(ctx context.Context, by bus.Topic, from log.Offset) error {
	t.saved.TopicID, t.saved.Partitions, t.saved.Shards = by.ID, by.Partitions, nil
	t.partitions, t.keyHash, t.positions, t.done, t.blocks = by.Partitions, by.KeyHash, nil, nil, nil
	return t.save(ctx, from)
}

// begin stores the first progress. t.saved has that of the sink before an edit, if there was one.
func (t *writer) begin(ctx context.Context, at *sink.Beginning) error {
	topic, err := Open(ctx, t.Logs, t.Topics, t.Sink.Topic, t.Sources)
	if err != nil {
		return err
	}
	next := progress{Topic: topic.Name, TopicID: topic.ID, Partitions: topic.Partitions, Lineage: at.Lineage}
	if t.saved.TopicID == topic.ID && t.saved.Partitions > 0 { // the positions depend on the partitions of the rows
		next.Partitions = t.saved.Partitions
	}
	if t.RetryOf != "" { // a key has to keep its partition, although the topic may have grown
		results, _, err := sink.LoadProgress(t.Docs, t.Spaces, t.Shard, t.RetryOf, t.Sink)
		if err != nil {
			return err
		}
		next.Partitions = min(cmp.Or(results.Partitions, topic.Partitions), topic.Partitions)
	}
	t.saved = next
	return t.save(ctx, at.First)
}

// Open finds or creates the topic of a sink, with as many partitions as the largest topic that the query reads.
func Open(
	ctx context.Context, known bus.TopicReader, topics Producer, name string, sources []string,
) (bus.Topic, error) {
	partitions := int32(1) // a query of constants has no source
	for _, name := range sources {
		source, ok := known.Topic(name)
		if !ok {
			return source, fault.New(fault.NotFound, spec.CodeUnknownTopic, "source topic %q does not exist", name)
		}
		partitions = max(partitions, source.Partitions)
	}
	topic, ok := known.Topic(name)
	if ok {
		return topic, nil
	}
	topic, err := topics.CreateTopic(ctx, name, partitions)
	if err != nil {
		return topic, fmt.Errorf("create topic %q: %w", name, err)
	}
	return topic, nil
}

func (t *writer) Next() log.Offset {
	if len(t.saved.Shards) > 0 {
		return t.at
	}
	return t.saved.End
}

// followTopic switches to a topic that has replaced the deleted one, and opens the positions if there are none.
func (t *writer) followTopic(ctx context.Context) error {
	topic, err := t.present()
	if err == nil && topic.ID != t.saved.TopicID {
		err = t.replace(ctx, topic, t.Next())
	}
	if err == nil && len(t.saved.Shards) == 0 {
		err = t.changeOver(ctx)
	}
	return err
}

func (t *writer) Write(ctx context.Context, to log.Offset) error {
	if err := t.followTopic(ctx); err != nil {
		return err
	}
	schema, err := t.findEnforcer(ctx)
	if err != nil {
		return err
	}
	from, rows, bytes := t.Next(), log.Offset(2*sink.BatchRows), 2*sink.BatchBytes
	t.copies = schema == nil && t.encoder.IsPlain() && t.hasNear() && !t.IsElsewhere() && from >= t.View.Before
	if t.copies {
		rows, bytes = copiedRows, copiedBytes
		to = t.gather(ctx, to)
		t.busy = true
	}
	end, err := t.collect(ctx, from, min(to, from+rows), bytes, schema)
	if err != nil {
		return err
	}
	if end == from {
		return t.encoder.Unblock(ctx, from, to)
	}
	if err := t.skipRefused(ctx); err != nil {
		return err
	}
	if err := t.copyKeySchemas(ctx); err != nil {
		return err
	}
	return t.appendOnce(ctx, end)
}

// skipRefused turns the refused rows of the batch into dead letters, if the policy allows that.
func (t *writer) skipRefused(ctx context.Context) error {
	if len(t.refused) == 0 {
		return nil
	}
	if err := t.Refuse(t.refused[0]); err != nil {
		return cmp.Or(t.Rest(ctx), err)
	}
	t.skips, t.lastSkip = t.skips+int64(len(t.refused)), &t.refused[len(t.refused)-1]
	return t.WriteLetters(ctx, t.refused)
}

// FreeBuffers implements sink.ClusterWriter.
func (t *writer) FreeBuffers() {
	t.blocks = nil
	t.encoder.FreeBuffers()
}

// Rest records that all rows have been appended.
func (t *writer) Rest(ctx context.Context) error {
	t.busy = false
	if t.saved.From == t.Next() {
		return nil
	}
	return t.save(ctx, t.Next())
}

// save records the start of the next batch. All rows that have been skipped are before it.
func (t *writer) save(ctx context.Context, from log.Offset) error {
	next := t.saved
	next.From, next.End = from, from
	next.Skipped, next.Skips = next.Skipped+next.Skips+t.skips, 0
	if t.lastSkip != nil {
		next.LastSkip = t.lastSkip
	}
	t.skips, t.lastSkip = 0, nil
	if err := t.Config.SaveDoc(ctx, t.OwnTxn(), sink.ProgressKey(t.ID, t.Sink.Log), &t.version, next); err != nil {
		return fmt.Errorf("write the progress of a sink: %w", err)
	}
	t.saved = next
	return nil
}

// collect fills the blocks with the rows of a range. It stops after maxBytes bytes, if that is not 0, and returns the
// offset after the last row. schema may be nil.
func (t *writer) collect(
	ctx context.Context, from, to log.Offset, maxBytes int, schema codecs.Enforcer,
) (end log.Offset, err error) {
	t.emptyBlocks()
	room := 4 * maxBytes // a computed key or an encoded record may be much larger than its row
	var failed error
	end, err = t.encoder.Read(from, to, maxBytes, func(r *records.Row) bool {
		if failed = enforce(ctx, schema, r); failed != nil {
			return false
		}
		// Unless the sink may pass a refused row, that row is a batch of its own.
		waits := t.OnRefusal != sink.DeadLetter && (t.refused != nil || r.Err != nil && r.Offset > from)
		if maxBytes > 0 && (room <= 0 || waits || len(t.refused) == sink.MaxLetters) {
			return false
		}
		room -= t.add(r)
		return true
	})
	return end, cmp.Or(err, failed)
}

// emptyBlocks starts a new batch. It reuses the memory of the last batch, which has been appended, unless that is much
// more than a batch needs.
func (t *writer) emptyBlocks() {
	t.copied, t.refused = 0, nil
	kept := 0
	for i := range t.blocks {
		kept += cap(t.blocks[i].Bytes)
	}
	if t.blocks == nil || kept > 8*sink.BatchBytes {
		t.blocks = make([]log.Block, t.partitions)
	}
	for i := range t.blocks {
		t.blocks[i] = log.Block{Bytes: t.blocks[i].Bytes[:0]}
	}
}

// add adds a row to the block of its partition, and returns the size of its record.
func (t *writer) add(r *records.Row) (bytes int) {
	if r.Err != nil {
		t.refused = append(t.refused, *sink.NewSkip(r.Offset, r.Err))
		return 0
	}
	if t.Sink.KeptKey != sink.NoKeptKey {
		t.noteFrame(r.Record.Key)
	}
	t.addRecord(t.partitionOf(&t.Sink, r.LogKey, r.Record.Key, t.partitions), r.Offset, &r.Record)
	return len(r.Record.Key) + len(r.Record.Value) + len(r.Record.Headers)
}

// partitionOf returns the partition to which a sink writes a row. logKey is the key of the row in its log.
func (t *writer) partitionOf(s *sink.Sink, logKey, key []byte, partitions int32) int32 {
	switch {
	case s.Follow:
		return output.RoutePartition(logKey) % partitions // the source may have more partitions by now
	case key != nil:
		return t.Topics.KeyPartition(key, t.keyHash, partitions)
	}
	return 0
}

// addRecord adds the record of a row to the block of a partition, unless it has been appended before.
func (t *writer) addRecord(partition int32, row log.Offset, r *log.Record) {
	block := &t.blocks[partition]
	switch {
	case t.done != nil && row < t.done[partition].Next:
	case t.copies && t.done[partition].near && r.Value != nil:
		block.AddReference(r.Key, int(row-t.at))
		t.copied += len(r.Value)
	default:
		block.AddRecord(r)
	}
}
