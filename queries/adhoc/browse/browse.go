// Package browse returns records of a topic for display, decoded in the same way as for queries. If a record cannot be
// decoded, it returns the reason.
package browse

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/jsoncodec"
	"leat/codecs/recordkey"
	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/log/tiered"
	"leat/queries/expr"
	"leat/queries/node/workload"
	"leat/queries/output"
	"leat/queries/plan/sample"
	"leat/queries/spec"
)

// Limits of one request.
const (
	MaxRecords  = 1000    // maximum number of records in a result
	maxScanned  = 10_000  // records read, over all partitions
	maxBytes    = 4 << 20 // maximum size of the values in a result
	readAtATime = 1 << 20 // bytes of log
	maxText     = 4 << 10 // of a record that cannot be decoded
	recordBytes = 256     // assumed size of a record that has not been read, and of a Record without its value
)

// Formats finds the format of a topic's records. Errors are faults.
type Formats interface {
	Source(ctx context.Context, q codecs.FormatSpec) (codecs.Format, error)
}

// Browser reads records of topics for display. It is safe for concurrent use.
type Browser struct {
	Topics  bus.Topics
	Formats Formats // nil: all records are JSON
}

// Request selects the records of a topic to show.
type Request struct {
	Topic     string
	Partition int32      // -1 = all
	From      log.Offset // first offset in Partition; -1 = not given
	Since     int64      // lowest append time in epoch ms; math.MinInt64 = not given
	Filter    string     // an expression over the decoded record; "" = every record
	Limit     int        // at most MaxRecords
	// SchemasOf limits the schemas that may be used: see codecs.FormatSpec.
	SchemasOf []string
}

// newest reports whether the newest records are requested, and not those from an offset or a time on.
func (r *Request) newest() bool { return r.From < 0 && r.Since == math.MinInt64 }

// Record is a record with the value that a query over its topic gets.
type Record struct {
	Partition int32           `json:"partition"`
	Offset    log.Offset      `json:"offset"`
	TimeMs    int64           `json:"time_ms"`
	Key       *string         `json:"key"` // null where there is none
	Size      int             `json:"size"`
	Value     json.RawMessage `json:"value"`            // null where the record cannot be decoded
	Reason    string          `json:"reason,omitempty"` // why not
	Text      string          `json:"text,omitempty"`   // the beginning of a value that is text and cannot be decoded
	// Deleted marks a record with a key and without a value, which deletes its key from a table. It has no Reason.
	Deleted bool `json:"deleted,omitempty"`

	Headers map[string]string `json:"headers,omitempty"`

	// ValueBytes is a value that is not UTF-8 and cannot be decoded, unless it is longer than Text may be.
	ValueBytes []byte `json:"value_b64,omitempty"`
	// HeaderBytes has the name and the value of each header if one of them is not UTF-8.
	HeaderBytes [][][]byte `json:"headers_b64,omitempty"`

	KeyBytes   []byte          `json:"key_b64,omitempty"`     // of a key that is not UTF-8
	DecodedKey json.RawMessage `json:"decoded_key,omitempty"` // of a key that has a schema
}

func (r *Record) setHeaders(headers log.Headers) {
	var all [][][]byte
	isText := true
	for name, value := range headers.All() {
		if r.Headers == nil {
			r.Headers = make(map[string]string)
		}
		r.Headers[string(name)] = string(value)
		all = append(all, [][]byte{append([]byte{}, name...), append([]byte{}, value...)})
		isText = isText && utf8.Valid(name) && utf8.Valid(value)
	}
	if !isText {
		r.HeaderBytes = all
	}
}

// Result has the records in the order of append time.
type Result struct {
	Records []Record
	Format  string // format of records without a frame
	Scanned int    // number of records read, including those that the filter dropped
	// Warnings say why these may not be the records that were meant.
	Warnings []string
}

