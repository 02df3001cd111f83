package kafka

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/fault"
	"leat/queries/querytest/fakebus"
	"leat/queries/sink"
)

const atLeastOnceMember = `,"delivery":"at_least_once"`

// withLargeRow returns rows of which the fourth exceeds smallLimit even if it is compressed, and the other rows.
func withLargeRow() (all, small []string) {
	var text strings.Builder
	for text.Len() < 2000 {
		text.WriteString(rand.Text())
	}
	small = idRows(5)
	return slices.Insert(slices.Clone(small), 3, `{"text":"`+text.String()+`"}`), small
}

var smallLimit = map[string]string{maxMessageBytes: "1000"}

// isStep reports whether a request changes the broker's transactions or records, or reads positions.
func isStep(q kmsg.Request) bool {
	return slices.Contains([]kmsg.Key{kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.Produce, kmsg.EndTxn, kmsg.Fetch},
		kmsg.Key(q.Key()))
}

// TestInterruptions breaks the connection at each step of a writer in turn. With an outage, another writer takes over.
func TestInterruptions(t *testing.T) {
	t.Parallel()
	all, small := withLargeRow()
	for name, c := range map[string]struct{ served, outage bool }{
		"a lost request":             {false, false},
		"a lost answer":              {true, false},
		"an outage before a request": {false, true},
		"an outage before an answer": {true, true},
	} {
		for _, members := range []string{"", atLeastOnceMember} {
			for at, reached := 1, true; reached; at++ {
				reached = false
				t.Run(fmt.Sprint(name, members, " at ", at), func(t *testing.T) {
					withRig(t, members, all, func(t *testing.T, g *rig) {
						steps := 0
						g.locked(func() { g.createTopic("out", 2, smallLimit) })
						g.setIntercept(func(q kmsg.Request, serve func() kmsg.Response) kmsg.Response {
							if c.outage && steps >= at {
								return nil
							}
							if isStep(q) {
								steps++
							}
							if !isStep(q) || steps != at {
								return serve()
							}
							if c.served {
								serve()
							}
							return nil
						})
						if err := g.attempt(); err != nil {
							g.expectWait(err, "")
						}
						g.locked(func() { g.intercept, reached = nil, steps >= at })
						g.must(g.attempt())
						got := g.values()
						if members == atLeastOnceMember {
							got = slices.Compact(got)
						}
						if !slices.Equal(got, small) || at == 1 && !reached {
							t.Errorf("after %d steps, the target has %.30q", steps, got)
						}
						g.expectDeadLetters(1, "too large")
					})
				})
			}
		}
	}
}

// TestRestartContinuesInKafka has a writer that has committed rows without storing its progress.
func TestRestartContinuesInKafka(t *testing.T) {
	t.Parallel()
	withRig(t, "", idRows(6), func(t *testing.T, g *rig) {
		first := g.open()
		g.must(writeTo(t.Context(), first, 4))
		first.Close()
		if next := g.open().Next(); first.Saved.From != 0 || next != 4 {
			t.Errorf("with the progress at %d, the next writer begins at %d, want 0 and 4", first.Saved.From, next)
		}
		g.must(g.attempt())
		g.expectValues(g.rows...)
	})
}

// TestAbortedRowsAreWrittenAgain has a transaction whose rows and position reach the broker, but whose commit does not.
func TestAbortedRowsAreWrittenAgain(t *testing.T) {
	t.Parallel()
	withRig(t, "", idRows(4), func(t *testing.T, g *rig) {
		first := g.open()
		g.must(writeTo(t.Context(), first, 2))
		g.refuse(kmsg.EndTxn, kerr.CoordinatorNotAvailable.Code)
		g.expectWait(writeTo(t.Context(), first, 4), "")
		g.setIntercept(nil)
		g.expectValues(g.rows[:2]...)
		g.must(g.attempt())
		g.expectValues(g.rows...)
	})
}

