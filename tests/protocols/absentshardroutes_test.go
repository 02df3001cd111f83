package protocols

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// routeTrial is a request of TestNodeWithoutTheShard.
type routeTrial struct {
	request string // a route as the OpenAPI document names it, perhaps with query parameters; see pathValues
	body    string
	status  int    // 0 = any status of success
	has     string // a part of the answer
	await   bool   // the request is repeated until the answer has that part
	lines   int    // of a stream that are read
	// own says that the answer is about the called node or the moment, so only status and has are checked.
	own bool
}

// pathValues replaces the parameters in paths.
func pathValues(schemaID string) *strings.Replacer {
	return strings.NewReplacer("{topic}", "flights", "{group}", "billing", "{partition}", "0", "{namespace}", "app",
		"{key}", "UA", "{query}", "delays", "{subject}", "crews-value", "{version}", "latest", "{id}", schemaID,
		"{code}", "unknown_topic", "{node}", "nobody", "{source}", "shop", "{connection}", "shop",
		"{profile}", "heap", "{prefix}", "shop")
}

func routeTrials() []routeTrial {
	return slices.Concat(nodeTrials(), recordTrials(), groupTrials(), keyTrials(), queryTrials(), schemaTrials(),
		sourceTrials(), []routeTrial{
			{request: "GET /transactions", has: `"truncated":false}`},
			{request: "POST /transactions/abort", body: `{"transactional_id":"nobody"}`, status: http.StatusNotFound},
			{request: "GET /metrics", own: true, has: `topic="flights"`},
			{request: "GET /cluster", own: true, has: `"partitions":`},
			{request: "GET /cluster/backup", own: true, has: "UA1545"},
		}, deletionTrials())
}

func nodeTrials() []routeTrial {
	return []routeTrial{
		{request: "GET /", own: true},
		{request: "GET /health"},
		{request: "GET /ready"},
		{request: "GET /docs", own: true},
		{request: "GET /token"},
		{request: "GET /openapi.json", own: true},
		{request: "GET /docs/errors"},
		{request: "GET /docs/errors/{code}"},
		{request: "GET /metrics_ha", own: true, has: `"leader_id":"c"`},
		{request: "GET /debug/pprof/{profile}", own: true, status: http.StatusNotFound, has: "--pprof"},
		{request: "GET /cluster/members", own: true, has: `"id":"d"`},
		{request: "POST /cluster/members", body: `{"id":"a","raft_address":"127.0.0.1:1"}`, status: http.StatusConflict},
		{request: "DELETE /cluster/members/{node}", status: http.StatusNotFound},
		{request: "POST /cluster/balance"},
		{request: "POST /cluster/transfer", body: `{"shard":2,"to":"a"}`},
	}
}

func recordTrials() []routeTrial {
	const side = `{"topic":"flights","partition":0,"offset":0}`
	return []routeTrial{
		{request: "POST /broker/topics", body: `{"name":"flights","partitions":1}`},
		{request: "POST /broker/topics/{topic}/produce?key=UA&idempotency_key=a", body: `{"t":1000,"flight":"UA1545","carrier":"UA"}`},
		{request: "POST /broker/topics/{topic}/produce?key=UA&idempotency_key=a", body: `{"t":1000,"flight":"UA1545","carrier":"UA"}`,
			has: `"duplicate":true`},
		{request: "POST /broker/topics/{topic}/produce-ndjson?key=UA", has: `"count":5`, body: `{"t":2000,"flight":"UA1714","carrier":"UA"}
{"t":61000,"flight":"UA1696","carrier":"UA"}
{"t":3000,"flight":"late","carrier":"UA"}
no JSON
{"t":62000,"flight":"UA194","carrier":"UA"}`},
		{request: "POST /broker/topics", body: `{"name":"spread","partitions":2}`},
		{request: "POST /broker/topics/spread/produce", body: "in turn", has: `"partition":1`},
		{request: "POST /broker/topics/spread/produce", body: "in turn", has: `"partition":0`},
		{request: "DELETE /broker/topics/spread"},
		{request: "POST /v1/logs", body: "{}", status: http.StatusUnsupportedMediaType},
		{request: "POST /v1/traces", body: "{}", status: http.StatusUnsupportedMediaType},
		{request: "POST /v1/metrics", body: "{}", status: http.StatusUnsupportedMediaType},
		{request: "POST /otlp/{prefix}/v1/logs", body: "{}", status: http.StatusUnsupportedMediaType},
		{request: "POST /otlp/{prefix}/v1/traces", body: "{}", status: http.StatusUnsupportedMediaType},
		{request: "POST /otlp/{prefix}/v1/metrics", body: "{}", status: http.StatusUnsupportedMediaType},
		{request: "POST /hooks/{topic}", body: "{}", status: http.StatusNotFound},
		{request: "OPTIONS /hooks/{topic}", status: http.StatusNotFound},
		{request: "GET /broker/topics", has: "flights"},
		{request: "GET /broker/topics/{topic}", has: `"next_offset":6`},
		{request: "GET /broker/topics/{topic}/columns", has: `"columns":[]`},
		{request: "GET /broker/topics/{topic}/records?limit=2", has: "UA194"},
		{request: "GET /broker/topics/{topic}/search?text=ua1714", has: "UA1714"},
		{request: "GET /broker/consume/{topic}/{group}/{partition}?offset=1&limit=2", has: "UA1696"},
		{request: "GET /broker/consume/{topic}/{group}/{partition}?from=2020-01-01T00:00:00Z&limit=1", has: "UA1545"},
		{request: "GET /broker/consume/{topic}/{group}/{partition}?offset=6&wait_ms=20"},
		{request: "GET /broker/stream/{topic}/{partition}?offset=4", lines: 3, has: "UA194"},
		{request: "GET /broker/stream/{topic}?offsets=4&decode=1", lines: 3, has: `"flight":"UA194"`},
		{request: "POST /broker/query", body: `{"source":` + side + `,"transform":{"left_fields":["flight"],"emit_rows":2}}`, has: "UA1714"},
		{request: "POST /broker/join", has: "UA1545", body: `{"left":` + side + `,"right":` + side +
			`,"on":{"left_key":"flight","right_key":"flight"},"window":{"size_ms":60000},"emit":{"left_fields":["flight"]}}`},
	}
}

