package snapshot

import (
	"cmp"
	"context"
	"slices"

	"leat/queries/sql/logical"
)

// rangeGrowth is how many times as many zones each of the LeadingRanges has as the one before it. So all of them
// together read at most a third as much as a scan of the table.
const rangeGrowth = 4

// LeadingRanges is for a run that needs the first rows of its only table in the order of the column of Table.Times. It
// returns ranges that have the first times in that order, each wider than the one before. If a run over one of them
// finds enough rows inside it, those are the first of the whole table. The result is empty if the ranges would save
// little.
//
// Filters, late records and compaction make it impossible to tell in advance which range has enough rows.
func (r *Reader) LeadingRanges(ctx context.Context, run Run, l *logical.Leading) ([]logical.TimeRange, error) {
	t, err := r.open(ctx, run, new(Notices))
	if err != nil {
		return nil, err
	}
	defer r.close(t)
	var zones []zone
	partitions := 0
	for name, s := range t.skippers {
		for p := range s.ends {
			if err := s.complete(int32(p), t.reader(name, int32(p))); err != nil {
				return nil, explainDeleted(err)
			}
			zones, partitions = s.zones.partitions[p].appendTo(zones), partitions+1
		}
	}
	table := run.Tables[0]
	isUnknown := func(z zone) bool { return z.times == logical.AllTimes() }
	if table.Changes && slices.ContainsFunc(zones, isUnknown) { // a skipped record might replace a row without a time
		return nil, nil
	}
	zones = slices.DeleteFunc(zones, func(z zone) bool { return isUnknown(z) || !z.times.Meets(table.Times.TimeRange) })
	return leadingRanges(zones, partitions, table.Times.TimeRange, l), nil
}

// leadingRanges returns the LeadingRanges within some times. zones are those of all partitions that have such times.
func leadingRanges(
	zones []zone, partitions int, within logical.TimeRange, l *logical.Leading,
) (list []logical.TimeRange) {
	slices.SortFunc(zones, func(a, b zone) int {
		if l.Descending {
			return cmp.Compare(b.times.High, a.times.High)
		}
		return cmp.Compare(a.times.Low, b.times.Low)
	})
	n := 0 // zones of the next range: enough for twice the rows, and then one more for each partition
	for rows := int64(0); n < len(zones) && rows/2-l.Offset < l.Limit; n++ {
		rows += int64(zones[n].rows)
	}
	for n += partitions - 1; n > 0 && n*rangeGrowth <= len(zones); n *= rangeGrowth {
		times := within
		if skipped := zones[n].times; l.Descending && skipped.High < within.High {
			times.Low = max(times.Low, skipped.High+1)
		} else if !l.Descending && skipped.Low > within.Low {
			times.High = min(times.High, skipped.Low-1)
		} else {
			continue
		}
		list = append(list, times)
	}
	return list
}
