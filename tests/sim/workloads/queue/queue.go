// Package queue has the workers of a work queue, which acknowledge, return or forget their records.
package queue

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"leat/tests/history"
	"leat/tests/sim"
)

// Workload checks that each record is delivered until a worker acknowledges it, and never afterwards. In a second
// queue, no job may be lost, be leased before its delay is over, or run beside another one of its key.
func Workload() sim.Workload { return sim.Workload{Name: "queue", Start: start} }

type position struct{ Partition, Offset int }

type lease struct {
	position
	Attempt int
}

// jobs is what the clients know about the records.
type jobs struct {
	mu       sync.Mutex
	produced []position
	finished map[position]bool      // an acknowledgement was sent
	settled  map[position]time.Time // when one was confirmed
}

func start(c *sim.Cluster) (check func()) {
	c.CreateTopic("jobs", 3)
	checkOrdered := startOrdered(c)
	j := &jobs{finished: make(map[position]bool), settled: make(map[position]time.Time)}
	c.GoRecorder("queue/producer", 200*time.Millisecond, j.produce)
	for range 3 {
		c.GoRecorder("queue/worker", 400*time.Millisecond, j.work)
	}
	c.Go("queue/group", 100*time.Millisecond, sim.Grows("the number of acknowledged records", func() int {
		j.mu.Lock()
		defer j.mu.Unlock()
		return len(j.settled)
	}))
	return func() {
		c.Complete("a last record is produced", j.produce)
		c.Complete("a worker forgets a record", func(client *history.Client) error {
			if leases, err := j.take(client); len(leases) == 0 {
				return errors.Join(errors.New("it gets none"), err)
			}
			return nil
		})
		c.Complete("all records are acknowledged", func(client *history.Client) error {
			return errors.Join(j.work(client), j.checkFinished(), checkNoLag(client, "jobs"))
		})
		c.Logf("queue: %d records", len(j.finished))
		checkOrdered()
	}
}

func (j *jobs) produce(c *history.Client) error {
	var stored position
	path := fmt.Sprint("/broker/topics/jobs/produce?partition=", c.Rand.IntN(3))
	if _, err := c.Do("POST", path, "job", &stored); err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.produced = append(j.produced, stored)
	return nil
}

func (j *jobs) take(c *history.Client) ([]lease, error) {
	var page struct{ Messages []lease }
	called := time.Now()
	_, err := c.Do("GET", "/broker/queue/jobs/workers?limit=5&wait_ms=100&lease_ms=2000&max_attempts=100", "", &page)
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, l := range page.Messages {
		if at, ok := j.settled[l.position]; ok && at.Before(called) {
			c.Fail(fmt.Errorf("record %+v is delivered again, %s after its acknowledgement", l, time.Since(at)))
		}
	}
	return page.Messages, err
}

// work takes records, and abandons the rest of them after an error.
func (j *jobs) work(c *history.Client) error {
	leases, err := j.take(c)
	for i := 0; i < len(leases) && err == nil; i++ {
		switch c.Rand.IntN(8) {
		case 0: // the lease expires
		case 1:
			_, err = settle(c, "/broker/nack", leases[i])
		default:
			err = j.acknowledge(c, leases[i])
		}
	}
	return err
}

func (j *jobs) acknowledge(c *history.Client, l lease) error {
	settled, err := settle(c, "/broker/ack", l)
	j.mu.Lock()
	defer j.mu.Unlock()
	if settled {
		j.settled[l.position] = time.Now()
	}
	if settled || err != nil {
		j.finished[l.position] = true
	}
	return err
}

func settle(c *history.Client, path string, l lease) (settled bool, err error) {
	const body = `{"topic":"jobs","group":"workers","records":[{"partition":%d,"offset":%d,"attempt":%d}]}`
	var answer struct{ Settled int }
	_, err = c.Do("POST", path, fmt.Sprintf(body, l.Partition, l.Offset, l.Attempt), &answer)
	return answer.Settled == 1, err
}

func (j *jobs) checkFinished() error {
	for _, p := range j.produced {
		if !j.finished[p] {
			return fmt.Errorf("no worker has acknowledged record %+v", p)
		}
	}
	return nil
}

func checkNoLag(c *history.Client, topic string) error {
	var list struct {
		Groups []struct{ Partitions []struct{ Lag int } }
	}
	if _, err := c.Do("GET", "/broker/topics/"+topic+"/groups", "", &list); err != nil || len(list.Groups) != 1 {
		return errors.Join(fmt.Errorf("there are %d groups", len(list.Groups)), err)
	}
	for _, p := range list.Groups[0].Partitions {
		if p.Lag > 0 {
			return fmt.Errorf("the lags are %v", list.Groups[0].Partitions)
		}
	}
	return nil
}
