package torture

import (
	"encoding/json"
	"fmt"
	"hash/crc64"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
)

const (
	// spillFactor is the least size of each state, as a multiple of its limit.
	spillFactor = 20
	// spillTextBytes is the width of the field k, which makes up most of every state.
	spillTextBytes = 768
	// spillRecordBytes is a little less than the state that a record adds to any kind of query.
	spillRecordBytes = 700

	spillEpoch  = 1_700_000_400_000 // the earliest event time that is not late; windows begin at it
	spillMinute = 60_000
	// spillSpan is the range of the event times, and the max_out_of_orderness of all sources.
	spillSpan = 60 * spillMinute
)

// spillKind is a query with one kind of state. END in its spec stands for further members of each source.
type spillKind struct{ name, spec string }

// spillKinds returns queries over the topic "events". Their rows are narrow, but have a part of each k that they kept.
func spillKinds() []spillKind {
	const (
		events = `{"topic":"events","event_time":"at","max_out_of_orderness":"1h"END`
		stream = `"source":` + events + `},"filter":"id >= 0",`
		sums   = `"group_by":["g"],"aggregate":{"n":"count()","k":"max(k)","x":"sum(id)"},`
		groups = `"select":{"g":"g","k":"k[-12:]","n":"n","x":"x","end":"window_end"}`
		// Some kinds have twice the state for each record, so they read only half of the pairs.
		half  = `(id < 0 or pair % 2 == 0)`
		pairs = `"filter":"(left.id ?? right.id) >= 0",` +
			`"select":{"l":"left.id","r":"right.id","k":"((left.k ?? '') + (right.k ?? ''))[760:776]"}`
		rows = `"select":{"id":"id","x":"x","k":"k[id % 700:id % 700 + 12]"}`
	)
	join := func(members, filter, right string) string {
		return fmt.Sprintf(`"join":{%s,"on":[["pair","pair"]],"left":%s,"filter":"side == 0 and %s"},`+
			`"right":%[2]s,"filter":"side == 1 and %[3]s"%s}},%s`, members, events, filter, right, pairs)
	}
	return []spillKind{
		{"tumbling", stream + sums + `"window":{"tumbling":"10m"},` + groups},
		{"sessions", stream + sums + `"window":{"session":"5m"},` + groups},
		{"windowed_join", join(`"type":"full","window":{"tumbling":"10m"}`, "true", "")},
		{"hopping", stream + sums + `"window":{"hopping":"10m","every":"5m"},` + groups},
		// The deviation of fractions depends on the order of the rows, so a spilled group has to be read back.
		{"stddev", stream + `"group_by":["g"],"aggregate":{"n":"count()","k":"max(k)","x":"stddev(id * 0.37)"},` +
			`"window":{"tumbling":"10m"},` + groups},
		{"interval_join", join(`"type":"full","window":{"within":"1m"}`, half, "")},
		{"table_join", join(`"type":"left"`, "true", `,"table":{"ttl":"2h"}`)},
		{"lag", `"source":` + events + `,"filter":"` + half + `"},"filter":"id >= 0",` +
			`"lag":{"by":["pair"],"values":{"x":"id"},"within":"10m"},` + rows},
		{"over", stream + `"over":{"per":"pair","range":"5m","values":{"x":"sum(id)"}},` + rows},
	}
}

// create starts the query. A node of "" leaves the choice to the cluster.
func (k spillKind) create(t *testing.T, c *client, node, members, end string) {
	t.Helper()
	spec := fmt.Sprintf(`{"name":%q,%s%s}`, k.name, members, strings.ReplaceAll(k.spec, "END", end))
	where := url.Values{}
	if node != "" {
		where.Set("node", node)
	}
	testenv.Succeeds(t, "query "+k.name+" is started", func() error {
		a := c.call(t.Context(), http.MethodPost, "/queries", where, spec)
		if a.status == http.StatusBadRequest {
			t.Fatalf("%s: %s", spec, a.body)
		}
		if a.status != http.StatusCreated && a.status != http.StatusOK {
			return fmt.Errorf("%d %.300s, %w", a.status, a.body, a.err)
		}
		return nil
	})
}

// spillPortion is a range of records, followed by a marker for each side of a join. Markers give no rows. They move the
// watermarks of both sides to the same time, so that neither side is held back for the other.
type spillPortion struct {
	from, to      int   // ids
	before, after int64 // the watermark, relative to spillEpoch
}

func (p spillPortion) closes() bool { return p.after > p.before }

// spillInput is the content of the topic "events". It has one partition, and only the left side has late records,
// because the order of late rows from different partitions or sides depends on timing.
type spillInput struct {
	seed     uint64
	portions []spillPortion
}

// newSpillInput returns an input whose first portion has only markers.
func newSpillInput(seed uint64) *spillInput {
	return &spillInput{seed: seed, portions: []spillPortion{{}}}
}

// add appends a portion, and returns it.
func (in *spillInput) add(records int, watermark int64) spillPortion {
	last := in.portions[len(in.portions)-1]
	p := spillPortion{from: last.to, to: last.to + records, before: last.after, after: watermark}
	in.portions = append(in.portions, p)
	return p
}

// addClosing appends three portions that release all state, each at least a tenth of it. Their few records meet what
// is still open.
func (in *spillInput) addClosing() []spillPortion {
	records := in.portions[len(in.portions)-1].to / 100
	return []spillPortion{
		in.add(records, 25*spillMinute), in.add(records, 50*spillMinute), in.add(records, 100*spillSpan),
	}
}

