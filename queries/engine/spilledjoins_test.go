package engine

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// joinOfTopics returns a join of the topics "left" and "right" on k. table has further fields of the right source.
func joinOfTopics(join, table string) string {
	const side = `{"event_time":"t","until":"end","topic":`
	selected := `"l":"left.id","a":"left.s"`
	if !strings.Contains(join, "semi") && !strings.Contains(join, "anti") {
		selected += `,"r":"right.id","b":"right.s"`
	}
	return `"join":{"left":` + side + `"left"},"right":` + side + `"right"` + table + `},"on":[["k","k"]],` + join +
		`},"select":{` + selected + `}`
}

// joinKind is a join, and the least numbers of rows that it makes of the inputs of two tests.
type joinKind struct {
	name, fields   string
	hot, atOneTime int
}

func joinKinds() []joinKind {
	const window, interval = `"window":{"tumbling":1000}`, `"window":{"before":300,"after":200}`
	const table = `,"table":{"ttl":500}`
	return []joinKind{
		{"windows", joinOfTopics(window, ""), hotRows * hotRows, 4000},
		{"full windows", joinOfTopics(window+`,"type":"full"`, ""), hotRows * hotRows, 9000},
		{"interval", joinOfTopics(interval, ""), hotRows * hotRows, 4000},
		{"full interval", joinOfTopics(interval+`,"type":"full"`, ""), hotRows * hotRows, 9000},
		{"once", joinOfTopics(interval+`,"type":"left","dedupe_once":true`, ""), hotRows, 9000},
		{"semi", joinOfTopics(interval+`,"type":"semi"`, ""), hotRows, 3000},
		{"anti", joinOfTopics(interval+`,"type":"anti"`, ""), 100, 3000},
		{"table", joinOfTopics(`"type":"left"`, table), hotRows, 9000},
	}
}

// joinInput adds records to both sides of a join.
type joinInput struct {
	spillInput
	random *rand.Rand
	id     int
}

func newJoinInput(t *testing.T) *joinInput { return &joinInput{spillInput{}, testenv.Rand(t), 0} }

// addRows adds a record to each side.
func (in *joinInput) addRows(at, width int, key func() int) {
	for _, topic := range []string{"left", "right"} {
		in.id++
		in.add(topic, in.random.IntN(2), nil,
			fmt.Appendf(nil, `{"id":%d,"t":%d,"k":%d,"s":"%0*d"}`, in.id, at, key(), width, in.id))
	}
}

// hotRows is how many rows of each side have the hot key. Their pairs take about 3 MiB, and a step makes 1 MiB.
const hotRows = 70

// TestSpilledJoinOfAHotKey: the joined rows of one key take several steps, between which the job may be killed.
func TestSpilledJoinOfAHotKey(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, kind := range joinKinds() {
		t.Run(kind.name, func(t *testing.T) {
			in := newJoinInput(t)
			for at := 0; at < 3000; at += 2 {
				if at%4 == 0 {
					in.addRows(at, 1, func() int { return 1 + in.random.IntN(200) })
				}
				if at >= 1200 && at < 1200+2*hotRows {
					in.addRows(at, 300, func() int { return 0 })
				}
			}
			o := Options{KeyedMemory: 1, BatchRows: 100, EpochBytes: 200 << 10}
			if rows := checkSpilled(t, in.spillInput, kind.fields, o); len(rows) < kind.hot {
				t.Errorf("%d rows, want at least %d", len(rows), kind.hot)
			}
		})
	}
}

// TestSpilledJoinOfOneInstant: each side has more rows with the same time than a step takes.
func TestSpilledJoinOfOneInstant(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, kind := range joinKinds() {
		t.Run(kind.name, func(t *testing.T) {
			in := newJoinInput(t)
			for i := range 11_000 {
				at := min(i, 1000) + max(0, i-10_000)
				in.addRows(at, 1, func() int { return in.random.IntN(15_000) })
			}
			o := Options{KeyedMemory: 100_000, BatchRows: 1000, EpochBytes: 50 << 10}
			if rows := checkSpilled(t, in.spillInput, kind.fields, o); len(rows) < kind.atOneTime {
				t.Errorf("%d rows, want at least %d", len(rows), kind.atOneTime)
			}
		})
	}
}

