package engine

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/log"
	"leat/queries/engine/activity"
	"leat/queries/engine/internal/eventtime"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/spec"
)

// refusalQueries together have every operator. The field v of some rows is a text, so that v + 1 gives dead letters.
var refusalQueries = map[string]string{
	"stateless":             `"source":{"topic":"x","event_time":"t"},"lookup":LOOKUP,"filter":"v + 1 > 2","select":{"id":"id","n":"l.n"}`,
	"unnest":                `"source":STREAM_X,"unnest":{"path":"list","as":"e"},"group_by":["e"],"window":{"tumbling":20},"aggregate":SUM`,
	"hopping":               `"source":STREAM_X,"group_by":["k"],"window":{"hopping":20,"every":10},"aggregate":SUM,"having":"n > 1"`,
	"changes":               `"source":STREAM_X,"group_by":["k"],"window":{"tumbling":20},"aggregate":SUM,"having":"n != 2","emit":"changes"`,
	"sessions":              `"source":STREAM_X,"group_by":["k"],"window":{"session":8},"aggregate":SUM`,
	"sessions with changes": `"source":STREAM_X,"group_by":["k"],"window":{"session":8},"aggregate":SUM,"emit":"changes"`,
	"running groups":        `"source":STREAM_X,"group_by":["k"],"ttl":15,"aggregate":SUM,"emit":"changes"`,
	"top of groups":         `"source":STREAM_X,"group_by":["k"],"window":{"tumbling":20},"aggregate":SUM,"top":{"by":"-n","n":2}`,
	"top of windows":        `"source":STREAM_X,"window":{"tumbling":20},"top":{"by":"-id","n":2}`,
	"top of a stream":       `"source":STREAM_X,"ttl":30,"top":{"by":"-id","n":2,"per":["k"]}`,
	"top of a table":        `"source":TABLE_X,"top":{"by":"-t","n":2,"per":["k"]}`,
	"top with ties":         `"source":TABLE_X,"top":{"by":"k","n":2,"offset":1,"ties":true}`,
	"over a stream":         `"source":STREAM_X,"over":{"per":"k","range":[-9,3],"values":{"s":"sum(v)"}}`,
	"over a table":          `"source":TABLE_X,"over":{"per":"k","by":"t","values":{"s":"sum(v)"},"filter":"s + 1 > 2"}`,
	"held rows":             `"source":STREAM_X,"lag":LAG,"distinct":DISTINCT,"select":{"id":"id","was":"was + 1"}`,
	"pattern":               `"source":STREAM_X,"pattern":PATTERN`,
	"pattern after a stage": `"with":{"s":{"source":STREAM_X,"distinct":DISTINCT}},"source":{"query":"s"},"pattern":PATTERN`,
	"join":                  `"join":{"type":"full",ON,"window":{"within":6},"left":STREAM_X,"right":STREAM_Y},"select":PAIR`,
	"join with versions":    `"join":{"type":"left",ON,"left":STREAM_X,"right":{"topic":"y","event_time":"t","table":{"ttl":30}}},"select":PAIR`,
	"join with a file":      `"join":{"type":"left",ON,"left":STREAM_X,"right":{"topic":"y","until":"end"}},"select":PAIR`,
	"join of tables":        `"join":{"type":"left",ON,"left":TABLE_X,"right":TABLE_Y},"select":PAIR`,
	"groups of a table":     `"source":TABLE_X,"lookup":LOOKUP,"filter":"v + 1 > 2","group_by":["l.n"],"aggregate":SUM`,
	"intervals of a table":  `"source":{"topic":"spans","table":true},"group_by":["span"],"aggregate":{"n":"count()"}`,
	"intervals of a stream": `"source":{"topic":"spans","table":false,"event_time":"t","max_out_of_orderness":"0s"},` +
		`"group_by":["span"],"window":{"tumbling":20},"aggregate":{"n":"count()"}`,
	"now() in a table":  `"source":TABLE_X,"filter":"t < now() and now() < t + 50","select":{"id":"id","t":"t"}`,
	"now() in a stream": `"source":STREAM_X,"filter":"t < now() and now() < t + 50","select":{"id":"id","t":"t"}`,
	"stage of groups": `"with":{"s":{"source":TABLE_X,"group_by":["k"],"aggregate":SUM,"select":{"n":"n","v":"6 % (n - 1)"}}},` +
		`"source":{"query":"s"},"group_by":["n"],"aggregate":{"s":"sum(v)"}`,
	"stage of windows": `"with":{"s":{"source":STREAM_X,"group_by":["k"],"window":{"tumbling":5},"aggregate":{"v":"count()"}}},` +
		`"source":{"query":"s"},"lag":LAG,"distinct":DISTINCT,"select":{"k":"k","was":"was"}`,
	"union": `"source":[TABLE_X,TABLE_Y],"select":{"id":"id","v":"v + 1"}`,
	"constants and a stream as a table": `"join":{"type":"full",ON,"left":{"topic":"x","table":{"insert_only":true}},` +
		`"right":{"values":[{"id":1,"k":1},{"id":2,"k":1},{"id":3,"k":9}]}},"select":PAIR`,
	"arrays of a table": `"tables":{"x":{"columns":{"id":"int","k":"int","list":"int[]"},"key":["id"]}},` +
		`"sql":"select id, e, 6 / k as v from x, unnest(list) e"`,
	"stream of changes": `"source":{"topic":"changes","envelope":"debezium"},"select":{"id":"id","v":"v + 1"}`,
	"reader":            `"source":{"query":"writer"},"select":{"k":"k","n":"n"}`,
}