func groupTrials() []routeTrial {
	leased := func(offset int, more string) string {
		return fmt.Sprintf(`{"topic":"flights","group":"billing","records":[{"partition":0,"offset":%d,"attempt":1}]%s}`, offset, more)
	}
	return []routeTrial{
		{request: "POST /broker/commit", body: `{"topic":"flights","group":"billing","partition":0,"offset":1}`},
		{request: "GET /broker/consume/{topic}/{group}/{partition}?limit=1", has: "UA1696"},
		{request: "GET /broker/consume/{topic}/{group}?member=m&limit=1", has: "UA1696"},
		{request: "GET /broker/topics/{topic}/groups", has: "billing"},
		{request: "GET /broker/groups", has: "billing"},
		{request: "DELETE /broker/consume/{topic}/{group}?member=m"},
		{request: "DELETE /broker/topics/{topic}/groups/{group}"},
		{request: "GET /broker/queue/{topic}/{group}?limit=3", has: "UA1696"},
		{request: "POST /broker/ack", body: leased(0, "")},
		{request: "POST /broker/extend", body: leased(1, `,"lease_ms":60000`)},
		{request: "POST /broker/nack", body: leased(2, `,"delay_ms":60000`)},
		{request: "GET /broker/topics/{topic}/groups", has: "billing"},
		{request: "POST /broker/retry", body: `{"topic":"flights","group":"billing"}`},
		{request: "POST /broker/queue/{topic}/{group}?limit=1", body: `{"ack":[]}`, has: `"count":1`},
		{request: "PUT /broker/queue/{topic}/{group}", body: `{"max_attempts":8}`, has: `"max_attempts":8`},
	}
}

func keyTrials() []routeTrial {
	return []routeTrial{
		{request: "POST /kv/{namespace}/{key}?cas=0", body: `{"name":"United"}`},
		{request: "POST /kv/{namespace}/{key}?cas=0", body: "{}", status: http.StatusConflict, own: true},
		{request: "GET /kv/{namespace}/{key}"},
		{request: "GET /kv/{namespace}/{key}?stale=1"},
		{request: "GET /kv/{namespace}/{key}/meta"},
		{request: "GET /kv/{namespace}", has: `"UA"`},
		{request: "GET /kv/{namespace}?watch=1", lines: 1, has: `"app"`, own: true},
		{request: "GET /kv", has: `"app"`},
	}
}

