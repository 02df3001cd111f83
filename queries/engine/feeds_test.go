package engine

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/feeds"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// sharedQueries read different fields, begin at different places, and add columns of their own.
var sharedQueries = []string{
	`"source":{"topic":"in","event_time":"t","until":"end"},"group_by":["k"],"window":{"tumbling":100},"aggregate":{"n":"count()","s":"sum(v)"}`,
	`"source":{"topic":"in","until":"end"},"filter":"v > 50"`,
	`"source":{"topic":"in","until":"end"},"filter":"k != 'a'","select":{"both":"k + '-' + string(v)"}`,
	`"source":{"topic":"in","event_time":"t","until":"end"},"group_by":["upper(k)"],"window":{"tumbling":300},"aggregate":{"most":"max(v)"}`,
	`"source":{"topic":"in","event_time":"t","until":"end","start":{"offset":{"0":700}}},"filter":"v < 90","group_by":["v"],"window":{"tumbling":500},"aggregate":{"all":"collect(k)"}`,
	`"source":{"topic":"in","until":"end"},"select":{"t":"t"}`,
	`"source":{"topic":"in","until":"end"},"on_error":"stop","select":{"v":"v"}`,
}

// togetherTopics has jobs begin to read at the same time.
type togetherTopics struct {
	*fakebus.Bus
	barriers int // calls of this job
	together *sync.WaitGroup
	reads    *atomic.Int64
}

// Barrier is called for the second time when the job has joined the feeds.
func (b *togetherTopics) Barrier(ctx context.Context, shard uint64, topics ...string) error {
	if b.barriers++; b.barriers == 2 {
		b.together.Done()
		b.together.Wait()
	}
	return b.Bus.Barrier(ctx, shard, topics...)
}

func (b *togetherTopics) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	if topic == "in" {
		b.reads.Add(1)
	}
	return b.Bus.Read(topic, p, from, maxBytes, buf)
}

// TestConcurrentQueriesShareFeeds: queries that share what they read have the results that each has alone, also if one
// fails, and one is stopped and continues.
func TestConcurrentQueriesShareFeeds(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	seed := testenv.Seed(t)
	for format, records := range sharedRecords(t, rand.New(rand.NewPCG(seed, seed))) {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			b := querytest.Bus(t, records)
			names := plan.Names{Topics: b}
			if schema := sharedSchemas[format]; schema != "" {
				registry := formatstest.New()
				registry.Put("in-value", format, schema)
				names.Formats = formats.New(registry)
			}
			var reads, alone atomic.Int64
			var together, jobs sync.WaitGroup
			cache := feeds.New(1<<20, nil, nil)
			together.Add(2 * len(sharedQueries))
			for i := range 2 * len(sharedQueries) {
				text := `{"name":"q",` + sharedQueries[i/2] + `}`
				p, _, problems := names.Compile(t.Context(), []byte(text))
				if len(problems) > 0 {
					t.Fatal(text, problems)
				}
				c := trialConfig(b, p, Options{ReadBytes: 3000, BatchRows: 100 + 50*i, Workers: 1 + i%2, Backlog: 500, EpochRows: 1000})
				one := sync.WaitGroup{}
				one.Add(1)
				c.ID, c.Topics = fmt.Sprint("alone-", i), &togetherTopics{Bus: b, together: &one, reads: &alone}
				want, wantErr := RunTrial(t.Context(), c, nil)
				c.ID, c.Topics, c.Feeds = fmt.Sprint("shared-", i), &togetherTopics{Bus: b, together: &together, reads: &reads}, cache
				jobs.Go(func() {
					got, err := runStopped(t.Context(), c, i%4 == 1)
					if fmt.Sprint(err) != fmt.Sprint(wantErr) {
						t.Errorf("%s: error %v, alone %v", text, err, wantErr)
					}
					if !reflect.DeepEqual([]any{got.Results, got.Late, got.DeadLetters, got.Rows.In},
						[]any{want.Results, want.Late, want.DeadLetters, want.Rows.In}) {
						t.Errorf("%s:\n%s\n%s\nalone:\n%s\n%s", text, got.Results, got.DeadLetters, want.Results, want.DeadLetters)
					}
				})
			}
			jobs.Wait()
			if reads.Load() > alone.Load()/2 {
				t.Errorf("%d reads, alone %d", reads.Load(), alone.Load())
			}
		})
	}
}

