package source_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/connectors/sources/cdc"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/querytest/fakebus"
	"leat/queries/source"
)

// discoveryTime is long enough for a new table to get its topic.
const discoveryTime = 5 * time.Second

// put stores the spec of the source shop with these further members.
func (n *node) put(members string) (source.Accepted, error) {
	s, err := n.Parse([]byte(`{"postgres":"shop",`+members+`}`), "shop")
	if err != nil {
		return source.Accepted{}, err
	}
	return n.Put(n.r.Context(), s, false)
}

// follows stores a spec, and returns the status once the source follows its tables.
func (n *node) follows(members string) source.Status {
	n.r.Helper()
	_, err := n.put(members)
	n.r.must(err)
	return n.becomes(source.Following, time.Second)
}

func (r *rig) wantWarning(s source.Status, part string) {
	r.Helper()
	if !warns(s, part) {
		r.Fatalf("no warning has %q: %q", part, s.Warnings)
	}
}

func (r *rig) wantOneCopy(s source.Status) {
	r.Helper()
	if slices.ContainsFunc(records(s), func(n int64) bool { return n != 1 }) {
		r.Fatalf("the tables have been copied %v times", records(s))
	}
}

func TestSchemaIsFollowedWithItsLaterTables(t *testing.T) {
	simulate(t, func(r *rig) {
		n, other := r.start(leads(fakebus.DataShard)), r.start(leads(bus.MetaShard))
		r.must(r.bus.CreateTopic("shop.taken", 1))
		const spec = `"schemas":["public"],"except":["customers"],"tables":[{"table":"orders","as":"sold"}]`
		accepted, err := other.put(spec)
		r.must(err)
		if got := fmt.Sprint(accepted); !strings.Contains(got, "[shop.sold shop.order_lines]") ||
			!strings.Contains(got, "table public.keyless is not followed") {
			r.Fatal(got)
		}
		for _, name := range []string{"new", "taken", "sold", "order_lines", "sales.new"} {
			r.kind.Rename("", name)
		}
		s := other.becomes(source.Following, discoveryTime)
		r.hasTopics("shop.new", "shop.order_lines", "shop.sold", "shop.taken")
		for _, part := range []string{"no key: add a key;", `topic "shop.taken" already exists`,
			`another table has the topic "shop.sold"`, `{"table":"public.order_lines","as":"NAME"}`} {
			r.wantWarning(s, part)
		}
		if got := r.table("shop.new"); len(got.Columns) != 1 || s.Tables[0].Discovered || !s.Tables[2].Discovered {
			r.Fatalf("%+v\n%+v", got, s.Tables)
		}

		// The spec in the status can be sent again, and tables move between "tables" and the schema without a copy.
		n.follows(string(s.Spec[len(`{"name":"shop","postgres":"shop",`) : len(s.Spec)-1]))
		n.follows(strings.Replace(spec, `"tables":[`, `"tables":["new",`, 1))
		r.wantOneCopy(n.follows(spec))
		n.follows(strings.Replace(spec, `"customers"`, `"customers","new"`, 1))
		n.becomes(source.Following, discoveryTime)
		r.hasTopics("shop.order_lines", "shop.sold", "shop.taken")
		n.follows(`"tables":[{"table":"orders","as":"sold"}]`)
		r.hasTopics("shop.sold", "shop.taken")
	})
}

func TestProblemsOfSchemas(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start()
		for members, want := range map[string]string{
			`"schemas":["public","sale"]`:                                    "/schemas/1 the database has no schema sale",
			`"schemas":[]`:                                                   `/schemas "schemas" has to be an array of 1 to`,
			`"schemas":["a",1,"a"]`:                                          "has to be a name\n/schemas/2 \"a\" is listed twice",
			`"tables":["orders"],"except":["a"]`:                             `/except "except" needs "schemas"`,
			`"tables":[{"table":"orders","insert_only":1}]`:                  "has to be true or false",
			`"tables":[{"table":"orders","columns":["id"],"exclude":["a"]}]`: "but not both",
		} {
			if _, err := n.put(members); !strings.Contains(listed(err), want) {
				r.Errorf("%s has the problems\n%s\nwant %q", members, listed(err), want)
			}
		}
		r.isEmpty()
	})
}

func TestOptionsOfATableReachTheKindAndCauseACopy(t *testing.T) {
	simulate(t, func(r *rig) {
		n, got := r.start(), make(chan string, 16)
		n.follow(`"orders","customers"`)
		r.kind.Intercept(func(_ context.Context, method string, s cdc.Source) error {
			t := s.Tables[0]
			if method == "Check" || method == "Run" {
				got <- fmt.Sprint(method, t.Exclude, t.InsertOnly)
			}
			return nil
		})
		n.follow(`{"table":"orders","exclude":["a","b"],"insert_only":true},"customers"`)
		s := n.follows(`"tables":[{"table":"orders","exclude":["b","a"],"insert_only":true},"customers"]`)
		if got := <-got + ", " + <-got; got != "Check[a b] true, Run[a b] true" || !slices.Equal(records(s), []int64{2, 1}) {
			r.Fatalf("%s, with %v copies", got, records(s))
		}
	})
}

