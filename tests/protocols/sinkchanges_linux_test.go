package protocols

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// The queries of the scenes. IN stands for their topic, whose records have the fields id and v.
const (
	ofEvents = `"source":{"topic":"IN"}`
	ofTable  = `"source":{"topic":"IN","table":{"key":"id"}}`
	ofTotals = ofEvents + `,"group_by":["id"],"aggregate":{"v":"sum(v)"},"emit":"changes","max_state_bytes":"1MiB"`

	plainFields = `,"select":{"id":"id","v":"v"}`
	withW       = `,"select":{"id":"id","v":"v","w":"id"}`
	raisesEven  = `,"select":{"id":"id","v":"v + 1 - id % 2"}`
)

// sinkScenes change a query or its sink, and check all that the targets have got.
var sinkScenes = map[string]struct {
	fits func(*sinkKind) bool
	play func(*sinkScene, *sinkKind)
}{
	"events": {func(k *sinkKind) bool { return k.keyless }, func(s *sinkScene, k *sinkKind) {
		a, b := s.target(k, "a", ""), s.target(k, "b", "")
		s.create(ofEvents + plainFields)
		s.put(1, 10)
		s.change(client.ByEdit, ofEvents+plainFields+a.sink, "further rows")
		s.put(2, 20)
		a.gets("2:20")
		s.change(client.ByEdit, ofEvents+plainFields+b.sink, "")
		s.put(3, 30)
		b.gets("3:30")
		s.change(client.ByReplace, ofEvents+raisesEven+b.sink, "")
		s.put(4, 40)
		b.gets("4:41")
		s.wantNoWarning("other runs")
		s.change(client.ByEdit, ofEvents+withW+b.sink, "")
		s.put(5, 50)
		b.gets("5:50:5")
		s.change(client.ByEdit, ofEvents+plainFields, "stops the sink")
		s.put(6, 60)
		s.change(client.ByEdit, ofEvents+plainFields+a.sink, "further rows")
		s.put(7, 70)
		a.gets("7:70")
		b.gets()
	}},
	"table": {keepsView, func(s *sinkScene, k *sinkKind) {
		a, b := s.target(k, "a", "id"), s.target(k, "b", "id")
		s.create(ofTable + plainFields + `,"results":{"ttl":"1s"}`)
		s.put(1, 10, 2, 20, 1, 11, 5, 5)
		s.awaitTrim()
		s.change(client.ByEdit, ofTable+plainFields, "")
		s.put(2, 21, 3, 30, 3, 31)
		s.change(client.ByEdit, ofTable+plainFields+a.sink, "writes the view")
		a.gets("1:11", "2:21", "3:31", "5:5")
		s.change(client.ByEdit, ofTable+plainFields+b.sink, "writes the view")
		b.gets("1:11", "2:21", "3:31", "5:5")
		s.change(client.ByReplace, ofTable+`,"filter":"v < 25"`+raisesEven+b.sink, "")
		b.gets("2:22", "-3")
		s.put(7, 7)
		b.gets("7:7")
		a.gets()
	}},
	"totals": {keepsView, func(s *sinkScene, k *sinkKind) {
		a := s.target(k, "a", "id")
		s.create(ofTotals + plainFields)
		s.put(1, 10, 2, 20, 1, 1)
		s.change(client.ByEdit, ofTotals+plainFields+a.sink, "writes the view")
		a.gets("1:11", "2:20")
		shifted, changed := ofTotals+`,"select":{"id":"id + 1","v":"v"}`+a.sink, []string{"1:10"}
		if k.name == "kafka_key_schema" { // the sum has another type
			s.wantRefusal(shifted, "schema of the sink's keys")
		} else {
			s.change(client.ByEdit, shifted, "")
			a.gets("2:11", "3:20", "-1")
			changed = append(changed, "2:20", "-3") // the old results have 2:20 too, but the target has not
		}
		s.change(client.ByReplace, ofTotals+`,"filter":"v > 1"`+plainFields+a.sink, "")
		a.gets(changed...)
		s.change(client.ByEdit, ofTotals+`,"filter":"v > 1"`+withW+a.sink, "")
		a.gets("1:10:1", "2:20:2")
	}},
	"keyed_events": {func(k *sinkKind) bool { return k.keyed }, func(s *sinkScene, k *sinkKind) {
		a := s.target(k, "a", "id")
		s.create(ofEvents + plainFields + a.sink)
		s.put(1, 10, 2, 20)
		a.gets("1:10", "2:20")
		s.put(1, 11)
		a.gets("1:11")
		s.change(client.ByReplace, ofEvents+raisesEven+a.sink, "")
		if k.is("kv") || k.is("postgres") { // in a topic, an event replaces nothing
			a.gets("2:21")
		}
		s.put(3, 30)
		a.gets("3:30")
	}},
	"another_key": {func(k *sinkKind) bool { return k.keyed && k.name != "kafka_key_schema" }, func(s *sinkScene, k *sinkKind) {
		a, other := s.target(k, "a", "id"), `"key":"other"`
		totals := ofTotals + `,"select":{"id":"id","v":"v","other":"id + 8"}`
		if k.is("postgres") { // its table has only id and v
			totals, other = ofTotals+`,"select":{"id":"id","v":"id + 8"}`, `"key":"v"`
		}
		byOther := strings.Replace(a.sink, `"key":"id"`, other, 1)
		s.create(totals + a.sink)
		s.put(1, 10, 2, 1)
		if k.is("postgres") {
			a.gets("1:9", "2:10")
			s.wantRefusal(totals+byOther, "another key")
			for members, warns := range map[string]bool{totals + byOther: true, totals + `,"filter":"v > 0"` + a.sink: false} {
				answer, err := s.c.Queries().DryRun(s.Context(), s.query, client.ByReplace, s.spec(members))
				if err != nil || strings.Contains(fmt.Sprint(answer.Warnings), "gets another key") != warns {
					s.Errorf("the dry run of %s warns %q: %v", members, answer.Warnings, err)
				}
			}
			return
		}
		a.gets("1:10", "2:1")
		s.change(client.ByEdit, totals+byOther, "deletes the old ones")
		a.gets("9:10", "10:1", "-1", "-2")
	}},
	"another_form": {func(k *sinkKind) bool { return k.is("files") }, func(s *sinkScene, k *sinkKind) {
		a := s.target(k, "a", "")
		s.create(ofEvents + a.sink)
		s.wantRefusal(ofEvents+strings.Replace(a.sink, `"path"`, `"partition_by":["id"],"path"`, 1), `"path"`)
	}},
}

