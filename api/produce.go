package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"leat/api/access"
	"leat/api/gate"
	"leat/api/httperror"
	"leat/api/node"
	"leat/api/queries"
	"leat/api/records"
	"leat/api/schemas"
	"leat/api/transport"
	"leat/codecs/formats"
	"leat/codecs/recordfile"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

const maxIdempotencyKeyBytes = 256

// produceHandler answers the requests that append records.
type produceHandler struct {
	node       *node.Node
	limits     node.Limits
	metrics    *produceMetrics
	now        func() time.Time
	blocks     sync.Pool // of *log.Block
	files      records.Turns
	createTemp func() (recordfile.TempFile, error)
	tables     queries.Tables
	formats    *formats.Library
	binary     *schemas.BinaryTopics
	autoCreate bool // creates topics that do not exist
	async      bool // default for requests without mode and acks, as is everywhere
	everywhere bool
}

// block returns an empty block from the pool.
func (h *produceHandler) block() *log.Block {
	if b, ok := h.blocks.Get().(*log.Block); ok {
		return b
	}
	return new(log.Block)
}

// giveBlock returns a block to the pool. The caller must not use it afterwards. A block that was mostly empty is
// dropped, because requests reserve only what they fill.
func (h *produceHandler) giveBlock(b *log.Block) {
	if cap(b.Bytes) <= min(max(4*len(b.Bytes), gate.FreeBytes), transport.PooledBytes) {
		b.Reset()
		h.blocks.Put(b)
	}
}

// produceOptions are the parameters and headers of a produce request.
type produceOptions struct {
	topic          bus.Topic
	partition      int32
	common         records.Common
	idempotencyKey string
	timeout        time.Duration // 0 = the default of the server
	timing         bool
	async          bool // answer once the records are queued
	everywhere     bool // answer once every node has them
	forward        bool // never redirect the client to the leader
	anyBody        bool // an idempotency key may be repeated with another body
	repartition    bool // ignore the partitions in envelopes
	warnings       []string
}

// produce answers POST …/produce: the body is one record, which may be empty.
func (h *produceHandler) produce(req *transport.Request) error {
	p, err := h.options(req)
	if err != nil {
		return err
	}
	if p.common.Encoding != nil {
		return h.produceRow(req, p)
	}
	body, err := req.ReadBody(h.limits.RecordBytes, "record_too_large")
	if err != nil {
		return err
	}
	if err := req.Reserve(int64(len(body))); err != nil { // for the block
		return err
	}
	block := h.block()
	defer h.giveBlock(block)
	if err := p.common.Add(block, body); err != nil {
		return err
	}
	p.warnOfFile(body, "as one record")
	return h.append(req, p, block, false)
}

// produceLines answers POST …/produce-ndjson: every line is a record, or an envelope with one. With the parameter file
// or subject, the body is a file in one of the formats of package recordfile.
func (h *produceHandler) produceLines(req *transport.Request) error {
	p, err := h.options(req)
	if err != nil {
		return err
	}
	if hasCloudEvents(req) {
		return h.produceEvents(req, p)
	}
	if _, given := req.Params.Get("rows"); given {
		return h.produceRows(req, p)
	}
	encoding, envelope, err := p.readLineFormat(req)
	if err != nil {
		return err
	}
	body, bodyErr := req.ReadBody(h.limits.BodyBytes, "body_too_large")
	if bodyErr != nil && fault.KindOf(bodyErr) != fault.TooLarge {
		return bodyErr
	}
	if file, isFile, err := records.FileOf(req, body); isFile {
		if err = cmp.Or(bodyErr, err); err != nil {
			return err
		}
		return h.produceFile(req, p, &file)
	}
	if encoding == "" && !envelope && isJSON(req) {
		if bodyErr != nil && !bytes.Contains(body, []byte("}\n")) { // the limit has cut off the objects of an agent
			return bodyErr
		}
		if objects := records.AgentObjects(records.Plain(body)); objects != nil && bodyErr == nil {
			return h.produceObjects(req, p, objects, len(body))
		}
	}
	if body, err = records.Prepare(req, body, encoding); err != nil {
		return worse(err, bodyErr)
	}
	if err := h.admit(req, p.common.Repeated(body), len(body)); err != nil {
		return worse(err, bodyErr)
	}
	if envelope {
		return h.produceEnvelopes(req, p, body, bodyErr)
	}
	block := h.block()
	defer h.giveBlock(block)
	block.Bytes = slices.Grow(block.Bytes, len(body)+len(body)/16) // growing in steps leaves four times that as garbage
	split := p.common.Lines
	if encoding == "b64" {
		split = p.common.Base64
	}
	if err := worse(split(block, body), bodyErr); err != nil {
		return err
	}
	if block.Count == 0 {
		return emptyBody()
	}
	if encoding == "" {
		p.warnOfFile(body, "line by line")
		p.warnOfJoinedLines(body)
	}
	return h.append(req, p, block, true)
}

