package engine

import (
	"context"

	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/operators"
	"leat/queries/engine/internal/input"
	"leat/queries/output"
	"leat/queries/plan"
)

// maxProbes limits the number of event times that HighestBefore samples.
const maxProbes = 1000

// HighestBefore estimates the highest event time among the records with offsets < from, which may have been deleted.
// The plan must have one source. The result is MaxTime if no later record has an event time.
//
// A record that is not late is at most the watermark delay older than any earlier record. Since the first record may be
// late, the estimate samples a hundredth of the remaining records.
func HighestBefore(
	ctx context.Context, topics bus.Topics, values Values, p *plan.Plan, partition int32, from log.Offset,
) (dataflow.Time, error) {
	source := &p.Sources[0]
	bounds, err := topics.Partition(source.Topic, partition)
	if err != nil {
		return 0, err
	}
	built, err := p.Build([]plan.Partitions{{Count: int(partition) + 1, Began: int(partition) + 1}}, values, nil)
	if err != nil {
		return 0, err
	}
	r := input.NewReader(source, partition, from)
	r.Stop = bounds.Next
	highest := func() dataflow.Time { return built.Times[partition].Highest(int(partition)) }
	var b input.Batch
	for left := min(1+(bounds.Next-from)/100, maxProbes); left > 0 && !r.Finished(); r.Advance(&b) {
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
		if err := r.Read(&b, topics, output.ReadBytes, 1, output.ReadBytes); err != nil {
			return 0, err
		}
		if len(b.Values) == 0 {
			break
		}
		if d := built.Decoders[partition]; d != nil {
			if err := d.Prepare(ctx, b.Values); err != nil {
				return 0, err
			}
		}
		if err := built.Graph.Process(b.ForOperators(int(partition), operators.MaxElements), &plan.Discard{}); err != nil {
			return 0, err
		}
		if highest() != dataflow.MinTime {
			left--
		}
	}
	if highest() == dataflow.MinTime {
		return dataflow.MaxTime, nil
	}
	return highest().Plus(source.WatermarkDelay()), nil
}