// forkedQueries read a stage twice, so that their graphs have branches.
var forkedQueries = map[string]string{
	"branches without state": `"with":{"s":{"source":STREAM_X},"a":{"source":{"query":"s"},"select":{"v":"v + 1"}},` +
		`"b":{"source":{"query":"s"},"filter":"v + 1 > 2","select":{"v":"v"}}},"source":[{"query":"a"},{"query":"b"}]`,
	"branches of a stream": `"with":{"s":{"source":STREAM_X},"a":{"source":{"query":"s"},"filter":"v + 1 > 2"},` +
		`"b":{"source":{"query":"s"},"lag":LAG}},` +
		`"join":{ON,"window":{"within":6},"left":{"query":"a"},"right":{"query":"b"}},"select":PAIR`,
	"branches of a table": `"with":{"s":{"source":TABLE_X},"a":{"source":{"query":"s"},"lookup":LOOKUP,"filter":"v + 1 > 2"},` +
		`"b":{"source":{"query":"s"},"group_by":["k"],"aggregate":{"id":"count()"}}},` +
		`"join":{"type":"left",ON,"left":{"query":"a"},"right":{"query":"b"}},"select":PAIR`,
	"branches of groups": `"with":{"s":{"source":TABLE_X,"group_by":["k"],"aggregate":SUM}},` +
		`"source":[{"query":"s"},{"query":"s","filter":"6 % (n - 1) == 0"}],"group_by":["n"],"aggregate":{"s":"sum(s)"}`,
}

var refusalParts = strings.NewReplacer(
	"STREAM_X", `{"topic":"x","event_time":"t","max_out_of_orderness":"0s","max_ahead":"1d"}`,
	"STREAM_Y", `{"topic":"y","event_time":"t","max_out_of_orderness":"0s","max_ahead":"1d"}`,
	"TABLE_X", `{"topic":"x","table":{"key":"id"}}`, "TABLE_Y", `{"topic":"y","table":{"key":"id"}}`,
	"LOOKUP", `{"kv":"names","key":"k","as":"l"}`, "SUM", `{"n":"count()","s":"sum(v + 1)"}`,
	"LAG", `{"by":["k"],"values":{"was":"v"},"within":30}`, "DISTINCT", `{"by":["k"],"within":5}`,
	"PATTERN", `{"by":["k"],"within":20,"clear":"v + 1 == 1","steps":[{"when":"v + 1 > 2","values":{"s":"sum(v)"}}]}`,
	"ON", `"on":[["k","k"]]`, "PAIR", `{"x":"left.id","y":"right.id","v":"left.v + 1"}`,
)

// TestEveryBatchIsRefusedOnce tests the contract of dataflow.Emitter.Emit: a batch that was refused leaves no trace.
// Each query runs once for each of its operators, with a refuser after that operator, and once without any. All runs
// must have the same rows, rejects, counts and size of the state.
func TestEveryBatchIsRefusedOnce(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	refused, queries := map[string]bool{}, 0 // by the type of the operator
	for name, fields := range refusalQueries {
		t.Run(name, func(t *testing.T) {
			queries++
			for _, workers := range []int{1, 3} {
				withBank(t, func(r *bankRig) { compareRefusals(r, refusalParts.Replace(fields), workers, false, refused) })
			}
		})
	}
	for name, fields := range forkedQueries {
		t.Run(name, func(t *testing.T) {
			withBank(t, func(r *bankRig) { compareRefusals(r, refusalParts.Replace(fields), 1, true, refused) })
		})
	}
	compareRefusalsOnce(t, refused)
	for _, op := range operatorTypes(t) {
		if !refused[op] && queries == len(refusalQueries) { // -run may have selected some
			t.Errorf("no batch of %s was refused: add a query with it", op)
		}
	}
}

