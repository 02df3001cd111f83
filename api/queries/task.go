package queries

import (
	"context"

	"leat/api/transport"
	"leat/queries/workload"
)

// runTask runs the work of a request under the scheduler, which may call it more than once. Its context ends at the
// deadline of the request, or when the client closes the connection.
func runTask[T any](
	s *workload.Scheduler, req *transport.Request, work func(context.Context) (T, error),
) (result T, err error) {
	err = s.Do(req.WhileConnected(req.Deadline()), func(ctx context.Context) error {
		found, err := work(ctx)
		if ctx.Err() != context.Canceled { // the rows of an abandoned attempt must not stay in memory
			result = found
		}
		return err
	})
	return result, err
}