func queryTrials() []routeTrial {
	const spec = `{"name":"delays","source":{"topic":"flights","event_time":"t","max_out_of_orderness":"0s"},
		"lookup":{"kv":"app","key":"carrier","as":"airline"},"group_by":["carrier"],"window":{"tumbling":"1m"},
		"aggregate":{"flights":"count()","name":"max(airline.name)"},"sink":{"topic":"counts"}}`
	return []routeTrial{
		{request: "POST /broker/topics", body: `{"name":"counts","partitions":1}`},
		{request: "POST /queries/validate", body: spec},
		{request: "POST /queries/run", body: spec, has: "United"},
		{request: "POST /queries/preview", body: spec, has: "United"},
		{request: "POST /queries", body: spec, own: true},
		{request: "PUT /queries/{query}", body: spec, own: true},
		{request: "POST /queries/{query}/restart?allow_loss=1", own: true},
		{request: "GET /queries/{query}", await: true, has: `"written":1`, own: true},
		{request: "POST /queries/{query}/pause", own: true},
		{request: "GET /queries/{query}", has: `"in":6`},
		{request: "GET /queries", has: `"in":6`},
		{request: "GET /queries/{query}/plan"},
		{request: "GET /queries/{query}/history", own: true, has: `"in":6`},
		{request: "GET /queries/{query}/results", has: "United"},
		{request: "GET /queries/{query}/results?follow=1", lines: 2, has: "United"},
		{request: "GET /queries/{query}/view?key=UA", has: "United"},
		{request: "GET /queries/{query}/view", has: "United"},
		{request: "GET /queries/{query}/view?order=-flights", has: "United"},
		{request: "POST /sql", body: `SELECT * FROM delays`, has: "United"},
		{request: "POST /sql", has: `[{"n":2}]`, body: `DROP TABLE IF EXISTS gates CASCADE;
			CREATE TABLE gates (id int PRIMARY KEY) WITH (partitions = 4);
			CREATE MATERIALIZED VIEW open_gates AS SELECT count(*) AS n FROM gates; INSERT INTO gates VALUES (1), (2), (3);
			DELETE FROM gates WHERE id = 2; TABLE open_gates; DROP TABLE gates CASCADE`, own: true},
		{request: "GET /definitions?prefix=delays", has: "queries/delays.json"},
		{request: "POST /definitions?dry_run=1", has: `"action":"create"`,
			body: `{"files":[{"path":"a.sql","text":"CREATE MATERIALIZED VIEW copied AS TABLE delays"}]}`},
		{request: "GET /queries/{query}/open", has: "United"},
		{request: "GET /queries/{query}/late", has: `"offset":3`},
		{request: "GET /queries/{query}/dead-letters", has: `"offset":4`},
		{request: "POST /queries/{query}/retry", has: `"retried":0,"unprocessed":1`},
		{request: "POST /queries/{query}/resume", own: true},
	}
}

func schemaTrials() []routeTrial {
	const schema = `{"schema":"{\"type\":\"record\",\"name\":\"crew\",\"fields\":[{\"name\":\"n\",\"type\":\"long\"}]}"}`
	return []routeTrial{
		{request: "POST /subjects/{subject}/versions", body: schema},
		{request: "POST /subjects/{subject}", body: schema, has: "crew"},
		{request: "GET /subjects", has: "crews-value"},
		{request: "GET /subjects/{subject}/versions"},
		{request: "GET /subjects/{subject}/versions/{version}", has: "crew"},
		{request: "GET /subjects/{subject}/versions/{version}/schema", has: "crew"},
		{request: "GET /subjects/{subject}/versions/{version}/referencedby"},
		{request: "GET /schemas", has: "crew"},
		{request: "GET /schemas/types"},
		{request: "GET /schemas/ids/{id}", has: "crew"},
		{request: "GET /schemas/ids/{id}/schema", has: "crew"},
		{request: "GET /schemas/ids/{id}/subjects", has: "crews-value"},
		{request: "GET /schemas/ids/{id}/versions", has: "crews-value"},
		{request: "POST /compatibility/subjects/{subject}/versions", body: schema, has: "true"},
		{request: "POST /compatibility/subjects/{subject}/versions/{version}", body: schema, has: "true"},
		{request: "PUT /config", body: `{"compatibility":"FULL"}`},
		{request: "GET /config", has: "FULL"},
		{request: "DELETE /config"},
		{request: "PUT /config/{subject}", body: `{"compatibility":"NONE"}`},
		{request: "GET /config/{subject}", has: "NONE"},
		{request: "DELETE /config/{subject}"},
		{request: "PUT /mode", body: `{"mode":"READONLY"}`},
		{request: "GET /mode", has: "READONLY"},
		{request: "DELETE /mode"},
		{request: "PUT /mode/{subject}", body: `{"mode":"READONLY"}`},
		{request: "GET /mode/{subject}", has: "READONLY"},
		{request: "DELETE /mode/{subject}"},
	}
}

// sourceTrials only reach the catalogue, because these nodes have no database.
func sourceTrials() []routeTrial {
	const spec, refused = `{"name":"shop","postgres":"shop","tables":["orders"]}`, http.StatusUnprocessableEntity
	return []routeTrial{
		{request: "GET /connections"},
		{request: "GET /connections/{connection}/tables", status: http.StatusNotFound, own: true},
		{request: "POST /sources/validate", body: spec, status: refused, has: "--postgres", own: true},
		{request: "POST /sources", body: spec, status: refused, has: "--postgres", own: true},
		{request: "PUT /sources/{source}", body: spec, status: refused, has: "--postgres", own: true},
		{request: "GET /sources"},
		{request: "GET /sources/{source}", status: http.StatusNotFound},
		{request: "POST /sources/{source}/pause", status: http.StatusNotFound},
		{request: "POST /sources/{source}/resume", status: http.StatusNotFound},
		{request: "POST /sources/{source}/copy", status: http.StatusNotFound},
		{request: "DELETE /sources/{source}", status: http.StatusNotFound},
	}
}

