package browse

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
	"leat/log/tiered"
	"leat/queries/spec"
)

// searchedAtOnce limits the records between two looks at Search.Enough; searchedBytes does so by their average size.
const (
	searchedAtOnce = 1000
	searchedBytes  = 4 << 20
)

// Search looks for records of a partition, backwards.
type Search struct {
	Topic     string
	Partition int32
	Before    log.Offset // only records below this offset; -1 = all
	Text      string     // in the key, the value or a header, in upper or lower case; "" = every record
	Filter    string     // an expression over the decoded record; "" = every record
	Limit     int        // at most MaxRecords
	SchemasOf []string   // see codecs.FormatSpec
	Enough    <-chan struct{}
}

// Found has the records that a search has found so far.
type Found struct {
	Records  []Record // the newest first
	Scanned  int
	Next     log.Offset // continue with this as Before; -1 if the whole partition has been searched
	Oldest   int64      // append time of the oldest record that was read, in epoch ms; 0 without one
	Warnings []string   // see Result
}

// Search finds up to Limit records. It also returns when Enough is closed, after at least one step. Errors are faults.
func (m *Browser) Search(ctx context.Context, r Search) (Found, error) {
	found := Found{Records: []Record{}, Next: -1}
	topic, ok := m.Topics.Topic(r.Topic)
	if !ok || topic.Internal {
		return found, fault.New(fault.NotFound, spec.CodeUnknownTopic, "There is no topic %q", r.Topic)
	}
	p, err := m.Topics.Partition(topic.Name, r.Partition)
	if err != nil {
		return found, fmt.Errorf("look at %s/%d: %w", topic.Name, r.Partition, err)
	}
	s, err := m.newScan(ctx, Request{Topic: r.Topic, Filter: r.Filter, Limit: MaxRecords, SchemasOf: r.SchemasOf})
	if err != nil {
		return found, err
	}
	s.text = bytes.ToLower([]byte(r.Text))
	end := p.Next
	if r.Before >= 0 {
		end = min(end, r.Before)
	}
	step := stepOf(p)
	size := 0
	for end > p.First {
		from := max(p.First, end-step)
		if end > p.Local { // the records on the disk do not depend on the object store
			from = max(from, p.Local)
		}
		s.found.Records, s.oldest = nil, 0
		err := s.read(ctx, m.Topics, r.Partition, from, end, int(end-from))
		if tiered.IsUnreadable(err) && found.Scanned > 0 {
			return found, nil // the search that continues at Next gets the error
		}
		if err != nil {
			return found, err
		}
		if ctx.Err() != nil {
			return found, context.Cause(ctx) // a part of the step is missing
		}
		found.Scanned, found.Next, found.Oldest, found.Warnings = s.found.Scanned, from, s.oldest, s.found.Warnings
		for _, record := range slices.Backward(s.found.Records) {
			if size += len(record.Value); len(found.Records) > 0 && size > maxBytes || len(found.Records) == r.Limit {
				found.Next = found.Records[len(found.Records)-1].Offset
				return found, nil
			}
			found.Records = append(found.Records, record)
		}
		end = from
		if tick.IsClosed(r.Enough) {
			return found.atEnd(p.First), nil
		}
	}
	return found.atEnd(p.First), nil
}

// atEnd replaces Next if no record is left below it.
func (f Found) atEnd(first log.Offset) Found {
	if f.Next <= first {
		f.Next = -1
	}
	return f
}

func stepOf(p bus.Partition) log.Offset {
	average := max(1, p.Bytes/max(1, int64(p.Next-tiered.FirstLocal(p))), p.TieredBytes/max(1, int64(p.Local-p.First)))
	return log.Offset(min(searchedAtOnce, max(1, searchedBytes/average)))
}

// candidates returns the records that may have the text. Only these are decoded.
func (s *scan) candidates(records []log.Record) []log.Record {
	if len(records) > 0 && s.oldest == 0 {
		s.oldest = records[0].TimeMs
	}
	if len(s.text) == 0 {
		return records
	}
	return slices.DeleteFunc(records, func(r log.Record) bool {
		// JSON may spell characters in another way, and other formats do so with all but texts.
		spelled := s.found.Format != codecs.FormatJSON || bytes.IndexByte(r.Value, '\\') >= 0
		return !spelled && !s.inRecord(r)
	})
}

// inRecord reports whether the stored bytes of a record have the text.
func (s *scan) inRecord(r log.Record) bool {
	if s.in(r.Value) || s.in(r.Key) {
		return true
	}
	for name, value := range r.Headers.All() {
		if s.in(name) || s.in(value) {
			return true
		}
	}
	return false
}

func (s *scan) in(text []byte) bool { return bytes.Contains(bytes.ToLower(text), s.text) }

// spelledOut returns JSON without escapes for characters that need none.
func spelledOut(value json.RawMessage) []byte {
	if bytes.IndexByte(value, '\\') < 0 {
		return value
	}
	decoder := json.NewDecoder(bytes.NewReader(value))
	decoder.UseNumber()
	var decoded any
	if decoder.Decode(&decoded) != nil {
		return value
	}
	text, err := codecs.MarshalJSON(decoded)
	if err != nil {
		return value
	}
	return text
}
