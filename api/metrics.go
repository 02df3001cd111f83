package api

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/common/expfmt"

	"leat/api/access"
	"leat/api/node"
	"leat/api/queries"
	"leat/api/sources"
	"leat/api/transport"
	"leat/internal/memory"
	"leat/internal/promtext"
	"leat/log/bus"
)

// metric is one line of the table of metrics.
type metric struct {
	name   string
	kind   string
	labels []string
	help   string
}

// metricTable lists the metrics, sorted by name. Names and labels must not change; lines may be added.
func metricTable() []metric {
	shard, partition := []string{"shard"}, []string{"topic", "partition"}
	return slices.Concat(backupMetrics(), []metric{
		{certificateExpiry, "gauge", []string{"certificate"},
			"When a certificate of this node expires, since 1970: for clients, for nodes, or its authority."},
		{"leat_cluster_version", "gauge", []string{"active", "supported"},
			"Always 1. The labels are the version of the cluster, and the highest that this node supports."},
		{groupLag, "gauge", []string{"topic", "group"},
			"Records that the group has not finished. Reported only for the 1000 groups with the largest lag."},
		{hookRequests, "counter", []string{"topic", "outcome"},
			"Requests to the hook of a topic: stored, duplicate, handshake, or the code of the error."},
		{"leat_http_answer_bytes", "gauge", nil, "Memory of large answers that clients have not read yet."},
		{"leat_http_body_bytes", "gauge", nil, "Memory of large request bodies."},
		{"leat_http_requests_total", "counter", []string{"route", "status"}, "Requests answered."},
		{"leat_http_streams", "gauge", nil, "Open streams."},
	}, memoryMetrics(), []metric{
		{"leat_node_disk_free_bytes", "gauge", []string{"node"}, "Free space on the disk of a reachable node."},
		{"leat_node_disk_full", "gauge", []string{"node"}, "1 if writes are refused for lack of space on the node's disk."},
		{"leat_node_reachable", "gauge", []string{"node"}, "1 if the node answers this one."},
		{"leat_partition_bytes", "gauge", partition, "Size on disk."},
		{"leat_partition_first_offset", "gauge", partition, "Offset of the first record."},
		{"leat_partition_next_offset", "gauge", partition, "Offset of the next record."},
		{"leat_partition_tiered_bytes", "gauge", partition, "Size in the object store. Reported only if there is one."},
		{"leat_partition_withheld_records", "gauge", partition, "Records that readers cannot see until a transaction ends."},
		{"leat_partition_withheld_seconds", "gauge", partition, "Age of the transaction that withholds records, or 0."},
		{"leat_produce_commit_seconds", "histogram", nil, "From the raft proposal until records are durable."},
		{"leat_produce_parse_seconds", "histogram", nil, "Reading the request."},
		{"leat_produce_queue_seconds", "histogram", nil, "Waiting for a raft proposal."},
		{"leat_produce_total_seconds", "histogram", nil, "From request to answer."},
		{"leat_queries", "gauge", nil, "Number of queries."},
	}, queryMetrics(), []metric{
		{queueSkipped, "counter", []string{"topic", "group"},
			"Jobs of a work queue that were deleted unfinished. Reported only if there are any."},
		{"leat_raft_log_bytes", "gauge", nil, "Size of the raft log on disk, with the bytes that partitions share."},
		{"leat_ready", "gauge", nil, "1 if the node can serve."},
		{reloadRefused, "gauge", []string{"flag"},
			"1 if the node has refused the present files of this flag, and uses its old tokens or certificates."},
		{"leat_shard_applied_index", "gauge", shard, "Last raft index applied."},
		{"leat_shard_checkpointed_index", "gauge", shard, "Raft index up to which the state survives a power cut."},
		{"leat_shard_compared_index", "gauge", shard, "Raft index at which a majority last had the same state as this node."},
		{"leat_shard_damaged", "gauge", shard, "Damaged places in this node's files that could not be repaired yet."},
		{"leat_shard_diverged", "gauge", []string{"shard", "node"},
			"1 if the node's state differs from the majority's; it then stops for good."},
		{"leat_shard_document_bytes", "gauge", shard, "Memory of keys and values, with expired keys that are remembered."},
		{"leat_shard_lag_entries", "gauge", []string{"shard", "node"}, "Raft entries that a reachable node is behind."},
		{"leat_shard_leader", "gauge", shard, "1 if this node leads the shard."},
		{"leat_shard_log_time_offset_seconds", "gauge", shard,
			"How far log time is ahead of this node's clock; negative if it is behind."},
		{"leat_shard_log_time_seconds", "gauge", shard, "Time of the log, since 1970."},
		{"leat_shard_queued_bytes", "gauge", shard, "Writes not proposed yet; a crash loses those of mode=rocket."},
		{"leat_shard_repaired", "gauge", shard, "Damaged places in this node's files repaired since its start: check the disk."},
		{"leat_shard_term", "gauge", shard, "Raft term."},
		{"leat_shard_transaction_ranges", "gauge", []string{"shard", "topic"},
			"Ranges of aborted or uncommitted records; a shard keeps up to 16,777,216."},
		{"leat_shard_unserved", "gauge", []string{"shard", "reason"},
			"1 if this node cannot serve the shard: no_leader, cut_off, disk_hangs or catching_up."},
	}, sourceMetrics(), tierMetrics())
}