// operatorTypes returns the names of all types in the folder operators that implement dataflow.Operator.
func operatorTypes(t *testing.T) (names []string) {
	method := regexp.MustCompile(`(?m)^func \((?:\w+ )?\*?(\w+)\) Process\(\w+ int, `)
	root := os.DirFS("../..")
	err := fs.WalkDir(root, "operators", func(name string, _ fs.DirEntry, err error) error {
		folder := path.Base(path.Dir(name))
		if err != nil || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || strings.HasSuffix(folder, "test") {
			return err
		}
		text, err := fs.ReadFile(root, name)
		for _, match := range method.FindAllSubmatch(text, -1) {
			names = append(names, folder+"."+string(match[1]))
		}
		return err
	})
	if err != nil || names == nil {
		t.Fatalf("no operators were found: %v", err)
	}
	return names
}

// refuser refuses a batch, takes the next one, and so on.
type refuser struct {
	after  string // the type of the operator before it
	job    *Job
	forked bool // the graph has branches, so a batch can be refused only if it can be split

	mu       sync.Mutex
	refusing map[int]bool // by source: its last batch was refused
	refusals int
}

// filler stands for the output that has left no room in an epoch. It is put in the log of late rows.
const filler = "filler"

func (f *refuser) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	f.mu.Lock()
	refuses := len(b.Selected) > 0 && !f.refusing[b.Source]
	refuses = refuses && (!f.forked || len(b.Selected) > 1 && !b.Indivisible)
	f.refusing[b.Source] = refuses
	if refuses {
		f.refusals++
	}
	f.mu.Unlock()
	switch {
	case !refuses:
		return out.Emit(b)
	case f.forked && !f.job.flow.stateful:
		return dataflow.ErrFull // the job undoes what all branches have done
	case !f.job.progress.draining:
		return dataflow.ErrManyRows // the kind of ErrFull after which any job reads the records again
	}
	f.job.epoch.Late.Add(nil, []byte(filler))
	if f.forked {
		return dataflow.ErrLargeBatch // another branch may have taken the batch, so only this one gets it again
	}
	return dataflow.ErrFull
}

// compareRefusals runs a query with a refuser after each of its operators in turn, and adds their types to refused.
func compareRefusals(r *bankRig, fields string, workers int, forked bool, refused map[string]bool) {
	random, values := rand.New(rand.NewPCG(uint64(workers), 0)), &fakebus.Values{}
	for k := range 3 {
		values.Put("names", fmt.Sprint(k), fmt.Sprintf(`{"n":%d}`, k%2))
	}
	topics := []string{"x", "y", "spans"}
	for _, topic := range topics {
		r.check(r.CreateTopic(topic, 1))
	}
	r.check(r.CreateTopic("changes", 1))
	r.described = spansTable()
	// Changes are emitted only when nothing is left to read, so that all runs see the same states of their tables.
	r.options = Options{Workers: workers, SharedRows: 1, EpochInterval: time.Hour}
	if strings.Contains(fields, `"writer"`) {
		r.query("writer", refusalParts.Replace(`"source":TABLE_X,"group_by":["k"],"aggregate":SUM`))
	}
	if strings.Contains(fields, `"until"`) { // a loaded file is read only at the start
		r.check(r.AppendBlock("y", 0, refusalRecords(random, 0)))
	}
	var refusers []*refuser
	r.adapt = func(j *Job) {
		j.flow.values = values
		onceBuilt(j, func(op dataflow.Operator) dataflow.Operator {
			refusers = append(refusers, &refuser{after: strings.TrimPrefix(fmt.Sprintf("%T", op), "*"), refusing: map[int]bool{}})
			return nil
		})
	}
	plain := r.query("plain", fields)
	var runs []*bankQuery
	for i, f := range refusers {
		r.adapt = func(j *Job) {
			j.flow.values, f.job, f.forked = values, j, forked
			node := -1
			onceBuilt(j, func(dataflow.Operator) dataflow.Operator {
				if node++; node != i {
					return nil
				}
				return f
			})
		}
		runs = append(runs, r.query(fmt.Sprint("q", i), fields))
	}
	// These steps pack their keys into blocks at the end of each epoch.
	sized := !strings.Contains(fields, `"lag"`) && !strings.Contains(fields, `"pattern"`)
	// A union without state passes on each batch branch by branch, so the order of its rows depends on the batches.
	ordered := !forked || refusers[0].job.flow.stateful
	for round := range 4 {
		r.SetTime(int64(40*round + 20))
		for _, topic := range topics {
			r.check(r.AppendBlock(topic, 0, refusalRecords(random, 40*round)))
			synctest.Wait()
		}
		r.check(r.AppendBlock("changes", 0, refusalChanges(3*round)))
		time.Sleep(eventtime.MaxTimeCheck)
		want := plain.outcome(sized, ordered)
		for i, q := range runs {
			if got := q.outcome(sized, ordered); got != want {
				r.t.Fatalf("round %d, with refusals after node %d, %s:\n%s\nwant\n%s", round, i, refusers[i].after, got, want)
			}
		}
	}
	if plain.checkpoint().Rows.Out == 0 {
		r.t.Error("the query has no rows")
	}
	for _, f := range refusers {
		refused[f.after] = refused[f.after] || f.refusals > 0
	}
}