// readLineFormat reads the parameters that say what a line has.
func (p *produceOptions) readLineFormat(req *transport.Request) (encoding string, envelope bool, err error) {
	if encoding, err = req.Params.Choice("encoding", "", "b64", "text"); err != nil {
		return "", false, err
	}
	if envelope, err = req.Params.Flag("envelope"); err != nil {
		return "", false, err
	}
	if p.repartition, err = req.Params.Flag("repartition"); err != nil {
		return "", false, err
	}
	if envelope && encoding == "b64" {
		return "", false, httperror.InvalidParameter("encoding",
			`cannot be combined with "envelope": put base64 in the field "value_b64" instead`)
	}
	return encoding, envelope, nil
}

// batchShare is how many times the size of a body its records may take, with the key and headers of the request, which
// each of them repeats.
const batchShare = 4

// admit reserves memory for the records of a body, including the bytes that they repeat.
func (h *produceHandler) admit(req *transport.Request, repeated int64, bodyBytes int) error {
	limit := batchShare * int64(h.limits.BodyBytes)
	if size := repeated + int64(bodyBytes); size > limit {
		return fault.New(fault.TooLarge, "batch_too_large",
			"The records take %d bytes, because each repeats the key and headers of the request; the limit is %d: send "+
				"fewer lines at a time", size, limit).With("limit_bytes", limit)
	}
	return req.Reserve(repeated + int64(bodyBytes))
}

// worse returns the error for a body whose records have the error err. bodyErr is that of a body that was cut off at
// the limit, which also cuts off its last line. A record that is too large makes the more helpful error.
func worse(err, bodyErr error) error {
	if bodyErr != nil && fault.KindOf(err) != fault.TooLarge {
		return bodyErr
	}
	return err
}

func emptyBody() error { return fault.New(fault.Invalid, "empty_body", "The body contains no records") }

// options reads the path, the query parameters and the headers. It creates a missing topic if that is configured.
func (h *produceHandler) options(req *transport.Request) (p produceOptions, err error) {
	name, err := node.TopicName(req, access.Produce)
	if err != nil {
		return p, err
	}
	timeoutMs, err := req.Params.Integer("timeout_ms", 1, math.MaxInt64, 0)
	if err != nil {
		return p, err
	}
	p.timeout = min(time.Duration(min(timeoutMs, 1<<31))*time.Millisecond, h.limits.LongPoll)
	if p.timing, err = req.Params.Flag("timing"); err != nil {
		return p, err
	}
	if p.async, p.everywhere, err = h.acks(req); err != nil {
		return p, err
	}
	if key, ok := req.Params.Get("key"); ok {
		if len(key) > records.MaxKeyBytes {
			return p, httperror.InvalidParameter("key", "has to be at most %d bytes", records.MaxKeyBytes)
		}
		p.common.Key = []byte(key)
	}
	p.common.Limit = h.limits.RecordBytes
	if p.common.Headers, err = records.ReadHeaders(req); err != nil {
		return p, err
	}
	if p.common.Headers, err = withDelay(h.node, req, name, p.common.Headers); err != nil {
		return p, err
	}
	if p.idempotencyKey, err = idempotencyKey(req); err != nil {
		return p, err
	}
	if p.common.Encoding, err = h.encoding(req); err != nil {
		return p, err
	}
	if p.topic, err = h.node.Lookup(req, name); err != nil && h.autoCreate {
		p.topic, err = h.create(req, h.writer(req, &p), name)
	}
	if err != nil {
		return p, err
	}
	if err := h.setRules(req, &p); err != nil {
		return p, err
	}
	partition, err := node.ReadPartition(h.node, req, &p.topic, func(last int64) (int64, error) {
		return req.Params.Integer("partition", 0, last, int64(bus.AnyPartition))
	})
	p.partition = int32(partition)
	return p, err
}