const (
	groupLag     = "leat_group_lag"
	queueSkipped = "leat_queue_skipped_total"
	// maxGroupLags is the number of groups in the metrics, those with the largest lag. There may be a million groups.
	maxGroupLags = 1000
)

// metricsHandler answers the request for metrics.
type metricsHandler struct {
	registry  *prometheus.Registry // has the metrics that are counted as things happen, and those of the runtime
	collector *collector
	open      bool // accept requests without a token
}

// produceMetrics are histograms of the durations of produce requests. They are safe for concurrent use.
type produceMetrics struct{ queue, parse, commit, total prometheus.Histogram }

// newMetrics creates and registers the request counter, the histograms of produce requests, and the standard metrics
// of the Go runtime and the process.
func newMetrics(all *prometheus.Registry) (requests *prometheus.CounterVec, produce *produceMetrics, err error) {
	help := make(map[string]string)
	for _, line := range metricTable() {
		help[line.name] = line.help
	}
	histogram := func(name string) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: name, Help: help[name], Buckets: prometheus.ExponentialBuckets(50e-6, 2, 18), // to 6.5 s
		})
	}
	produce = &produceMetrics{
		queue: histogram("leat_produce_queue_seconds"), parse: histogram("leat_produce_parse_seconds"),
		commit: histogram("leat_produce_commit_seconds"), total: histogram("leat_produce_total_seconds"),
	}
	const name = "leat_http_requests_total"
	requests = prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help[name]}, []string{"route", "status"})
	for _, c := range []prometheus.Collector{
		produce.queue, produce.parse, produce.commit, produce.total, requests,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	} {
		if err := all.Register(c); err != nil {
			return nil, nil, fmt.Errorf("register metrics: %w", err)
		}
	}
	return requests, produce, nil
}

// countRoute returns a function that counts the responses of a route by status.
func countRoute(requests *prometheus.CounterVec, route string) func(status int) {
	ok := requests.WithLabelValues(route, "200")
	return func(status int) {
		if status == http.StatusOK {
			ok.Inc()
		} else {
			requests.WithLabelValues(route, strconv.Itoa(status)).Inc()
		}
	}
}

// observe records one produce request that was answered with 200.
func (m *produceMetrics) observe(done *bus.Appended, async bool, parse, total time.Duration) {
	m.parse.Observe(parse.Seconds())
	m.total.Observe(total.Seconds())
	if !async {
		m.queue.Observe(float64(done.QueueUs) / 1e6)
		m.commit.Observe(float64(done.CommitUs) / 1e6)
	}
}

