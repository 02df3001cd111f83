package records

import (
	"errors"
	"slices"

	"leat/codecs/cloudevents"
	"leat/internal/fault"
	"leat/log"
)

// Event is the record of a CloudEvent.
type Event struct {
	Identity string // see cloudevents.Event.Identity
	Block    log.Block
}

// Batch has the events of a message.
type Batch struct {
	Events []Event // one for each identity
	Count  int     // including repetitions
}

// CloudEvents returns the records of a message, with headers as in the Kafka binding of CloudEvents. admit reserves
// memory, as Encoding.Admit does.
func (c *Common) CloudEvents(m *cloudevents.Message, admit func(bytes int) error) (b Batch, _ error) {
	const admitBytes, eventBytes = 256 << 10, 320 // what a request keeps for an event besides its record
	seen, unadmitted := map[string]bool{}, 0
	for e, err := range m.Events() {
		b.Count++
		var record Event
		switch {
		case errors.Is(err, cloudevents.ErrFormat):
			return b, fault.New(fault.Unsupported, "unsupported_media_type", "The body cannot be read: %w", err)
		case err != nil:
			err = fault.New(fault.Invalid, "invalid_envelope", "Event %d is not a CloudEvent: %w", b.Count, err)
		default:
			record.Identity, err = e.Identity(), c.putEvent(&record.Block, b.Count, &e)
		}
		if f := fault.As(err); f != nil {
			err = f.With("event", b.Count)
		}
		if err != nil {
			return b, err
		}
		if seen[record.Identity] {
			continue
		}
		seen[record.Identity], b.Events = true, append(b.Events, record)
		if unadmitted += cap(record.Block.Bytes) + len(record.Identity) + eventBytes; unadmitted >= admitBytes {
			if err := admit(unadmitted); err != nil {
				return b, err
			}
			unadmitted = 0
		}
	}
	return b, nil
}

// putEvent adds the record of an event, whose number counts from 1.
func (c *Common) putEvent(block *log.Block, number int, e *cloudevents.Event) (err error) {
	headers, count := slices.Clip(c.Headers), 0
	for range headers.All() {
		count++
	}
	for _, a := range e.Attributes {
		name := "ce_" + a.Name
		count++
		if a.Name == cloudevents.ContentType {
			name = "content-type"
		}
		if headers, err = addHeader(headers, count, []byte(name), []byte(a.Value)); err != nil {
			return err
		}
	}
	value := e.Data
	if c.Encoding != nil && len(value) > 0 { // an empty value stays a tombstone
		if value, err = c.Encoding.encode(number, value); err != nil {
			return err
		}
	}
	return c.Put(block, number, headers, c.Key, value)
}