// Browse reads and decodes records of a topic: the newest, or those from an offset or a time on. It reads at most
// 10,000 records, and stops when ctx ends. Scanned is the number of records that it has read. Errors are faults.
func (m *Browser) Browse(ctx context.Context, b Request) (Result, error) {
	topic, ok := m.Topics.Topic(b.Topic)
	if !ok || topic.Internal {
		return Result{}, fault.New(fault.NotFound, spec.CodeUnknownTopic, "There is no topic %q", b.Topic)
	}
	s, err := m.newScan(ctx, b)
	if err != nil {
		return Result{}, err
	}
	first, last := b.Partition, b.Partition
	if b.Partition < 0 {
		first, last = 0, topic.Partitions-1
	}
	share := maxScanned / int(last-first+1)
	if s.filter == nil {
		share = min(share, b.Limit)
	}
	var unread error
	for p := first; p <= last; p++ {
		if err := m.browsePartition(ctx, s, p, share); tiered.IsUnreadable(err) {
			unread = err
		} else if err != nil {
			return Result{}, err
		}
		s.trim()
	}
	if unread != nil {
		if s.found.Scanned == 0 {
			return Result{}, unread
		}
		s.found.Warnings = append(s.found.Warnings, "some records are missing: "+unread.Error())
	}
	if ctx.Err() == nil {
		return s.found, nil
	}
	if s.found.Scanned == 0 { // it has waited all the time, and must not make the topic look empty
		return Result{}, fault.New(fault.Unavailable, "overloaded", "The node was too busy to read any records; try again")
	}
	s.found.Warnings = append(s.found.Warnings, "reading timed out, so some records may be missing")
	return s.found, nil
}

// browsePartition reads up to share records of a partition.
func (m *Browser) browsePartition(ctx context.Context, s *scan, p int32, share int) error {
	standing, err := m.Topics.Partition(s.request.Topic, p)
	if err != nil {
		return fmt.Errorf("look at %s/%d: %w", s.request.Topic, p, err)
	}
	from, err := m.browseFrom(s.request, standing, share)
	if err != nil {
		return err
	}
	return s.read(ctx, m.Topics, p, from, standing.Next, share)
}

// browseFrom returns the offset at which to start reading a partition.
func (m *Browser) browseFrom(b Request, p bus.Partition, share int) (log.Offset, error) {
	switch {
	case b.From >= 0:
		return max(b.From, p.First), nil
	case b.Since != math.MinInt64:
		from, err := m.Topics.OffsetAtTime(b.Topic, p.Partition, b.Since)
		if err != nil {
			return 0, fmt.Errorf("find the time in %s/%d: %w", b.Topic, p.Partition, err)
		}
		return from, nil
	}
	return output.StartOfLast(m.Topics, b.Topic, p, p.Next, int64(share))
}

// scan decodes records and keeps those that pass.
type scan struct {
	request Request
	decoder codecs.Decoder
	keys    *recordkey.Reader
	filter  dataflow.Expr
	failure error             // of the filter
	whole   int               // column of the whole record
	shorten *codecs.Shortener // of the whole record
	meta    []dataflow.MetaColumn
	batch   dataflow.Batch
	found   Result
	text    []byte // of a search, in lower case
	oldest  int64  // append time of the first record that a search has read
	task    *workload.Task
	account *workload.Account
}

// hints lets a filter name the fields of any Protobuf message that the newest records have.
func (m *Browser) hints(ctx context.Context, b Request) *codecs.MessageHints {
	return &codecs.MessageHints{
		Previous: func() string { return "" },
		Named: func() []codecs.Path {
			untyped := &expr.Fields{WithMeta: true}
			_, _ = expr.Parse(b.Filter, untyped) // newScan reports the error
			return untyped.Paths
		},
		Records: func() [][]byte {
			return sample.NewReader(ctx, m.Topics, m.Topics).Newest(b.Topic, sample.MaxRecords)
		},
	}
}