// samples has the gauges and counters of one request for metrics, by name.
type samples map[string]*promtext.Family

func newSamples() samples {
	all := make(samples)
	for _, m := range metricTable() {
		all[m.name] = promtext.NewFamily(m.name, m.kind, m.help, m.labels...)
	}
	return all
}

// add adds a sample of a metric in metricTable.
func (s samples) add(name string, value float64, labels ...string) { s[name].Add(value, labels...) }

// collector reads the state of the node when metrics are requested.
type collector struct {
	node      *node.Node
	queries   *queries.Service
	sources   sources.Service
	readiness Readiness
	backups   func() BackupStatus // nil if the node makes none on a schedule
	tier      func() TierStatus
	expiry    func() CertificateExpiry
	refusals  func() map[string]bool
	memory    *memory.Budget
	hooks     *hookCounts
	now       func() time.Time
}

func newCollector(n *node.Node, config *Config, counts *hookCounts) *collector {
	return &collector{
		node: n, queries: config.Queries, sources: config.Sources, readiness: config.Readiness, backups: config.Backups,
		tier: config.Tier, expiry: config.Certificates, refusals: config.RefusedReloads, memory: config.Memory,
		hooks: counts, now: config.Clock,
	}
}

// collect returns the metrics that describe the present state.
func (c *collector) collect() samples {
	out := newSamples()
	c.collectNode(out)
	collectCertificates(out, c.expiry())
	collectReloads(out, c.refusals())
	if c.node.Serving(bus.MetaShard).Reason == bus.DiskHangs { // the other metrics might wait for the disk
		return out
	}
	c.collectGroups(out)
	c.hooks.collect(out)
	tier := c.tier()
	collectTier(out, &tier)
	c.collectPartitions(out, tier.isRelevant())
	c.collectQueries(out)
	c.collectSources(out)
	collectMemory(out, c.memory)
	if c.backups != nil {
		collectBackups(out, c.backups())
	}
	return out
}

// collectNode collects the metrics of the node, its shards and the members of its cluster.
func (c *collector) collectNode(out samples) {
	gauge := func(name string, value int64, labels ...string) { out.add(name, float64(value), labels...) }
	n, usage := c.node, c.node.Server.Usage()
	gauge("leat_http_answer_bytes", usage.AnswerBytes)
	gauge("leat_http_body_bytes", usage.BodyBytes)
	gauge("leat_http_streams", usage.Streams)
	gauge("leat_raft_log_bytes", n.RaftLogBytes())
	gauge("leat_ready", oneIf(c.readiness.Ready() == nil && !n.Server.Stopping()))
	if v := clusterVersion(n.VersionStatus()); v != nil {
		gauge("leat_cluster_version", 1, v.Active, v.Supported)
	}
	for _, shard := range n.Shards() {
		id := strconv.FormatUint(shard.ID, 10)
		gauge("leat_shard_applied_index", int64(shard.Applied), id)
		gauge("leat_shard_checkpointed_index", int64(shard.Checkpointed), id)
		gauge("leat_shard_compared_index", int64(shard.Compared), id)
		gauge("leat_shard_damaged", int64(len(shard.Damaged)), id)
		gauge("leat_shard_document_bytes", shard.DocBytes, id)
		gauge("leat_shard_leader", oneIf(shard.LeaderID == n.ID()), id)
		gauge("leat_shard_queued_bytes", shard.QueuedBytes, id)
		gauge("leat_shard_repaired", int64(shard.Repaired), id)
		gauge("leat_shard_term", int64(shard.Term), id)
		for _, reason := range bus.Reasons() {
			gauge("leat_shard_unserved", oneIf(shard.Serving.Reason == reason), id, string(reason))
		}
		_, _, txnRanges := n.Records(shard.ID)
		for topic, ranges := range txnRanges {
			gauge("leat_shard_transaction_ranges", int64(ranges), id, topic)
		}
		out.add("leat_shard_log_time_offset_seconds", float64(shard.OffsetMs)/1000, id)
		out.add("leat_shard_log_time_seconds", float64(shard.LogTimeMs)/1000, id)
	}
	all := n.AllMembers()
	for i := range all {
		gauge("leat_node_reachable", oneIf(all[i].Reachable), all[i].ID)
		if all[i].Disk.Total > 0 {
			gauge("leat_node_disk_free_bytes", all[i].Disk.Free, all[i].ID)
			gauge("leat_node_disk_full", oneIf(all[i].Full), all[i].ID)
		}
		for _, shard := range n.Shards() {
			gauge("leat_shard_diverged", oneIf(slices.Contains(all[i].Diverged, shard.ID)), strconv.FormatUint(shard.ID, 10),
				all[i].ID)
			if lag := lagOf(&all[i], shard.ID); lag != nil {
				gauge("leat_shard_lag_entries", *lag, strconv.FormatUint(shard.ID, 10), all[i].ID)
			}
		}
	}
}

