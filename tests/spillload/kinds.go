// Package spillload has a query for each kind of window state, and an input that makes their states as large as a test
// wants. The simulation checks their results, and tests/torture the memory of real processes.
package spillload

import (
	"fmt"
	"strings"
)

// Kind is a query with one kind of state. END in its spec stands for further members of each source.
type Kind struct{ Name, spec string }

// Kinds returns queries over the topic "events". Their rows are narrow, but have a part of each k that they kept.
func Kinds() []Kind {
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
	return []Kind{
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

// Spec returns the spec of the query. A stateLimit of 0 bytes sets no limit.
func (k Kind) Spec(stateLimit int64) string {
	limit := ""
	if stateLimit > 0 {
		limit = fmt.Sprintf(`"max_state_bytes":%d,`, stateLimit)
	}
	return fmt.Sprintf(`{"name":%q,%s%s}`, k.Name, limit, strings.ReplaceAll(k.spec, "END", ""))
}

// BoundedSpec returns a spec without a limit, for a query that completes at the end of its input.
func (k Kind) BoundedSpec() string {
	return fmt.Sprintf(`{"name":%q,%s}`, k.Name, strings.ReplaceAll(k.spec, "END", `,"until":"end"`))
}