func deletionTrials() []routeTrial {
	return []routeTrial{
		{request: "DELETE /subjects/{subject}/versions/{version}"},
		{request: "DELETE /subjects/{subject}?permanent=true&allow_loss=1"},
		{request: "DELETE /queries/{query}"},
		{request: "DELETE /kv/{namespace}/{key}"},
		{request: "POST /broker/delete-before", body: `{"topic":"flights","partition":0,"before_offset":2}`, has: `"deleted_count":2`},
		{request: "GET /broker/consume/{topic}/{group}/{partition}?offset=0", has: `"skipped":2`},
		{request: "POST /broker/delete-before", body: `{"topic":"flights","partition":0,"before_offset":6}`, has: `"deleted_count":4`},
		{request: "POST /broker/retention", body: `{"topic":"flights","ttl_ms":604800000,"cleanup":"compact,delete"}`},
		{request: "POST /broker/topics/{topic}/produce", body: "without a key", status: http.StatusBadRequest},
		{request: "PATCH /broker/topics/{topic}", body: `{"partitions":2}`},
		{request: "GET /broker/topics/{topic}", has: `"first_offset":6`},
		{request: "DELETE /broker/topics/{topic}"},
		{request: "DELETE /broker/topics/counts"},
		{request: "DELETE /broker/topics/flights.billing.dead"},
		{request: "GET /broker/topics/{topic}", status: http.StatusNotFound},
	}
}

// checkRoutesAreTried fails the test if a node has a route that routeTrials lacks.
func checkRoutesAreTried(t *testing.T, url string) {
	t.Helper()
	var document struct{ Paths map[string]map[string]any }
	body, err := nodetest.Dial(t, url).Get(t.Context(), "/openapi.json", nil)
	if err == nil {
		err = json.Unmarshal(body, &document)
	}
	if err != nil || len(document.Paths) == 0 {
		t.Fatalf("no routes: %v", err)
	}
	tried := make(map[string]bool)
	for _, trial := range routeTrials() {
		route, _, _ := strings.Cut(trial.request, "?")
		tried[route] = true
	}
	for path, methods := range document.Paths {
		for method := range methods {
			if route := strings.ToUpper(method) + " " + path; !tried[route] {
				t.Errorf("%s is not tried at a node without the shard: add it to routeTrials", route)
			}
		}
	}
}

// tryRoutes sends the requests of routeTrials to a node, and returns the answers without times and other values that
// differ from run to run.
func tryRoutes(t *testing.T, url string, header http.Header) (answers []notedAnswer) {
	t.Helper()
	volatile := regexp.MustCompile(`_(ms|us)$|^(id|topic_id|batch_id|cas|version|run|busy|checkpoint|receipt)$`)
	var schema struct{ ID json.Number }
	for _, trial := range routeTrials() {
		var body []byte
		send := func() (err error) {
			method, path, _ := strings.Cut(pathValues(cmp.Or(schema.ID.String(), "0")).Replace(trial.request), " ")
			request, _ := http.NewRequestWithContext(nodetest.Deadline(t), method, url+path, strings.NewReader(trial.body))
			maps.Copy(request.Header, header)
			body, err = trial.send(request)
			return err
		}
		if trial.await {
			testenv.Succeeds(t, trial.request, send)
		} else if err := send(); err != nil {
			t.Errorf("%s at %s with %v: %v", trial.request, url, header, err)
		}
		if trial.request == "POST /subjects/{subject}/versions" {
			_ = json.Unmarshal(body, &schema)
		}
		answer := notedAnswer{what: trial.request}
		for line := range strings.Lines(string(body)) {
			if !trial.own {
				answer.text += masked([]byte(line), volatile)
			}
		}
		answers = append(answers, answer)
	}
	return answers
}

// send sends a request, follows redirects, and checks the answer.
func (r *routeTrial) send(request *http.Request) (body []byte, err error) {
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if r.lines == 0 {
		body, err = io.ReadAll(response.Body)
	}
	for stream, read := bufio.NewScanner(response.Body), 0; read < r.lines && stream.Scan(); read++ {
		body = append(append(body, stream.Bytes()...), '\n')
	}
	status := response.StatusCode
	if err == nil && (status != r.status && (r.status != 0 || status/100 != 2) || !strings.Contains(string(body), r.has)) {
		err = fmt.Errorf("%d %.1500s; want %d with %q", status, body, cmp.Or(r.status, http.StatusOK), r.has)
	}
	return body, err
}