// TestReplacedWriter lets a writer continue after another one has taken over, or after its version was sealed.
func TestReplacedWriter(t *testing.T) {
	t.Parallel()
	for name, replace := range map[string]func(*rig){
		"successor": func(g *rig) { g.open() },
		"seal": func(g *rig) {
			next := g.newWriter()
			next.connection, _ = g.driver.Connections.Get("prod")
			g.must(next.Seal(g.t.Context(), &sink.Version{ID: "q1", Shard: fakebus.DataShard, Sink: g.sink}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, "", idRows(4), func(t *testing.T, g *rig) {
				old := g.open()
				g.must(writeTo(t.Context(), old, 2))
				replace(g)
				g.expectWait(writeTo(t.Context(), old, 4), "PRODUCER_FENCED")
				g.expectValues(g.rows[:2]...)

				g.setIntercept(func(q kmsg.Request, serve func() kmsg.Response) kmsg.Response {
					if isStep(q) {
						t.Errorf("the replaced writer sends %s", kmsg.NameForKey(q.Key()))
					}
					return serve()
				})
				if err := old.connect(t.Context()); fault.KindOf(err) != fault.Conflict {
					t.Errorf("when the replaced writer connects again, the error is %v", err)
				}
			})
		})
	}
}

// TestReplacedWriterWithoutTransactions has only Leat's fence, which a writer checks after a pause.
func TestReplacedWriterWithoutTransactions(t *testing.T) {
	t.Parallel()
	withRig(t, atLeastOnceMember, idRows(2), func(t *testing.T, g *rig) {
		old := g.open()
		g.must(g.attempt())
		<-old.Clock.After(fenceMaxAge)
		if err := writeTo(t.Context(), old, 2); fault.KindOf(err) != fault.Conflict {
			t.Errorf("the error is %v", err)
		}
		g.expectValues(g.rows...)
	})
}

// TestRestoreBeginsANewRun ignores the position in Kafka, because it may count rows that the restored log lacks.
func TestRestoreBeginsANewRun(t *testing.T) {
	t.Parallel()
	withRig(t, "", idRows(4), func(t *testing.T, g *rig) {
		first := g.open()
		g.must(writeTo(t.Context(), first, 2))
		g.must(first.Rest(t.Context()))
		restored, err := g.bus.Restored()
		g.must(err)
		g.must(writeTo(t.Context(), first, 4))
		g.bus = restored
		if w := g.open(); w.Next() != 2 || w.producer.id == first.producer.id {
			t.Errorf("the restored writer begins at %d with the ID %q, after %q", w.Next(), w.producer.id, first.producer.id)
		}
	})
}

// TestStopEndsTheTransaction stops a writer while its records are being stored. An open transaction would block consumers.
func TestStopEndsTheTransaction(t *testing.T) {
	t.Parallel()
	withRig(t, "", idRows(4), func(t *testing.T, g *rig) {
		w := g.open()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		g.setIntercept(func(q kmsg.Request, serve func() kmsg.Response) kmsg.Response {
			if q.Key() == kmsg.Produce.Int16() {
				stop()
			}
			return serve()
		})
		if err := writeTo(ctx, w, 4); err == nil {
			t.Error("the stopped writer has begun another transaction")
		}
		g.expectValues(g.rows[:2]...)
	})
}

// TestRefusedCalls checks that the sink names the cause and waits, and loses nothing once the cause is gone.
func TestRefusedCalls(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		call   kmsg.Key
		err    *kerr.Error
		opened bool // the refusals begin after the writer has been opened
		want   string
	}{
		{kmsg.CreateTopics, kerr.TopicAuthorizationFailed, false, `lacks the ACL Create on the topic "out"`},
		{kmsg.InitProducerID, kerr.TransactionalIDAuthorizationFailed, false, `grant it for the prefix "leat-"`},
		{kmsg.InitProducerID, kerr.CoordinatorNotAvailable, false, "transaction.state.log.replication.factor"},
		{kmsg.Produce, kerr.TopicAuthorizationFailed, false, `lacks the ACL Write on the topic "leat_sinks"`},
		{kmsg.Produce, kerr.TopicAuthorizationFailed, true, "lacks the ACL Write on the topic"},
		{kmsg.Produce, kerr.TransactionalIDAuthorizationFailed, true, "lacks the ACL Write on the transactional ID"},
		{kmsg.Produce, kerr.NotEnoughReplicas, true, "in-sync replicas"},
		{kmsg.Produce, kerr.UnknownProducerID, true, "UNKNOWN_PRODUCER_ID"},
		{kmsg.EndTxn, kerr.InvalidTxnState, true, "INVALID_TXN_STATE"},
	} {
		t.Run(fmt.Sprint(c.call.Name(), " ", c.err.Message, " ", c.opened), func(t *testing.T) {
			withRig(t, "", idRows(2), func(t *testing.T, g *rig) {
				w := g.newWriter()
				if c.opened {
					g.must(w.Open(t.Context()))
					g.refuse(c.call, c.err.Code)
					g.expectWait(writeTo(t.Context(), w, 2), c.want)
				} else {
					g.refuse(c.call, c.err.Code)
					g.expectWait(w.Open(t.Context()), c.want)
				}
				w.Close()
				g.setIntercept(nil)
				g.must(g.attempt())
				g.expectValues(g.rows...)
				g.expectDeadLetters(0, "reason")
			})
		})
	}
}

