package api

import (
	"context"
	"slices"
	"strconv"

	"leat/queries/engine/monitor"
	"leat/queries/manage/status"
)

const queryRows = "leat_query_rows_total"

// queryMetrics are the lines of metricTable about queries.
func queryMetrics() []metric {
	query, partition := []string{"query"}, []string{"query", "topic", "partition"}
	sink := []string{"query", "log"}
	return []metric{
		{"leat_query_failed", "gauge", query, "1 if the query has failed, or was paused after crashes."},
		{"leat_query_holds", "gauge", partition, "1 if the partition keeps windows open."},
		{"leat_query_lag_records", "gauge", partition, "Records still to read."},
		{"leat_query_lag_seconds", "gauge", partition, "Age of the first record still to read."},
		{"leat_query_log_bytes", "gauge", []string{"query", "log"}, "Results, late rows and dead letters on disk."},
		{"leat_query_now_due_seconds", "gauge", query,
			"Unix time at which the next row enters or leaves a filter with now()."},
		{queryRows, "counter", []string{"query", "rows"},
			"Rows read: in = used + filtered + late + dead_lettered; failed_panes: rows of groups or joins that failed."},
		{"leat_query_running", "gauge", query, "1 if the query is running."},
		{"leat_query_sink_lag_rows", "gauge", sink, "Rows that the sink has yet to write."},
		{"leat_query_sink_skipped_total", "counter", sink, "Rows that the sink could not write, and has passed over."},
		{"leat_query_sink_written_total", "counter", sink, "Rows that the sink has written."},
		{"leat_query_stale_seconds", "gauge", []string{"query", "reason"},
			"Age of a stale result; absent while the result is fresh."},
		{"leat_query_state_bytes", "gauge", query,
			"Memory that the query's state would take if none of it were on disk."},
		{"leat_query_state_copy_bytes", "gauge", query, "Files of this node's local copy of the state."},
		{"leat_query_state_copy_lag_records", "gauge", query,
			"Records by which the local copy is behind the state's log."},
		{"leat_query_state_copy_rebuilds_total", "counter", query,
			"Rebuilds of the local copy because it was damaged or too old."},
		{"leat_query_state_disk_bytes", "gauge", query, "Keys and values of the state, which max_disk_bytes limits."},
		{"leat_query_state_memory_bytes", "gauge", query, "Memory that the state takes now."},
		{"leat_query_state_misses_total", "counter", query, "Reads of the state from disk."},
		{"leat_query_state_near_limit", "gauge", query, "1 if the state has 80 % of a limit at which the query fails."},
		{"leat_query_state_spilled", "gauge", query, "1 if a part of the state is only on disk."},
		{"leat_query_waiting", "gauge", []string{"query", "reason"},
			"1 if the query or its sink waits: partition, transaction, source, sink, error, leader, start or stalled."},
		{"leat_query_watermark_seconds", "gauge", partition, "Watermark in event time, since 1970."},
	}
}

// collectQueries collects the metrics of all queries.
func (c *collector) collectQueries(out samples) {
	list := c.queries.Status.List(context.Background())
	out.add("leat_queries", float64(len(list)))
	for i := range list {
		q := &list[i]
		out.add("leat_query_failed", float64(oneIf(q.State == "failed" || q.State == "paused" && q.Error != "")), q.Name)
		out.add("leat_query_running", float64(oneIf(q.State == "running")), q.Name)
		out.add("leat_query_state_bytes", float64(q.StateBytes), q.Name)
		out.add("leat_query_state_copy_bytes", float64(q.StateCopy.DiskBytes), q.Name)
		out.add("leat_query_state_copy_lag_records", float64(q.StateCopy.Lag), q.Name)
		out.add("leat_query_state_copy_rebuilds_total", float64(q.StateCopy.Rebuilds), q.Name)
		out.add("leat_query_state_disk_bytes", float64(q.StateDiskBytes), q.Name)
		out.add("leat_query_state_memory_bytes", float64(q.StateMemoryBytes), q.Name)
		out.add("leat_query_state_misses_total", float64(q.StateMisses), q.Name)
		out.add("leat_query_state_near_limit", float64(oneIf(q.StateWarning != "")), q.Name)
		out.add("leat_query_state_spilled", float64(oneIf(q.StateSpilled)), q.Name)
		out.add("leat_query_log_bytes", float64(q.ResultsBytes), q.Name, "results")
		out.add("leat_query_log_bytes", float64(q.LateBytes), q.Name, "late")
		out.add("leat_query_log_bytes", float64(q.DeadBytes), q.Name, "dead")
		if q.Now != nil && q.Now.DueMs != nil {
			out.add("leat_query_now_due_seconds", float64(*q.Now.DueMs)/1000, q.Name)
		}
		if q.Stale != nil {
			out.add("leat_query_stale_seconds", float64(q.Stale.AgeMs)/1000, q.Name, q.Stale.Reason)
		}
		waiting := q.Rows.Waiting // these rows may still be filtered out, and a counter must never decrease
		for what, n := range map[string]int64{
			"in": q.Rows.In - waiting, "used": q.Rows.Used - waiting, "filtered": q.Rows.Filtered, "late": q.Rows.Late,
			"dead_lettered": q.Rows.DeadLettered, "failed_panes": q.Rows.FailedPanes, "late_windows": q.Rows.LateWindows,
			"out": q.Rows.Out,
		} {
			out.add(queryRows, float64(n), q.Name, what)
		}
		for _, reason := range monitor.WaitReasons() {
			waits := slices.ContainsFunc(q.Waiting, func(w monitor.Wait) bool { return w.Reason == reason })
			out.add("leat_query_waiting", float64(oneIf(waits)), q.Name, reason)
		}
		for _, s := range q.Sinks {
			out.add("leat_query_sink_lag_rows", float64(s.Lag), q.Name, string(s.Log))
			out.add("leat_query_sink_skipped_total", float64(s.Skipped), q.Name, string(s.Log))
			out.add("leat_query_sink_written_total", float64(s.Written), q.Name, string(s.Log))
		}
		for _, p := range onePerPartition(q.Partitions) {
			labels := []string{q.Name, p.Topic, strconv.Itoa(int(p.Partition))}
			if p.Query != "" { // the topic of its results changes with each rebuild
				labels[1] = "query:" + p.Query
			}
			out.add("leat_query_holds", float64(oneIf(p.Holds)), labels...)
			out.add("leat_query_lag_records", float64(p.Lag), labels...)
			out.add("leat_query_lag_seconds", float64(p.LagMs)/1000, labels...)
			if p.Watermark != nil {
				out.add("leat_query_watermark_seconds", float64(*p.Watermark)/1000, labels...)
			}
		}
	}
}

// onePerPartition merges the statuses of the same partition, which a join of a topic with itself reads twice. The
// result has the larger lag and the earlier watermark.
func onePerPartition(list []status.PartitionStatus) []status.PartitionStatus {
	type place struct {
		topic     string
		partition int32
	}
	at := make(map[place]int, len(list))
	var once []status.PartitionStatus
	for _, p := range list {
		i, twice := at[place{p.Topic, p.Partition}]
		if !twice {
			at[place{p.Topic, p.Partition}] = len(once)
			once = append(once, p)
			continue
		}
		o := &once[i]
		o.Lag, o.LagMs, o.Holds = max(o.Lag, p.Lag), max(o.LagMs, p.LagMs), o.Holds || p.Holds
		if o.Watermark == nil || p.Watermark == nil {
			o.Watermark = nil
		} else {
			o.Watermark = new(min(*o.Watermark, *p.Watermark))
		}
	}
	return once
}
