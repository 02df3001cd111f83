package queue

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"leat/tests/history"
	"leat/tests/sim"
)

const (
	orderedPath  = "/broker/queue/ordered/workers"
	orderedLease = 2 * time.Second
	orderedDelay = 3 * time.Second
	orderedKeys  = 6
)

// keyedJob is a message of the ordered queue.
type keyedJob struct {
	position
	Key, Receipt string
	TimeMs       int64 `json:"time_ms"`
}

// sentJob is what the clients know about a job whose append was confirmed.
type sentJob struct {
	key      string
	notUntil time.Time // zero if it has no delay
}

// orderedJobs checks a queue with delays, an order per key, and dead letters that are sent again.
type orderedJobs struct {
	mu       sync.Mutex
	sent     map[position]sentJob
	released map[position]bool     // a worker has tried to acknowledge it or to give it up
	done     map[position]bool     // an acknowledgement may have succeeded
	running  map[string]*activeJob // by key
	retried  int
}

// activeJob is a job whose lease cannot end before a time, unless its worker ends it.
type activeJob struct {
	keyedJob
	until time.Time
}

func startOrdered(c *sim.Cluster) (check func()) {
	c.CreateTopic("ordered", 2)
	c.Complete("the queue is ordered", func(client *history.Client) error {
		settings := fmt.Sprintf(`{"ordered":true,"max_attempts":1000,"lease_ms":%d,"backoff_ms":[50,500]}`,
			orderedLease.Milliseconds())
		_, err := client.Do("PUT", orderedPath, settings, new(struct{}))
		return err
	})
	j := &orderedJobs{
		sent: map[position]sentJob{}, released: map[position]bool{}, done: map[position]bool{},
		running: map[string]*activeJob{},
	}
	c.GoRecorder("queue/ordered producer", time.Second, j.produce)
	c.GoRecorder("queue/retry", 2*time.Second, j.retry)
	for range 2 {
		c.GoRecorder("queue/ordered worker", 400*time.Millisecond, j.work)
	}
	return func() {
		c.Complete("all ordered jobs are acknowledged", func(client *history.Client) error {
			return errors.Join(j.retry(client), j.work(client), j.checkDone(), checkNoLag(client, "ordered"))
		})
		c.Logf("queue: %d ordered jobs, %d sent again", len(j.done), j.retried)
	}
}

func (j *orderedJobs) produce(c *history.Client) error {
	var stored position
	job := sentJob{key: fmt.Sprint("k", c.Rand.IntN(orderedKeys))}
	path := "/broker/topics/ordered/produce?key=" + job.key
	if c.Rand.IntN(4) == 0 {
		path, job.notUntil = fmt.Sprint(path, "&delay_ms=", orderedDelay.Milliseconds()), time.Now().Add(orderedDelay)
	}
	if _, err := c.Do("POST", path, "job", &stored); err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.sent[stored] = job
	return nil
}

func (j *orderedJobs) retry(c *history.Client) error {
	var answer struct{ Retried, Left int }
	_, err := c.Do("POST", "/broker/retry", `{"topic":"ordered","group":"workers"}`, &answer)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.retried += answer.Retried
	return err
}

// work takes jobs, and abandons the rest of them after an error.
func (j *orderedJobs) work(c *history.Client) error {
	var page struct{ Messages []keyedJob }
	until := time.Now().Add(orderedLease)
	_, err := c.Do("GET", orderedPath+"?limit=4&wait_ms=100", "", &page)
	for _, job := range page.Messages {
		if j.begin(c, &activeJob{job, until}) {
			checkDue(c, job)
		}
	}
	for i := 0; i < len(page.Messages) && err == nil; i++ {
		time.Sleep(time.Duration(c.Rand.IntN(200)) * time.Millisecond)
		job := page.Messages[i]
		switch c.Rand.IntN(12) {
		case 0: // the lease expires
		case 1:
			err = j.end(c, job, "/broker/nack", "")
		case 2, 3:
			err = j.end(c, job, "/broker/nack", `,"give_up":true`)
		default:
			err = j.end(c, job, "/broker/ack", "")
		}
	}
	return err
}

// begin checks the order of a leased job, and reports whether the job seems to be early.
func (j *orderedJobs) begin(c *history.Client, job *activeJob) (early bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for p, other := range j.sent {
		if other.key == job.Key && p.Offset < job.Offset && !j.released[p] {
			c.Fail(fmt.Errorf("job %+v is leased before %+v", job.keyedJob, p))
		}
	}
	if now := time.Now(); now.Before(job.until) {
		if other := j.running[job.Key]; other != nil && now.Before(other.until) && other.position != job.position {
			c.Fail(fmt.Errorf("job %+v runs beside %+v", job.keyedJob, other.keyedJob))
		}
		j.running[job.Key] = job
	}
	return time.Now().Before(j.sent[job.position].notUntil)
}

// checkDue compares the delay of a job with the log time, which may be ahead of the clients' clock. It gets that from a
// record that it appends.
func checkDue(c *history.Client, job keyedJob) {
	var probe position
	var page struct{ Messages []keyedJob }
	_, err := c.Do("POST", fmt.Sprint("/broker/topics/ordered/produce?partition=", job.Partition), "probe", &probe)
	if err == nil {
		path := fmt.Sprintf("/broker/consume/ordered/probe/%d?time=1&limit=1&offset=%d", job.Partition, probe.Offset)
		_, err = c.Do("GET", path, "", &page)
	}
	if err == nil && len(page.Messages) > 0 && page.Messages[0].TimeMs < job.TimeMs+orderedDelay.Milliseconds() {
		c.Fail(fmt.Errorf("job %+v is leased before the log time %d", job, page.Messages[0].TimeMs))
	}
}

func (j *orderedJobs) end(c *history.Client, job keyedJob, path, more string) error {
	acknowledges := path == "/broker/ack"
	j.mu.Lock()
	if own := j.running[job.Key]; own != nil && own.Receipt == job.Receipt {
		delete(j.running, job.Key)
	}
	j.released[job.position] = j.released[job.position] || acknowledges || more != ""
	j.mu.Unlock()
	var answer struct{ Settled int }
	_, err := c.Do("POST", path, fmt.Sprintf(`{"receipts":[%q]%s}`, job.Receipt, more), &answer)
	j.mu.Lock()
	defer j.mu.Unlock()
	if acknowledges && (answer.Settled == 1 || err != nil) {
		j.done[job.position] = true
	}
	return err
}

func (j *orderedJobs) checkDone() error {
	for p := range j.sent {
		if !j.done[p] {
			return fmt.Errorf("no worker has acknowledged job %+v", p)
		}
	}
	return nil
}
