// Package shared has the members of a group that share a topic over HTTP. Members fall silent, forget their records or
// leave, and the topic gains partitions.
package shared

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"leat/tests/history"
	"leat/tests/sim"
)

const (
	firstPartitions = 4
	partitions      = 6
)

// Workload checks that each record is delivered, that none is delivered again after its commit, and that only the owner
// of a partition can commit.
func Workload() sim.Workload { return sim.Workload{Name: "shared", Start: start} }

func start(c *sim.Cluster) (check func()) {
	c.CreateTopic(topic, firstPartitions)
	g := new(group)
	c.GoRecorder("shared/producer", 300*time.Millisecond, producer(5+c.Rand.IntN(60)))
	for _, name := range []string{"a", "b", "c"} {
		c.GoRecorder("shared/member", 400*time.Millisecond, member(g, name))
	}
	c.Go("shared/group", 100*time.Millisecond, sim.Grows("the number of commits", g.commitCount))
	return func() {
		c.Complete("partitions are added", producer(0))
		checkTakeover(c, g)
		last := member(g, "last")
		c.Complete("all records are received", func(client *history.Client) error {
			var status struct {
				Detail []struct {
					Next int64 `json:"next_offset"`
				}
			}
			_, err := client.Do("GET", "/broker/topics/"+topic, "", &status)
			for p, d := range status.Detail {
				if g.received[p] != d.Next {
					return errors.Join(fmt.Errorf("%d of %d in partition %d", g.received[p], d.Next, p), last(client))
				}
			}
			return err
		})
		for p, events := range g.events {
			if err := checkEvents(events); err != nil {
				c.Fatalf("%s/%d: %v", topic, p, err)
			}
		}
		c.Logf("shared: %v records, %d commits", g.received, g.commits)
	}
}

// producer returns a step that appends records, and adds partitions after a number of steps.
func producer(steps int) history.Step {
	return func(c *history.Client) error {
		if steps == 0 {
			body := fmt.Sprintf(`{"partitions":%d}`, partitions)
			if _, err := c.Do("PATCH", "/broker/topics/"+topic, body, new(any)); err != nil {
				return err
			}
		}
		steps--
		_, err := c.Do("POST", "/broker/topics/"+topic+"/produce-ndjson", "a\nb\nc", new(any))
		return err
	}
}

// member returns a step that polls and commits.
func member(g *group, prefix string) history.Step {
	incarnation := 0
	return func(c *history.Client) error {
		name := fmt.Sprint(prefix, incarnation)
		spans, outcome, err := g.poll(c, name)
		if outcome == history.Unknown {
			incarnation++ // that poll may still assign partitions to the old name, which would excuse any commit
		}
		if err != nil {
			return err
		}
		switch c.Rand.IntN(30) {
		case 0:
			time.Sleep(memberTimeout + time.Duration(c.Rand.IntN(1000))*time.Millisecond)
		case 1:
			return nil
		case 2:
			_, err = c.Do("DELETE", memberPath+name, "", new(any))
		}
		for i := 0; i < len(spans) && err == nil; i++ {
			_, err = g.commit(c, name, spans[i].partition, max(0, spans[i].last-c.Rand.Int64N(2)))
		}
		return err
	}
}

// checkTakeover checks that the records of a silent member go to another one, and that it cannot commit them then.
// There have to be uncommitted records.
func checkTakeover(c *sim.Cluster, g *group) {
	await := func(member string, wanted func(span) bool) (found span) {
		c.Complete(member+" gets records", func(client *history.Client) error {
			spans, _, err := g.poll(client, member)
			if i := slices.IndexFunc(spans, wanted); i >= 0 {
				found = spans[i]
				return nil
			}
			for _, s := range spans {
				_, err = g.commit(client, member, s.partition, s.last)
			}
			return errors.Join(fmt.Errorf("it gets %v", spans), err)
		})
		return found
	}
	held := await("silent", func(span) bool { return true })
	await("successor", func(s span) bool { return s.partition == held.partition })
	c.Complete("the commit is answered", func(client *history.Client) error {
		owned, err := g.commit(client, "silent", held.partition, held.last)
		if owned {
			c.Fatalf("a member has committed %+v after another has taken over", held)
		}
		return err
	})
}