func keepsView(k *sinkKind) bool { return k.keyed || k.is("files") }

// TestChangeOfSinks: after edits and replacements, each kind of target has got the rows that it needs, and no others.
func TestChangeOfSinks(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c, kinds := startSinkKinds(t)
	var scenes errgroup.Group // they wait most of the time, so more of them run at once than there are processors
	scenes.SetLimit(6)
	defer scenes.Wait()
	run := func(name string, play func(*sinkScene)) {
		scenes.Go(func() error {
			t.Run(name, func(t *testing.T) { play(newSinkScene(t, c, name)) })
			return nil
		})
	}
	for name, scene := range sinkScenes {
		for i := range kinds {
			if k := &kinds[i]; scene.fits(k) {
				run(name+"_"+k.name, func(s *sinkScene) { scene.play(s, k) })
			}
		}
	}
	run("events_to_each_kind", func(s *sinkScene) {
		s.create(ofEvents)
		for i, k := range slices.Concat(kinds, kinds[:1]) {
			to := s.target(&k, fmt.Sprint(i), map[bool]string{false: "id"}[k.keyless])
			s.change(client.ByEdit, ofEvents+to.sink, "further rows")
			s.put(i+1, 0)
			to.gets(fmt.Sprint(i+1, ":0"))
		}
	})
	run("view_to_each_kind", func(s *sinkScene) {
		s.create(ofTable)
		for i, k := range slices.Concat(kinds, kinds[:1]) {
			if keepsView(&k) {
				s.change(client.ByEdit, ofTable, "")
				s.put(1, i+1, 2, i+1)
				to := s.target(&k, fmt.Sprint(i), "id")
				s.change(client.ByEdit, ofTable+to.sink, "writes the view")
				to.gets(fmt.Sprint("1:", i+1), fmt.Sprint("2:", i+1))
			}
		}
	})
}

// sinkScene is a query with a topic of its own.
type sinkScene struct {
	*testing.T
	c           *nodetest.Client
	query, from string
}

func newSinkScene(t *testing.T, c *nodetest.Client, name string) *sinkScene {
	s := &sinkScene{t, c, name, name + "_in"}
	c.MustPost(t, "/broker/topics", map[string]any{"name": s.from, "partitions": 1})
	c.MustPost(t, "/subjects/"+s.from+"-value/versions", map[string]any{
		"schema": `{"type":"record","name":"R","fields":[{"name":"id","type":"long"},{"name":"v","type":"long"}]}`,
	})
	return s
}

func (s *sinkScene) spec(members string) []byte {
	return []byte(`{"name":"` + s.query + `",` + strings.Replace(members, "IN", s.from, 1) + `}`)
}

func (s *sinkScene) create(members string) { s.c.MustStart(s.T, s.spec(members)) }

