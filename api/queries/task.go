package queries

import (
	"context"

	"leat/api/transport"
	"leat/queries/node/workload"
	"leat/queries/plan/sample"
)

// runTask runs the work of a request under the scheduler, which may call it more than once. Its context ends at the
// deadline of the request, or when the client closes the connection.
func runTask[T any](
	s *workload.Scheduler, req *transport.Request, work func(context.Context) (T, error),
) (result T, err error) {
	err = s.Do(req.WhileConnected(req.Deadline()), func(ctx context.Context) error {
		samples := workload.From(ctx).NewMeter(sample.Copies)
		defer samples.Release()
		found, err := work(sample.WithMeter(ctx, samples))
		if ctx.Err() != context.Canceled { // the rows of an abandoned attempt must not stay in memory
			result = found
		}
		return err
	})
	return result, err
}

// withSamples returns a context in which samples of records count as memory of the request. It is for work that cannot
// be a task, because it must not start over.
func withSamples(ctx context.Context, req *transport.Request) context.Context {
	return sample.WithMeter(ctx, req.Meter(ctx, sample.Copies))
}
