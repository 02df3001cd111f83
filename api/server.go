// Package api serves the HTTP API: it translates requests into calls of the node and the queries, and their results and
// faults into responses. The table in routes.go lists every route, each resource has a handler, and package transport
// implements HTTP itself.
package api

import (
	"cmp"
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"leat/api/access"
	"leat/api/groups"
	"leat/api/httperror"
	"leat/api/keys"
	"leat/api/node"
	"leat/api/queries"
	"leat/api/records"
	"leat/api/schemas"
	"leat/api/sources"
	"leat/api/transport"
	"leat/cluster/kv"
	"leat/codecs/formats"
	"leat/internal/fault"
	"leat/queries/node/workload"
)

// New returns the server of the API. It does not listen yet.
func New(c Config) (*transport.Server, error) {
	if c.Node == nil || c.Queries == nil || c.Sources == nil || c.Schemas == nil || c.Readiness == nil {
		return nil, errors.New("make the api: Node, Queries, Sources, Schemas and Readiness are required")
	}
	c = c.withDefaults()
	metrics := prometheus.NewRegistry()
	requests, produceMetrics, err := newMetrics(metrics)
	if err != nil {
		return nil, err
	}
	lags := groups.NewLags(c.Node)
	server := transport.New(transport.Config{
		Beside: lags.Run,
		Limits: c.Limits.Limits, Tokens: c.Tokens, Dev: c.Dev, URL: c.URL, TLS: c.TLS, Clock: c.Clock, Logger: c.Logger,
		Origins: c.Origins, Freezes: c.Freezes, Health: c.Node, Memory: c.Memory,
		Redirects: func() bool { return len(c.Node.Members()) > 1 },
		ErrorBody: errorBody,
		Count:     func(route string) func(int) { return countRoute(requests, route) },
	})
	n := &node.Node{Services: c.Node, Forwarding: c.Forwarding, Name: c.NodeID, Server: server}
	library := cmp.Or(c.SchemaCache, new(formats.Cache)).Library(c.Schemas)
	tasks := cmp.Or(c.Scheduler, workload.New(workload.Config{}))
	consume := &consumeHandler{node: n, limits: c.Limits, formats: library, schemas: c.Schemas}
	spaces := kv.New(c.Node, c.Node, c.Limits.KV())
	shared := groups.New(c.Forwarding, spaces.Room)
	dead := groups.NewDeadLetters(c.Forwarding)
	produce := &produceHandler{
		node: n, limits: c.Limits, metrics: produceMetrics, now: c.Clock, files: records.NewTurns(),
		tables:     c.Queries.Tables,
		autoCreate: c.AutoCreate, async: c.Rocket, everywhere: c.Everywhere, createTemp: c.CreateTemp,
		formats: library, binary: &schemas.BinaryTopics{Registry: c.Schemas, IsLocal: n.HasMetadata},
	}
	counts := &hookCounts{topics: n}
	topics := &topicHandler{
		node: n, queries: c.Queries, schemas: c.Schemas, limits: c.Limits, formats: library, intake: c.Intake,
	}
	table := routeTable(handlers{
		pages:       newPageHandler(c.Queries.SinkKinds),
		health:      &healthHandler{readiness: c.Readiness, server: server},
		metrics:     &metricsHandler{registry: metrics, collector: newCollector(n, &c, counts), open: c.OpenMetrics},
		profiles:    &profileHandler{on: c.Pprof},
		cluster:     newClusterHandler(n, &c),
		members:     &memberHandler{node: n},
		topics:      topics,
		groups:      &groupHandler{node: n, shared: shared, dead: dead, lags: lags},
		retention:   &retentionHandler{node: n, tier: c.Tier},
		produce:     produce,
		hooks:       &hookHandler{produceHandler: produce, secrets: c.Intake.Secrets, counts: counts},
		consume:     consume,
		queue:       &queueHandler{consumeHandler: consume, workers: groups.NewWorkers(n), dead: dead},
		share:       &shareHandler{consumeHandler: consume, groups: shared},
		once:        queries.NewOnce(n, c.Formats, c.Limits.ResponseBytes, tasks),
		browse:      queries.NewBrowse(n, c.Browser, tasks),
		sql:         queries.NewSQL(c.Statements, c.Limits),
		definitions: queries.NewDefinitions(c.Definitions, c.Limits),
		keys:        keys.New(n, spaces, c.Limits),
		queries:     queries.New(n, c.Queries, tasks),
		sources:     sources.New(n, c.Sources, queries.ReaderFilter(c.Queries), queries.WithGrants),
		schemas:     schemas.New(c.Schemas, c.Queries.CheckSchemaDeletion),

		transactions: &transactionHandler{node: n, transactions: c.Transactions, now: c.Clock},
	})
	server.Handle(servedRoutes(table, &c, n))
	return server, nil
}

// servedRoutes returns the routes of the table and those of the console.
func servedRoutes(table []route, c *Config, n *node.Node) []transport.Route {
	web := newConsoleHandler(c.Queries.SinkKinds)
	routes := make([]transport.Route, len(table))
	for i, r := range table {
		if r.path == "/metrics" && c.OpenMetrics {
			r.scope = access.Public
		}
		if r.isOverview() {
			r.call.handle = markingStale(n, r.call.handle)
		}
		routes[i] = transport.Route{Method: r.method, Path: r.path, Scope: r.scope, Params: r.params, Handle: r.handler()}
		routes[i].Diskless, routes[i].HasEffects, routes[i].Refuse = isDiskless(r.path), r.hasEffects(), r.call.refuse
		if r.path == "/" {
			routes[i].Browser = web.page
		}
	}
	return append(routes, transport.Route{
		Method: "GET", Path: "/console/:file", Scope: access.Public, Handle: web.file, Diskless: true,
	})
}

// isDiskless reports whether a route is answered while the disk hangs. These are the ones needed to diagnose that.
func isDiskless(path string) bool {
	switch path {
	case "/", "/health", "/ready", "/metrics", "/metrics_ha", "/cluster", "/token", "/debug/pprof/:profile",
		"/docs", "/docs/errors", "/docs/errors/:code", "/openapi.json":
		return true
	}
	return false
}

// errorBody appends the body of an error response. Its form depends on the resource that the path belongs to.
func errorBody(dst []byte, path string, f *fault.Error) (body []byte, contentType string) {
	if schemas.Owns(path) {
		return schemas.AppendError(dst, f), schemas.ContentType
	}
	return httperror.Append(dst, f), transport.TypeJSON
}
