package webhook

import (
	"context"

	"leat/queries/sink"
)

// The tests of package webhook_test run queries, whose packages import this one.

// ReceiversOf returns the receivers of a list.
var ReceiversOf = receivers

// Accept records that the webhook has accepted the last batch.
func Accept(ctx context.Context, w sink.Writer) error {
	if _, err := w.(*writer).Load(); err != nil {
		return err
	}
	return w.Rest(ctx)
}