func (m *Browser) newScan(ctx context.Context, b Request) (*scan, error) {
	s := &scan{request: b, found: Result{Records: []Record{}, Format: codecs.FormatJSON}}
	s.batch.StopAt(ctx.Done())
	s.task, s.account = workload.From(ctx), workload.NewAccount(ctx)
	fields := &expr.Fields{WithMeta: true, DecodesKeys: true}
	if topic, _ := m.Topics.Topic(b.Topic); m.Formats != nil && !topic.Owned { // a source writes JSON
		wanted := codecs.FormatSpec{Topic: b.Topic, SchemasOf: b.SchemasOf, Hints: m.hints(ctx, b)}
		format, err := m.Formats.Source(ctx, wanted)
		sample.Release(ctx)
		if err != nil {
			return nil, fmt.Errorf("find the format of %s: %w", b.Topic, err)
		}
		fields.Format, s.found.Format = format, format.String()
		if row, err := format.TypeAt(codecs.Path{}); err == nil {
			s.shorten = codecs.NewShortener(row, format)
		}
	}
	var filter *expr.Expr
	if b.Filter != "" {
		e, err := expr.Parse(b.Filter, fields)
		if err == nil && e.Kinds().Excludes(expr.KindBool) {
			err = fmt.Errorf("a filter must be a condition, not %s", e.Kinds())
		}
		if err != nil {
			return nil, fault.New(fault.Invalid, "invalid_parameter", "Parameter \"filter\": %v", err).With("parameter",
				"filter")
		}
		fields.NoteNullTests(e)
		filter, s.found.Warnings = e, append(e.Mistakes(), e.Warnings()...)
	}
	var err error
	if s.whole, _, err = fields.Field(codecs.Path{}); err != nil {
		return nil, fault.New(fault.Invalid, "invalid_parameter", "Parameter \"filter\": %v", err).With("parameter", "filter")
	}
	s.meta = fields.Meta
	keyFormat, _ := fields.Format.(recordkey.Format)
	s.keys = recordkey.NewReader(keyFormat)
	if filter != nil {
		s.filter = filter.WithColumns(fields.Place).Filter()
	}
	if fields.Format != nil {
		s.decoder = fields.Format.Decoder(fields.Paths)
	} else {
		s.decoder = jsoncodec.New(fields.Paths)
	}
	return s, nil
}