// acks reports whether the request is answered before its records are durable (async), and whether only after every
// node has them (everywhere).
func (h *produceHandler) acks(req *transport.Request) (async, everywhere bool, err error) {
	mode, err := req.Params.Choice("mode", "", "sealed", "rocket")
	if err != nil {
		return false, false, err
	}
	acks, err := req.Params.Choice("acks", "", "async", "majority", "all")
	if err != nil {
		return false, false, err
	}
	if mode == "" && acks == "" {
		return h.async, h.everywhere, nil
	}
	rocket := mode == "rocket" || acks == "async"
	if rocket && (mode == "sealed" || acks == "majority" || acks == "all") {
		return false, false, httperror.InvalidParameter("acks",
			`contradicts "mode": rocket means acks=async, and sealed means acks=majority or acks=all`)
	}
	return rocket, acks == "all" || acks == "" && !rocket && h.everywhere, nil
}

// idempotencyKey reads the key from the query parameter or the header. If both are given, they have to be equal.
func idempotencyKey(req *transport.Request) (string, error) {
	const name = "idempotency_key"
	key, given := req.Params.Get(name)
	if header := req.Header("Idempotency-Key"); header != nil {
		if given && key != string(header) {
			return "", httperror.InvalidParameter(name, "differs from the header Idempotency-Key")
		}
		key, given = string(header), true
	}
	if given && (key == "" || len(key) > maxIdempotencyKeyBytes) {
		return "", httperror.InvalidParameter(name, "has to have 1 to %d bytes", maxIdempotencyKeyBytes)
	}
	return key, nil
}

// writer returns the node for the writes of a request. Encoded records are forwarded, because a redirect would have
// them encoded again.
func (h *produceHandler) writer(req *transport.Request, p *produceOptions) node.Services {
	if p.forward || p.encodes() {
		return h.node.Forwarding
	}
	return h.node.Writer(req)
}

// encodes reports whether the request or its topic has a schema with which JSON is encoded.
func (p *produceOptions) encodes() bool {
	return p.common.Encoding != nil || p.common.Rules.Encoding() != nil
}

// create creates a topic on its first produce request.
func (h *produceHandler) create(req *transport.Request, writer node.Services, name string) (bus.Topic, error) {
	t, err := writer.CreateTopic(req.Deadline(), name, int32(h.limits.DefaultPartitions))
	if fault.KindOf(err) == fault.Conflict {
		return h.node.Lookup(req, name) // created concurrently with another number of partitions
	}
	return t, err
}

// append appends the block and answers.
func (h *produceHandler) append(req *transport.Request, p produceOptions, block *log.Block, batch bool) error {
	ctx := p.context(req)
	done, err := h.store(ctx, req, &p, block)
	done.batch = batch
	if !batch {
		done.places = nil
	}
	if err == nil {
		h.warnOfFormat(&p, block)
	}
	return h.answer(ctx, req, &p, &done, err)
}

// store appends a block that is not empty. Records with derived keys go to the partitions of these keys.
func (h *produceHandler) store(
	ctx context.Context, req *transport.Request, p *produceOptions, block *log.Block,
) (done produced, err error) {
	if p.common.DerivesKeys() && p.partition == bus.AnyPartition {
		return h.spread(ctx, req, p, block)
	}
	done = produced{count: block.Count, parsed: h.now()}
	if p.forward {
		done.Appended, err = h.appendPart(ctx, p, p.append(block))
	} else {
		done.Appended, err = h.writer(req, p).Append(ctx, p.append(block))
	}
	return done, err
}

// context returns the context of the append.
func (p *produceOptions) context(req *transport.Request) context.Context {
	if p.timeout > 0 {
		return req.Timeout(p.timeout)
	}
	return req.SharedDeadline()
}

func (p *produceOptions) append(block *log.Block) bus.Append {
	return bus.Append{
		Topic: p.topic.Name, Partition: p.partition, Key: p.common.Key, Block: *block, IdempotencyKey: p.idempotencyKey,
		Async: p.async, Everywhere: p.everywhere,
	}
}

// produced is the result of a produce request.
type produced struct {
	bus.Appended
	places []bus.Appended // of records that are spread: one element per partition
	batch  bool
	count  int       // of records that were sent
	parsed time.Time // when the append began
}