// appendRecord appends a line that depends only on the seed and the arguments. One record in eight returns to an
// earlier group. Two neighbouring groups form a pair, whose times are close.
func (in *spillInput) appendRecord(to []byte, id int, watermark int64) []byte {
	own := rand.New(rand.NewPCG(in.seed, uint64(2*id)))
	group, side := id, id%2
	if own.IntN(8) == 0 {
		group = own.IntN(id + 1)
	}
	at := rand.New(rand.NewPCG(in.seed, uint64(2*(group/2)+1))).Int64N(spillSpan-spillMinute) + own.Int64N(spillMinute)
	if side == 1 {
		at = max(at, watermark)
	} else if own.IntN(200) == 0 {
		at -= 2 * spillSpan
	}
	to = fmt.Appendf(to, `{"id":%d,"side":%d,"g":%d,"pair":%d,"at":%d,"k":"`, id, side, group, group/2, spillEpoch+at)
	for range spillTextBytes / 16 {
		to = strconv.AppendUint(to, own.Uint64()|1<<63, 16)
	}
	return append(to, "\"}\n"...)
}

// begin creates the topic with the first portion.
func (in *spillInput) begin(t *testing.T, c *client) {
	t.Helper()
	c.must(t, http.MethodPost, "/broker/topics", nil, `{"name":"events","partitions":1}`)
	in.send(t, c, in.portions[0])
}

// send stores each record of a portion once.
func (in *spillInput) send(t *testing.T, c *client, p spillPortion) {
	t.Helper()
	const bodyBytes = 1 << 20
	var body []byte
	flush := func(id int) {
		key := url.Values{"idempotency_key": {fmt.Sprintf("%d-%d", p.to, id)}}
		testenv.Succeeds(t, "records are acknowledged", func() error {
			a := c.call(t.Context(), http.MethodPost, "/broker/topics/events/produce-ndjson", key, string(body))
			if a.status != http.StatusOK {
				return fmt.Errorf("%d %.300s, %w", a.status, a.body, a.err)
			}
			return nil
		})
		body = body[:0]
	}
	for id := p.from; id < p.to; id++ {
		if body = in.appendRecord(body, id, p.before); len(body) >= bodyBytes {
			flush(id)
		}
	}
	for side := range 2 {
		body = fmt.Appendf(body, `{"id":-1,"side":%d,"at":%d,"k":""}`+"\n", side, spillEpoch+spillSpan+p.after)
	}
	flush(p.to)
}

// spillOutput has a digest of each row of a query's results and late rows, by the name of the log.
type spillOutput map[string][]uint64

// unlimited returns the output of queries that run without a limit and without interruption, on a node of their own.
func (in *spillInput) unlimited(t *testing.T, kinds []spillKind) map[string]spillOutput {
	t.Helper()
	dir := t.TempDir()
	n := launch(t, dir, "--max-state-bytes", "64GiB")
	defer removeNode(t, n, dir)
	c := dial(t, n.Ready(t))
	in.begin(t, c)
	for _, p := range in.portions[1:] {
		in.send(t, c, p)
	}
	all := map[string]spillOutput{}
	for _, k := range kinds {
		began := time.Now()
		k.create(t, c, "", "", `,"until":"end"`)
		s := awaitSpill(t, c, k.name, "completes", func(s spillStatus) bool { return s.State == "completed" })
		if s.Misses > 0 || s.Rows.Out == 0 || s.Rows.Late == 0 || s.Rows.Dead+s.Rows.Failed > 0 {
			t.Fatalf("%s is not fit for a comparison: %+v", k.name, s)
		}
		t.Logf("%s without a limit: %+v in %s", k.name, s.Rows, time.Since(began).Round(time.Millisecond))
		all[k.name] = spillOutput{}
		for _, log := range []string{"results", "late"} {
			eachDigest(t, c, k.name, log, func(_ []byte, d uint64) { all[k.name][log] = append(all[k.name][log], d) })
		}
		c.must(t, http.MethodDelete, "/queries/"+k.name, nil, "")
	}
	return all
}

// eachDigest visits the rows of a query's log in order.
func eachDigest(t *testing.T, c *client, name, log string, visit func(row []byte, digest uint64)) {
	t.Helper()
	table := crc64.MakeTable(crc64.ECMA)
	for offset := int64(0); ; {
		var body struct {
			Rows []json.RawMessage `json:"rows"`
			Next int64             `json:"next_offset"`
		}
		query := url.Values{"offset": {fmt.Sprint(offset)}, "limit": {"10000"}}
		if err := c.must(t, http.MethodGet, "/queries/"+name+"/"+log, query, "").read(&body); err != nil {
			t.Fatal(err)
		}
		if len(body.Rows) == 0 {
			return
		}
		for _, row := range body.Rows {
			visit(row, crc64.Checksum(row, table))
		}
		offset = body.Next
	}
}

// compare waits until a query has written as many rows as wanted, and reports the first one that differs in each log.
func (want spillOutput) compare(t *testing.T, c *client, name string) {
	t.Helper()
	awaitSpill(t, c, name, fmt.Sprintf("writes %d rows", len(want["results"])), func(s spillStatus) bool {
		return s.Rows.Out >= len(want["results"])
	})
	for log, digests := range want {
		offset, differs := 0, false
		eachDigest(t, c, name, log, func(row []byte, digest uint64) {
			if !differs && (offset >= len(digests) || digests[offset] != digest) {
				differs = true
				t.Errorf("%s/%s differs from the run without a limit at offset %d: %.300s", name, log, offset, row)
			}
			offset++
		})
		if offset != len(digests) || offset == 0 {
			t.Errorf("%s/%s has %d rows, and %d without a limit", name, log, offset, len(digests))
		}
	}
}