// TestUnknownSizeLimit finds the row that is too large by halving batches, since the broker does not tell its limit.
func TestUnknownSizeLimit(t *testing.T) {
	t.Parallel()
	all, small := withLargeRow()
	withRig(t, "", all, func(_ *testing.T, g *rig) {
		g.locked(func() { g.createTopic("out", 1, smallLimit) })
		g.setIntercept(func(q kmsg.Request, serve func() kmsg.Response) kmsg.Response {
			a := serve()
			if described, ok := a.(*kmsg.DescribeConfigsResponse); ok {
				described.Resources[0].ErrorCode, described.Resources[0].Configs = kerr.TopicAuthorizationFailed.Code, nil
			}
			return a
		})
		g.must(g.attempt())
		g.expectValues(small...)
		g.expectDeadLetters(1, "too large")
	})
}

func TestRaisedSizeLimit(t *testing.T) {
	t.Parallel()
	all, _ := withLargeRow()
	withRig(t, "", all, func(t *testing.T, g *rig) {
		g.locked(func() { g.createTopic("out", 1, smallLimit) })
		w := g.open()
		g.locked(func() { g.topics["out"].settings = map[string]string{maxMessageBytes: "100000"} })
		g.must(writeTo(t.Context(), w, len(all)))
		g.expectValues(slices.Sorted(slices.Values(all))...)
	})
}

func TestRefusedRowIsNotPassed(t *testing.T) {
	t.Parallel()
	all, _ := withLargeRow()
	for policy, code := range map[sink.Policy]string{sink.Stop: "row_failed", sink.Wait: sink.CodeRefused} {
		withRig(t, "", all, func(t *testing.T, g *rig) {
			g.locked(func() { g.createTopic("out", 1, smallLimit) })
			w := g.open()
			w.OnRefusal = policy
			if err := writeTo(t.Context(), w, len(all)); fault.CodeOf(err) != code || w.Saved.From != 3 {
				t.Errorf("the progress is at %d, and the error is %v", w.Saved.From, err)
			}
			g.expectValues(all[:3]...)
		})
	}
}

func TestCreatedTopics(t *testing.T) {
	t.Parallel()
	for members, want := range map[string][]string{"": {positionsTopic, "out"}, atLeastOnceMember: {"out"}} {
		withRig(t, members, nil, func(t *testing.T, g *rig) {
			if _, err := g.driver.Probe(t.Context(), "q", &g.sink); err != nil {
				t.Fatal(err)
			}
			g.locked(func() {
				if len(g.topics) > 0 {
					t.Error("the probe has created topics")
				}
			})
			g.must(g.driver.Prepare(t.Context(), &g.sink))
			g.locked(func() {
				if got := slices.Sorted(maps.Keys(g.topics)); !slices.Equal(got, want) {
					t.Errorf("the topics are %q, want %q", got, want)
				}
				if p := g.topics[positionsTopic]; p != nil && (len(p.partitions) != 1 || p.settings[cleanupPolicy] != "compact") {
					t.Errorf("the positions have %d partitions and the settings %v", len(p.partitions), p.settings)
				}
			})
		})
	}
}
