package sink

import (
	"context"

	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
)

// The tests of package sink_test run queries, whose packages import this one.

// ReceiversOf returns the receivers of a list.
var ReceiversOf = receivers

// Open loads the progress, as Run does first.
func (p *Pump) Open(ctx context.Context) error { return p.writer.open(ctx) }

// Write writes rows before an offset.
func (p *Pump) Write(ctx context.Context, to log.Offset) error { return p.writer.write(ctx, to) }

// WriteRound writes all rows before an offset in one transaction.
func (p *Pump) WriteRound(ctx context.Context, to log.Offset) error {
	_, err := p.writer.(roundWriter).writeRound(ctx, to, nil)
	return err
}

// Verify does what an idle pump does from time to time.
func (p *Pump) Verify(ctx context.Context) error { return p.writer.(verifier).verify(ctx) }

// Next returns the offset of the next row to write.
func (p *Pump) Next() log.Offset { return p.writer.next() }

// Accept records that the webhook has accepted the last batch.
func (p *Pump) Accept(ctx context.Context) (err error) {
	w := p.writer.(*webhookWriter)
	doc, _ := w.Docs.Doc(w.Shard, key(w.ID, output.Results))
	if w.saved, err = bus.DecodeDoc[outsideProgress](doc); err != nil {
		return err
	}
	w.version = doc.Version
	return w.rest(ctx)
}

// Close closes all connections.
func (d *Databases) Close() {
	for _, pool := range d.pools {
		pool.Close()
	}
}
