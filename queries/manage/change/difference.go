package change

import (
	"context"
	"fmt"

	"leat/internal/feature"
	"leat/queries/output"
	"leat/queries/results/difference"
	"leat/queries/results/sweep"
	"leat/queries/stored/catalogue"
)

// differenceBetween returns Handover.Difference for a version next that takes over from old.
func (c *compiler) differenceBetween(ctx context.Context, old, next *catalogue.Query) (*catalogue.Difference, error) {
	d := difference.Between(old, next)
	if d == nil {
		return nil, nil
	}
	if has, err := c.clusterHas(ctx, feature.Changes); !has {
		return nil, err
	}
	return d, nil
}

// omittedWithdrawals says that the sink of built, which takes over from q, keeps rows that the difference withdraws.
func omittedWithdrawals(q, built *catalogue.Query) sweep.LossList {
	old, to := q.SinkOf(output.Results), built.SinkOf(output.Results)
	if old == nil || to == nil || !old.Changes || old.String() != to.String() || to.OmitsWithdrawals ||
		!built.GetsDifference(to) || !built.OmitsWithdrawalsOfDifference(to) {
		return nil
	}
	return sweep.LossList{{Text: fmt.Sprintf("its sink (%s) cannot write withdrawals for the rows of the old spec, so "+
		"it keeps those that the new spec lacks", to)}}
}