// answer answers a request whose append has ended with err.
func (h *produceHandler) answer(
	ctx context.Context, req *transport.Request, p *produceOptions, done *produced, err error,
) error {
	out := append(req.Out(), `{"ok":true`...)
	switch {
	case err == nil && p.async:
		out = appendUnsure(out, done.Partition, done, "rocket")
	case err == nil:
		out = appendDone(out, done, p.idempotencyKey != "" || p.anyBody)
	case p.timeout > 0 && errors.Is(ctx.Err(), context.DeadlineExceeded) && outcomeUnknown(err):
		return req.SendJSON(append(appendUnsure(out, p.partition, done, "sealed"), '}'))
	default:
		req.Discard(out)
		if p.encodes() {
			return explainConflict(err)
		}
		return err
	}
	total := h.now().Sub(req.Started)
	h.metrics.observe(&done.Appended, p.async, done.parsed.Sub(req.Started), total)
	if p.timing {
		out = appendTiming(out, &done.Appended, done.parsed.Sub(req.Started).Microseconds(), total.Microseconds())
	}
	if len(p.warnings) > 0 {
		list, _ := json.Marshal(p.warnings) // strings cannot fail
		out = append(append(out, `,"warnings":`...), list...)
	}
	return req.SendJSON(append(out, '}'))
}

// appendTiming appends the durations of a request. They come first under the names that Ayder uses, whose clients
// expect them next to the offset.
func appendTiming(out []byte, done *bus.Appended, parseUs, totalUs int64) []byte {
	out = appendField(out, "queue_us", done.QueueUs)
	out = appendField(out, "recv_parse_us", parseUs)
	out = appendField(out, "server_us", totalUs)
	out = appendField(out, "produce_us", max(0, totalUs-done.CommitUs))
	out = appendField(out, "sync_wait_us", done.CommitUs)
	out = append(out, `,"timing":{"queue_us":`...)
	out = strconv.AppendInt(out, done.QueueUs, 10)
	out = appendField(out, "parse_us", parseUs)
	out = appendField(out, "commit_us", done.CommitUs)
	return append(appendField(out, "total_us", totalUs), '}')
}

// appendDone appends the position of durable records.
func appendDone(out []byte, done *produced, keyed bool) []byte {
	known := done.Partition != bus.AnyPartition
	if done.batch {
		out = appendOrNull(out, "first_offset", int64(done.Base), known)
		out = appendField(out, "count", int64(done.Count))
	} else {
		out = appendField(out, "offset", int64(done.Base))
	}
	out = appendOrNull(out, "partition", int64(done.Partition), known)
	if done.places != nil {
		out = appendPlaces(out, done.places)
	}
	if done.Duplicate {
		return append(out, `,"sealed":true,"durable":true,"synced":null,"duplicate":true`...)
	}
	out = append(out, `,"batch_id":`...)
	out = strconv.AppendUint(out, done.BatchID, 10)
	out = append(out, `,"sealed":true,"durable":true,"mode":"sealed","synced":true`...)
	if keyed {
		out = append(out, `,"duplicate":false`...)
	}
	return out
}

// appendPlaces appends the partitions and offsets of the records of envelopes.
func appendPlaces(out []byte, places []bus.Appended) []byte {
	separator := `,"partitions":[{"partition":`
	for _, p := range places {
		out = strconv.AppendInt(append(out, separator...), int64(p.Partition), 10)
		out = appendField(out, "first_offset", int64(p.Base))
		out = append(appendField(out, "count", int64(p.Count)), '}')
		separator = `,{"partition":`
	}
	return append(out, ']')
}

// appendUnsure appends the response members for records that may not be durable: those that are only queued, in mode
// rocket, and those whose outcome was unknown when timeout_ms expired. Clients should retry the latter with an
// idempotency key.
func appendUnsure(out []byte, partition int32, done *produced, mode string) []byte {
	if done.batch {
		out = append(out, `,"first_offset":null`...)
		out = appendField(out, "count", int64(done.count))
	} else {
		out = append(out, `,"offset":null`...)
	}
	out = appendOrNull(out, "partition", int64(partition), partition != bus.AnyPartition)
	out = append(out, `,"batch_id":0,"sealed":false,"durable":false,"mode":"`...)
	return append(append(out, mode...), `","synced":false`...)
}

// appendOrNull is appendField, with null for a number that is not known.
func appendOrNull(out []byte, name string, n int64, known bool) []byte {
	if known {
		return appendField(out, name, n)
	}
	return append(append(append(out, `,"`...), name...), `":null`...)
}

// outcomeUnknown reports whether an append that failed when its timeout expired may have been committed, or may still
// be.
func outcomeUnknown(err error) bool {
	kind := fault.KindOf(err)
	return kind == fault.Timeout || kind == fault.Unavailable ||
		fault.As(err) == nil && errors.Is(err, context.DeadlineExceeded)
}