// read decodes up to limit records of a partition. When the deadline of ctx passes, it keeps the records read so far.
func (s *scan) read(ctx context.Context, topics bus.Topics, p int32, from, end log.Offset, limit int) error {
	var buf []byte
	for from < end && limit > 0 && s.hold(max(len(buf), min(int(end-from)*recordBytes, readAtATime))) &&
		ctx.Err() == nil {
		frames, at, err := output.ReadRemaining(topics, topics, s.request.Topic, p, from, readAtATime, buf)
		if err != nil {
			return fmt.Errorf("read %s/%d: %w", s.request.Topic, p, err)
		}
		if frames.Empty() {
			return nil
		}
		from, buf = at, frames.Bytes()
		var records []log.Record
		cursor := frames.Records(from)
		for limit > 0 && from < end {
			record, ok := cursor.Next()
			if !ok || record.Offset >= end {
				break
			}
			records = append(records, record)
			from = record.Offset + 1
			limit--
		}
		if cursor.Err() != nil {
			return fmt.Errorf("read %s/%d: %w", s.request.Topic, p, cursor.Err())
		}
		if len(records) == 0 {
			return nil
		}
		if err := s.take(ctx, p, records); err != nil {
			return err
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return context.Cause(ctx)
	}
	return nil
}

// hold waits for the memory of the records found so far, and of a read buffer with its decoded copies. It returns false
// if the context of the request has ended.
func (s *scan) hold(bufferBytes int) bool {
	bytes := 3 * bufferBytes
	for i := range s.found.Records {
		bytes += recordBytes + len(s.found.Records[i].Value)
	}
	return s.account.Set(int64(bytes)) == nil
}

// take decodes records and keeps those that pass the filter.
func (s *scan) take(ctx context.Context, p int32, records []log.Record) error {
	s.found.Scanned += len(records)
	if records = s.candidates(records); len(records) == 0 {
		return nil
	}
	b := &s.batch
	b.Values, b.Offsets, b.Times, b.Rows = b.Values[:0], b.Offsets[:0], b.Times[:0], len(records)
	b.Headers, b.RecordKeys = b.Headers[:0], b.RecordKeys[:0]
	for _, r := range records {
		b.Values, b.Offsets, b.Times = append(b.Values, r.Value), append(b.Offsets, r.Offset),
			append(b.Times, dataflow.Time(r.TimeMs))
		b.Headers, b.RecordKeys = append(b.Headers, r.AllHeaders()), append(b.RecordKeys, r.Key)
	}
	if framed, ok := s.decoder.(codecs.FramedDecoder); ok {
		if err := framed.Prepare(ctx, b.Values); err != nil {
			return fmt.Errorf("find the schemas of %s: %w", s.request.Topic, err)
		}
	}
	if err := s.prepareKeys(ctx); err != nil {
		return fmt.Errorf("find the schemas of %s: %w", s.request.Topic, err)
	}
	reasons := make(map[int]string)
	for _, e := range s.decoder.Decode(b.Values, &b.Columns) {
		reasons[e.Row] = e.Reason
	}
	b.Partition = p
	b.AppendMeta(s.meta)
	for row, r := range records {
		reason, bad := reasons[row]
		if s.filter != nil && (bad || !s.holds(row)) {
			continue
		}
		found := Record{Partition: p, Offset: r.Offset, TimeMs: r.TimeMs, Size: len(r.Value), Reason: reason}
		if r.Key != nil {
			s.setKey(&found, r.Key)
			if found.Deleted = debezium.IsTombstone(r.Value); found.Deleted {
				found.Reason = ""
			}
		}
		found.setHeaders(r.Headers)
		if !bad {
			found.Value = codecs.AppendJSON(nil, s.shorten.Apply(b.Columns.Cols[s.whole].Value(row)))
		}
		if found.Reason != "" && utf8.Valid(r.Value) {
			found.Text = output.Truncate(string(r.Value[:min(len(r.Value), maxText+1)]), maxText)
		} else if found.Reason != "" && len(r.Value) <= maxText {
			found.ValueBytes = slices.Clone(r.Value)
		}
		if len(s.text) > 0 && !s.in(spelledOut(found.Value)) && !s.inRecord(r) {
			continue
		}
		s.found.Records = append(s.found.Records, found)
		if len(s.found.Records) >= 2*MaxRecords {
			s.trim()
		}
	}
	return s.failure
}

// holds reports whether the filter is true for a row. If the filter fails, it sets s.failure.
func (s *scan) holds(row int) bool {
	if s.task.Step() != nil {
		return false
	}
	s.batch.BeginRow()
	v, err := s.filter.Eval(&s.batch, row)
	if err != nil && s.failure == nil && !errors.Is(err, dataflow.ErrStopped) {
		err = fmt.Errorf("partition %d, offset %d: %w", s.batch.Partition, s.batch.Offsets[row], err)
		s.failure = output.FilterError(err)
	}
	return err == nil && v.Bool()
}

// trim sorts the records by append time, and keeps no more than requested and than fit in a result.
func (s *scan) trim() {
	all := s.found.Records
	slices.SortFunc(all, func(a, b Record) int {
		return cmp.Or(cmp.Compare(a.TimeMs, b.TimeMs), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	if s.request.newest() {
		slices.Reverse(all)
	}
	size, kept := 0, 0
	for kept < min(len(all), s.request.Limit) && (kept == 0 || size+len(all[kept].Value) <= maxBytes) {
		size += len(all[kept].Value)
		kept++
	}
	clear(all[kept:])
	all = all[:kept]
	if s.request.newest() {
		slices.Reverse(all)
	}
	s.found.Records = all
}