// collectGroups collects the metrics of the consumer groups.
func (c *collector) collectGroups(out samples) {
	lags, _ := c.node.GroupLags(maxGroupLags, nil) // a gap in the metric says that it cannot be read
	for _, g := range lags {
		out.add(groupLag, float64(g.Records), g.Topic, g.Group)
		if g.Skipped > 0 {
			out.add(queueSkipped, float64(g.Skipped), g.Topic, g.Group)
		}
	}
}

// collectPartitions collects the metrics of all partitions.
func (c *collector) collectPartitions(out samples, hasStore bool) {
	gauge := func(name string, value int64, labels ...string) { out.add(name, float64(value), labels...) }
	for _, t := range c.node.ListTopics() {
		for i := range t.Partitions {
			p, err := c.node.Partition(t.Name, i)
			if t.Internal || err != nil {
				continue // the topic is internal or was deleted meanwhile
			}
			number := strconv.Itoa(int(i))
			gauge("leat_partition_bytes", p.Bytes, t.Name, number)
			gauge("leat_partition_first_offset", int64(p.First), t.Name, number)
			gauge("leat_partition_next_offset", int64(p.End()), t.Name, number)
			if hasStore {
				gauge("leat_partition_tiered_bytes", p.TieredBytes, t.Name, number)
			}
			gauge("leat_partition_withheld_records", p.Withheld, t.Name, number)
			var heldMs int64
			if p.HeldBy != nil {
				heldMs = max(c.now().UnixMilli()-p.HeldBy.StartedMs, 0)
			}
			gauge("leat_partition_withheld_seconds", heldMs/1000, t.Name, number)
		}
	}
}

func oneIf(holds bool) int64 {
	if holds {
		return 1
	}
	return 0
}

// get answers GET /metrics in the Prometheus text format.
func (h *metricsHandler) get(req *transport.Request) error {
	if !h.open {
		const scopes = access.Admin | access.Metrics
		if req.Grants.Limited(scopes) {
			return access.Forbidden(scopes, "*")
		}
	}
	families, err := h.registry.Gather()
	if err != nil {
		return fmt.Errorf("gather metrics: %w", err)
	}
	counted := make(map[string][]byte)
	for _, f := range families {
		var text bytes.Buffer
		if _, err := expfmt.MetricFamilyToText(&text, f); err != nil {
			return fmt.Errorf("write metrics: %w", err)
		}
		counted[f.GetName()] = text.Bytes()
	}
	present := h.collector.collect()
	names := slices.AppendSeq(slices.Collect(maps.Keys(counted)), maps.Keys(present))
	slices.Sort(names)
	out := req.Out()
	for _, name := range slices.Compact(names) {
		if text, ok := counted[name]; ok {
			out = append(out, text...)
		} else {
			out = present[name].Append(out)
		}
	}
	return req.Send(http.StatusOK, string(expfmt.NewFormat(expfmt.TypeTextPlain)), out)
}