// put produces records, given as pairs of id and v. It waits until the query has read each of them.
func (s *sinkScene) put(pairs ...int) {
	s.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		row := fmt.Appendf(nil, `{"id":%d,"v":%d}`, pair[0], pair[1])
		if _, err := s.c.ProduceLines(s.Context(), s.from, row, client.ProduceOptions{Subject: s.from + "-value"}); err != nil {
			s.Fatal(err)
		}
		s.settle()
	}
}

// settle waits until the query has no work left, and its sink has written all rows.
func (s *sinkScene) settle() (q client.Query) {
	s.Helper()
	testenv.Succeeds(s.T, "the query has caught up", func() (err error) {
		q, err = s.c.Queries().Get(s.Context(), s.query)
		lags := func(to client.Sink) bool { return to.Lag > 0 }
		if err == nil && (q.Rebuild != nil || len(q.Partitions) == 0 || q.Lag() > 0 || slices.ContainsFunc(q.Sinks, lags)) {
			return fmt.Errorf("%s, sinks %+v", q.State, q.Sinks)
		}
		return err
	})
	return q
}

func (s *sinkScene) awaitTrim() {
	testenv.Eventually(s.T, "results have been trimmed", func() bool {
		rows, err := s.c.Queries().Rows(s.Context(), s.query, client.Results, 0, 1)
		return err == nil && rows.Skipped >= 3
	})
}

func (s *sinkScene) assess(how client.Method, members string) client.Assessment {
	s.Helper()
	answer, err := s.c.Queries().DryRun(s.Context(), s.query, how, s.spec(members))
	if err != nil {
		s.Fatal(err)
	}
	return answer.Assessment
}

// change edits or replaces the query, after a dry run that has to predict an effect and no loss.
func (s *sinkScene) change(how client.Method, members, effect string) {
	s.Helper()
	s.settle()
	a := s.assess(how, members)
	if a.Refusal != nil || len(a.Loses)+len(a.Repeats) > 0 || !strings.Contains(fmt.Sprint(a.Changes), effect) {
		s.Fatalf("the dry run of %s says %+v, %+v", members, a, a.Refusal)
	}
	call := s.c.Queries().Edit
	if how == client.ByReplace {
		call = s.c.Queries().Replace
	}
	if _, err := call(s.Context(), s.query, s.spec(members)); err != nil {
		s.Fatal(err)
	}
	s.settle()
}

func (s *sinkScene) wantRefusal(members, effect string) {
	s.Helper()
	a := s.assess(client.ByEdit, members)
	_, err := s.c.Queries().Edit(s.Context(), s.query, s.spec(members))
	if err == nil || a.Refusal == nil || !strings.Contains(fmt.Sprint(a.Changes), effect) {
		s.Errorf("the edit gives %v, and its dry run %+v", err, a)
	}
}

func (s *sinkScene) wantNoWarning(text string) {
	s.Helper()
	if warnings := fmt.Sprint(s.settle().Warnings); strings.Contains(warnings, text) {
		s.Errorf("the warnings are %s", warnings)
	}
}

// sinkTarget is a target with the writes that it should have got so far.
type sinkTarget struct {
	scene      *sinkScene
	kind       *sinkKind
	name, sink string // sink is the member of a spec, after a comma
	want       []string
}

// target creates a target. It gets the key unless that is "" or the kind has none.
func (s *sinkScene) target(k *sinkKind, suffix, key string) *sinkTarget {
	name := s.query + "_" + suffix
	members := strings.Replace(k.members, "TARGET", name, 1)
	if key != "" && k.keyed {
		members += `,"key":"` + key + `"`
	}
	if k.create != nil {
		k.create(s.T, name, key != "")
	}
	return &sinkTarget{scene: s, kind: k, name: name, sink: `,"sink":{` + members + `}`}
}

// gets waits until the target has got exactly these further writes, in any order.
func (to *sinkTarget) gets(writes ...string) {
	s := to.scene
	s.Helper()
	to.want = append(to.want, writes...)
	want := slices.Sorted(slices.Values(to.want))
	if to.kind.is("kv") {
		want = presentRows(to.want)
	}
	testenv.Succeeds(s.T, to.name+" has its rows", func() error {
		if got := slices.Sorted(slices.Values(to.kind.writes(s.T, to.name))); !slices.Equal(got, want) {
			q, _ := s.c.Queries().Get(s.Context(), s.query)
			return fmt.Errorf("got %s, want %s; sinks %+v", got, want, q.Sinks)
		}
		return nil
	})
}

// presentRows returns the last write of each key that has not been deleted, sorted.
func presentRows(writes []string) []string {
	last := map[string]string{}
	for _, write := range writes {
		if key, deletes := strings.CutPrefix(write, "-"); deletes {
			delete(last, key)
		} else {
			last[write[:strings.Index(write, ":")]] = write
		}
	}
	return slices.Sorted(maps.Values(last))
}