// addChange adds an event of Debezium for a row of the right table: a deletion, an update that leaves s out, or a row.
func (in *joinInput) addChange(at, key int, validUntil map[int]int) {
	in.id++
	op, before, after := "u", "null", fmt.Sprintf(`{"id":%d,"t":%d,"k":%d,"s":"text %[1]d"}`, in.id, at, key)
	switch in.random.IntN(6) {
	case 0:
		op, before, after = "d", fmt.Sprintf(`{"k":%d}`, key), "null"
	case 1, 2:
		if at < validUntil[key] { // without an earlier row, the query would stop
			after = fmt.Sprintf(`{"id":%d,"t":%d,"k":%d,"s":"__debezium_unavailable_value"}`, in.id, at, key)
		}
	}
	validUntil[key] = at + 100
	if op == "d" {
		delete(validUntil, key)
	}
	in.add("right", key%2, fmt.Appendf(nil, `{"k":%d}`, key),
		fmt.Appendf(nil, `{"op":%q,"before":%s,"after":%s,"source":{"ts_ms":%d},"ts_ms":%[4]d}`, op, before, after, at))
}

// TestSpilledTableOfDebezium: on disk too, rows of a table are deleted and expire, and keep their unchanged values.
func TestSpilledTableOfDebezium(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const keys, start = 100, 1_700_000_000_000
	in, validUntil := newJoinInput(t), map[int]int{}
	for i := range 3000 {
		in.addChange(start+i/2, in.random.IntN(keys), validUntil)
		in.add("left", i%2, nil, fmt.Appendf(nil, `{"id":%d,"t":%d,"k":%d}`, i, start+i/2, in.random.IntN(keys)))
	}
	fields := joinOfTopics(`"type":"left"`, `,"table":{"envelope":"debezium","ttl":100}`)
	unmatched, completed := 0, 0
	for _, row := range checkSpilled(t, in.spillInput, fields, Options{KeyedMemory: 1, BatchRows: 100}) {
		var left, right, text int
		if n, _ := fmt.Sscanf(row, `{"l":%d,"a":null,"r":%d,"b":"text %d"}`, &left, &right, &text); n == 1 {
			unmatched++
		} else if n == 3 && text != right {
			completed++
		}
	}
	if unmatched < 600 || completed < 300 {
		t.Errorf("%d rows have no partner, and %d have an unchanged value", unmatched, completed)
	}
}

// TestDiskUseOfASpilledTable: it grows neither with the updates of a key, nor with keys that have expired.
func TestDiskUseOfASpilledTable(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct{ keys, ttl int }{
		"updates of one key": {1, 1 << 30}, "keys that expire": {1 << 30, 200},
	} {
		diskUse := func(rows int) int64 {
			in := spillInput{}
			for i := range rows {
				for _, topic := range []string{"left", "right"} {
					in.add(topic, i%2, nil, fmt.Appendf(nil, `{"id":%d,"t":%[1]d,"k":%d,"s":"text"}`, i, i%c.keys))
				}
			}
			fields := joinOfTopics(`"type":"inner"`, fmt.Sprintf(`,"table":{"ttl":%d}`, c.ttl))
			s := newSpillTrial(t, in, fields, Options{KeyedMemory: 1, BatchRows: 50, EpochRows: 50})
			if got := s.run(); len(got.Results) != rows || s.marks == 0 {
				t.Fatalf("%s: %d of %d rows, after %d spills", name, len(got.Results), rows, s.marks)
			}
			return s.diskBytes
		}
		if few, many := diskUse(1000), diskUse(8000); many > few*5/4 {
			t.Errorf("%s: the disk use has grown from %d to %d bytes", name, few, many)
		}
	}
}