// spansTable describes the topic "spans", whose rows have an interval.
func spansTable() spec.PinnedTables {
	number := codecs.ScalarType(codecs.Kinds(codecs.Int))
	return spec.PinnedTables{{Topic: "spans", Name: "spans", Key: []string{"id"}, Row: &codecs.Type{
		Kinds: codecs.Kinds(codecs.Object), Fields: []codecs.TypeField{
			{Name: "id", Type: number}, {Name: "t", Type: number},
			{Name: "span", Type: &codecs.Type{Kinds: codecs.Kinds(codecs.String), Logical: codecs.LogicalInterval}},
		},
	}}}
}

// onceBuilt calls dataflow.Graph.Interpose when a job has made its operators.
func onceBuilt(j *Job, after func(dataflow.Operator) dataflow.Operator) {
	j.status.send = func(a activity.Activity) {
		if a.Phase == activity.Restoring {
			j.flow.graph.Interpose(after)
		}
	}
}

// refusalRecords returns records with event times from about a time on. Some are late, and some delete their row.
func refusalRecords(random *rand.Rand, from int) (b log.Block) {
	for i := range 16 {
		id, t, v := random.IntN(10), from+2*i, fmt.Sprint(random.IntN(5))
		switch i % 8 {
		case 3:
			b.Add(fmt.Append(nil, id), nil)
			continue
		case 5:
			t -= 30
		case 6:
			v = `"text"`
		}
		k := random.IntN(4)
		span := []string{"P1M", "P30D", "PT720H", "P1D"}[k] // the first three are equal
		b.Add(fmt.Append(nil, id), fmt.Appendf(nil, `{"id":%d,"k":%d,"t":%d,"v":%s,"span":%q,"list":[1,%[1]d]}`, id, k, t, v, span))
	}
	return b
}

// refusalChanges returns three insertions in the envelope of Debezium, with IDs from first on.
func refusalChanges(first int) (b log.Block) {
	for i, v := range []string{"1", `"text"`, "3"} {
		b.Add(nil, fmt.Appendf(nil, `{"op":"c","before":null,"after":{"id":%d,"v":%s}}`, first+i, v))
	}
	return b
}

// outcome describes all that refusals must not change. Of rows that change it has the present ones, because smaller
// batches may show more states in between. sized says that it includes the size of the state, and ordered that
// it includes the order of the rows.
func (q *bankQuery) outcome(sized, ordered bool) string {
	saved := q.checkpoint()
	if !sized {
		saved.StateBytes = 0
	}
	written, err := querytest.WrittenBy(q.Bus, q.name)
	q.check(err)
	rows := stringsOf(written.Results)
	if !ordered {
		slices.Sort(rows)
	}
	if q.plan.Changes {
		rows, saved.Rows.Out = q.apply(map[string]string{}, 0, log.Offset(saved.Rows.Out)), 0
	}
	rejects := slices.DeleteFunc(stringsOf(slices.Concat(written.Late, written.DeadLetters)), func(s string) bool { return s == filler })
	slices.Sort(rejects)
	return fmt.Sprintf("%+v, %d bytes of state\n%s", saved.Rows, saved.StateBytes, strings.Join(slices.Concat(rows, rejects), "\n"))
}