func TestTopicOfADroppedTableStaysForAWhile(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start(readBy("totals", "shop.read"), func(c *source.Config) { c.MeasureEvery = 20 * time.Second })
		n.follows(`"schemas":["public"],"except":["order lines"]`)
		for _, name := range []string{"read", "scratch", "restored", "orders_new"} {
			r.kind.Rename("", name)
		}
		pass(5 * time.Minute)
		for _, name := range []string{"customers", "read", "scratch", "restored", "orders"} {
			r.kind.Rename(name, "")
		}
		r.kind.Rename("orders_new", "orders")
		r.wantWarning(n.becomes(source.Following, 2*time.Minute), `topic "shop.scratch" is deleted after`)
		r.hasTopics("shop.customers", "shop.orders", "shop.read", "shop.restored", "shop.scratch")

		r.kind.Rename("", "restored")
		n.stop()
		n = r.start(readBy("totals", "shop.read"))
		n.follows(`"schemas":["public","sales"],"except":["order lines","sales.orders"]`)
		pass(4 * time.Minute)
		r.hasTopics("shop.customers", "shop.orders", "shop.read", "shop.restored")
		n.stop()
		pass(24 * time.Hour)
		r.start(readBy("totals", "shop.read")).becomes(source.Following, discoveryTime)
		r.hasTopics("shop.orders", "shop.read", "shop.restored")
	})
}

func TestSourceWithoutTablesHasNoSlot(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start()
		const spec = `"schemas":["sales"],"except":["orders"]`
		n.follows(spec)
		r.fail(errDown, "Discover")
		n.becomes(source.Retrying, discoveryTime)
		r.fail(nil)
		r.kind.Rename("", "sales.new")
		n.becomes(source.Following, discoveryTime)
		if len(r.kind.Slots()) != 1 {
			r.Fatal("the source has no slot")
		}
		r.kind.Rename("sales.new", "")
		n.becomes(source.Following, 3*discoveryTime)
		if len(r.kind.Slots()) != 0 {
			r.Fatal("the slot is left")
		}
		_, err := n.Delete(r.Context(), "shop", source.DeleteOptions{})
		r.must(err)
		r.isEmpty()
		if len(r.bus.Stored(bus.MetaShard, "source-discovery/")) > 0 {
			r.Fatal("the report of discovery is left")
		}
	})
}

// full is a log that has no room for the topic shop.new.
type full struct{ *fakebus.Bus }

func (f full) CreateOwned(ctx context.Context, name string, shard uint64) (bus.Topic, error) {
	if name == "shop.new" {
		return bus.Topic{}, fault.New(fault.Exhausted, "too_many_partitions", "no room")
	}
	return f.Bus.CreateOwned(ctx, name, shard)
}

func TestTablesBeyondALimitDoNotStopTheOthers(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start(func(c *source.Config) { c.Topics = full{r.bus} })
		n.follows(`"schemas":["public"]`)
		r.kind.Rename("", "new")
		r.wantWarning(n.becomes(source.Following, 2*discoveryTime), "no room")
		r.hasTopics("shop.customers", "shop.order_lines", "shop.orders")

		r.kind.Rename("new", "")
		for i := range source.MaxTables {
			r.kind.Rename("", fmt.Sprintf("t%03d", i))
		}
		s, err := n.Parse([]byte(`{"postgres":"shop","schemas":["public"]}`), "shop")
		r.must(err)
		accepted, err := n.Validate(r.Context(), s)
		r.must(err)
		if len(accepted.Topics) != source.MaxTables ||
			!strings.Contains(fmt.Sprint(accepted.Warnings), "table public.t497 and 2 more are not followed") {
			r.Fatalf("%d topics, %v", len(accepted.Topics), accepted.Warnings)
		}
	})
}

func TestWithheldTablesAreRemembered(t *testing.T) {
	const (
		before = `"schemas":["public"],"except":["secret"],"tables":[{"table":"orders","exclude":["pin"]}]`
		after  = `"schemas":["public"],"except":["secret"],"tables":["orders"]`
	)
	// Each case leaves only one moment at which the table can be noticed.
	for name, steps := range map[string]string{
		"by discovery":    "create secret, wait, pause, rename, resume",
		"before an edit":  "pause, create backup, edit, resume",
		"after an edit":   "pause, create secret, edit, rename, resume",
		"without schemas": "create secret, wait, list, rename, edit",
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				n := r.start()
				n.follows(before)
				for step := range strings.SplitSeq(steps, ", ") {
					var err error
					switch verb, table, _ := strings.Cut(step, " "); verb {
					case "create":
						r.kind.Rename("", table)
					case "rename":
						r.kind.Rename("secret", "old")
					case "wait":
						pass(discoveryTime)
					case "edit":
						_, err = n.put(after)
					case "list":
						_, err = n.put(`"tables":["orders"]`)
					case "pause":
						_, err = n.Pause(r.Context(), "shop")
					case "resume":
						err = n.resume("shop")
					}
					r.must(err)
					pass(10 * time.Millisecond)
				}
				n.becomes(source.Following, 2*discoveryTime)
				r.hasTopics("shop.customers", "shop.order_lines", "shop.orders")
			})
		})
	}
}

func TestDroppedTableNeedsAttentionOnlyIfListedOrRead(t *testing.T) {
	simulate(t, func(r *rig) {
		r.kind.StopsDropped = true
		n := r.start(readBy("totals", "shop.customers"))
		n.follows(`"schemas":["public"],"except":["keyless"],"tables":["orders"]`)
		for _, name := range []string{"orders", "customers", "order lines"} {
			r.kind.Rename(name, "")
		}
		n.stop()
		s := r.start(readBy("totals", "shop.customers")).becomes(source.Following, discoveryTime)
		got := fmt.Sprintf("%s %s %s", s.Tables[0].State, s.Tables[1].State, s.Tables[2].State)
		if got != "stopped stopped gone" || len(s.Warnings) != 3 {
			r.Fatalf("the tables are %s, with the warnings %q", got, s.Warnings)
		}
		for _, part := range []string{"orders has stopped", "but queries read", `"shop.order_lines" is deleted after`} {
			r.wantWarning(s, part)
		}
	})
}
