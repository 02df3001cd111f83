package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/stored/checkpoint"
)

// joinOfSides joins the records that have "l" with those that have "r".
func joinOfSides(reach, more string) string {
	return named("q", `"join":{"on":[["l","r"]],`+reach+`,"left":{"topic":"in","event_time":"t"},`+
		`"right":{"topic":"in","event_time":"t"}},`+more)
}

// TestEditOfJoinedFields: the rows that wait keep the fields that they have. A field that is new, or that was removed
// in between, is null in them.
func TestEditOfJoinedFields(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ reach, more string }{
		"interval":   {`"window":{"within":100}`, ""},
		"tumbling":   {`"window":{"tumbling":100}`, ""},
		"on arrival": {`"window":{"within":100}`, `,"emit":"changes"`},
		"on disk":    {`"window":{"within":100}`, `,"max_state_bytes":300000,"max_disk_bytes":100000000`},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			selecting := func(fields ...string) string {
				for i, f := range fields {
					fields[i] = fmt.Sprintf("%q:%q", f[len(f)-1:], f)
				}
				return joinOfSides(c.reach, `"select":{`+strings.Join(fields, ",")+`}`+c.more)
			}
			left := func(n int) string { return fmt.Sprintf(`{"t":%d,"l":%[1]d,"a":"a%[1]d","b":"b%[1]d"}`, n) }
			right := func(n int) string { return fmt.Sprintf(`{"t":%d,"r":%[1]d,"x":%[1]d,"y":-%[1]d}`, n) }
			b := querytest.Bus(t, []string{left(1), right(2)})
			for n := 0; name == "on disk" && n < 3000; n++ {
				querytest.Append(t, b, 0, fmt.Sprintf(`{"t":2,"l":"%d","a":"%0200d"}`, n, n))
			}
			start := func(owner string) *managed {
				return startManager(t, b, owner, func(c *manage.ManagerConfig) {
					if name == "on disk" {
						withCopies(b)(c)
					}
				})
			}
			m := start("one")
			defer func() { m.stop() }()
			m.create(selecting("left.a", "right.x"))
			q, _ := m.catalogue.Find("q")
			if saved, _, err := checkpoint.Load(b, q.Shard, q.ID); err != nil || (saved.Keyed != nil) != (name == "on disk") && name != "on arrival" {
				t.Fatalf("checkpoint %+v, %v", saved, err)
			}
			m.mustEdit(selecting("right.y", "left.b", "right.x"))
			querytest.Append(t, b, 0, left(3), right(4))
			synctest.Wait()
			m.mustEdit(selecting("left.a", "left.b", "right.y", "right.x"))
			m.stop()
			m = start("two")
			querytest.Append(t, b, 0, left(5), right(5))
			synctest.Wait()
			m.mustEdit(selecting("left.a", "left.b", "right.x", "right.y"))
			for i, record := range []string{right(1), left(2), right(3), left(4)} {
				querytest.Append(t, b, 0, strings.Replace(record, fmt.Sprint(`"t":`, i+1), fmt.Sprint(`"t":`, 11+i), 1))
				synctest.Wait()
			}
			querytest.Append(t, b, 0, `{"t":1000}`)
			synctest.Wait()
			last := `{"a":"a5","b":"b5","x":5,"y":-5}`
			if name == "on arrival" {
				last = `{"a":"a5","b":"b5","y":-5,"x":5}`
			}
			m.wantResults(last, `{"a":null,"b":null,"x":1,"y":-1}`, `{"a":"a2","b":"b2","x":2,"y":null}`,
				`{"a":null,"b":"b3","x":3,"y":-3}`, `{"a":"a4","b":"b4","x":4,"y":-4}`)
			if s := m.status("q"); s.State != stateRunning {
				t.Errorf("status %+v", s)
			}
		})
	}
}

// TestEditOfJoinedTables: the left side may change its fields, but a table would lack a new one for too long.
func TestEditOfJoinedTables(t *testing.T) {
	t.Parallel()
	for name, right := range map[string]string{"as of": `"event_time":"t","table":{"ttl":"1d"}`, "loaded": `"until":"end"`} {
		inVirtualTime(t, name, func(t *testing.T) {
			selecting := func(fields string) string {
				return named("q", `"join":{"on":[["l","r"]],"left":{"topic":"in","event_time":"t"},"right":{"topic":"in",`+right+
					`}},"select":{`+fields+`}`)
			}
			b := querytest.Bus(t, []string{`{"t":1,"r":1,"x":7,"y":8}`})
			m := startManager(t, b, "one")
			defer m.stop()
			m.create(selecting(`"x":"right.x"`))
			m.wantRebuild(selecting(`"x":"right.x","y":"right.y"`), "/select")
			m.mustEdit(selecting(`"x":"right.x","a":"left.a"`))
			m.wantRebuild(selecting(`"x":"right.x","y":"right.y"`), "/select")
			querytest.Append(t, b, 0, `{"t":2,"l":1,"a":5}`, `{"t":9}`)
			m.wantResults(`{"x":7,"a":5}`)
		})
	}
}