// runStopped runs a trial. If stopped, its first job ends after the first epoch, and another one continues.
func runStopped(ctx context.Context, c Config, stopped bool) (Trial, error) {
	if stopped {
		first, stop := context.WithCancel(ctx)
		c.Docs = stopAfterEpoch{c.Docs, stop, new(atomic.Int64)}
		_, _ = RunTrial(first, c, nil)
		c.Owner = "other"
	}
	return RunTrial(ctx, c, nil)
}

// stopAfterEpoch stops a job once something has been committed behind its claim.
type stopAfterEpoch struct {
	bus.Documents
	stop    context.CancelFunc
	commits *atomic.Int64
}

func (d stopAfterEpoch) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	result, err := d.Documents.Transact(ctx, t)
	if len(t.Puts) > 0 && d.commits.Add(1) == 2 {
		d.stop()
	}
	return result, err
}

// The schemas of sharedRecords by language.
var sharedSchemas = map[string]string{
	"AVRO":     `{"type":"record","name":"E","fields":[{"name":"t","type":"long"},{"name":"k","type":"string"},{"name":"v","type":"long"}]}`,
	"PROTOBUF": `syntax = "proto3"; message E { int64 t = 1; string k = 2; int64 v = 3; }`,
}

// sharedRecords makes the same rows in each format. Some cannot be decoded.
func sharedRecords(t *testing.T, random *rand.Rand) map[string][]string {
	all := map[string][]string{}
	for i := range 2000 {
		at, k, v := 10*i-random.IntN(300), string(rune('a'+random.IntN(5))), random.IntN(100)
		row := fmt.Sprintf(`{"t":%d,"k":"%s","v":%d}`, at, k, v)
		message := append(binary.AppendUvarint([]byte{8}, uint64(at)), 18, 1, k[0], 24, byte(v))
		if i%97 == 96 {
			all["JSON"] = append(all["JSON"], row[:len(row)-1])
			all["AVRO"] = append(all["AVRO"], "\x80")
			all["PROTOBUF"] = append(all["PROTOBUF"], string(message[:len(message)-1]))
			continue
		}
		escaped := fmt.Sprintf(`{"x":{"k":[1]},"k":"\u%04x","t":%d,"v":%d}`, k[0], at, v)
		all["JSON"] = append(all["JSON"], [...]string{row, escaped}[i%2])
		all["AVRO"] = append(all["AVRO"], querytest.Avro(t, 0, sharedSchemas["AVRO"], row))
		all["PROTOBUF"] = append(all["PROTOBUF"], string(message))
	}
	return all
}

// panickingValues are namespaces whose values cannot be read.
type panickingValues struct{ *fakebus.Values }

func (panickingValues) Value(string, string) ([]byte, uint64, error) { panic("no value") }

// TestPanicReleasesFeedSlot: a query that panics while it processes a shared chunk does not keep the others from going
// on.
func TestPanicReleasesFeedSlot(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"v":1}`, `{"v":2}`})
	cache := feeds.New(1<<20, nil, nil)
	p := querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","until":"end"}}`)
	topic, _ := b.Topic("in")
	near := cache.Join(feeds.Partition{Log: b, Source: &p.Sources[0], TopicID: topic.ID, MinReaders: 2, Slots: 1})
	defer near.Leave()
	run := func(id, spec string) (err error) {
		defer func() {
			if p := recover(); p != nil {
				err = fmt.Errorf("panic: %v", p)
			}
		}()
		c := trialConfig(b, querytest.Plan(t, b, spec), Options{Workers: 1})
		c.ID, c.Feeds, c.Values = id, cache, panickingValues{&fakebus.Values{}}
		return NewJob(c).Run(t.Context())
	}
	if err := run("first", `{"name":"q","source":{"topic":"in","until":"end"},"lookup":{"kv":"x","key":"v","as":"x"}}`); err == nil {
		t.Fatal("the first query has not failed")
	}
	if err := run("second", `{"name":"q","source":{"topic":"in","until":"end"}}`); err != nil {
		t.Error(err)
	}
}
