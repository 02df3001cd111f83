package consumergroups

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

// copier commits each offset in a transaction that also writes it to the partition, as a record. Every copier has a
// transactional ID of its own, so only the group fences it from the others.
type copier struct {
	cluster  *sim.Cluster
	at       *sim.Client
	producer *kafkaclient.Transactor // nil after a failure
}

func (c *copier) prepare() (err error) {
	if c.producer == nil {
		c.producer, err = kafkaclient.NewTransactor(c.cluster, c.at, "copier-"+c.at.Host.IP(), 10*time.Second)
	}
	return err
}

func (c *copier) Commit(claim kafkaclient.Claim, offset int64) error {
	err := c.producer.Produce(claim.Topic, claim.Partition, fmt.Append(nil, offset))
	if err == nil {
		err = c.producer.SendOffset(claim, offset)
	}
	if err == nil {
		// A member that gets the partition meanwhile has to wait for the pending offset.
		time.Sleep(time.Duration(c.at.Rand.Int64N(int64(500 * time.Millisecond))))
		err = c.producer.End(kgo.TryCommit)
	}
	if err != nil {
		c.producer = nil
	}
	return err
}

// copies is a read_committed consumer. It checks that each partition has the records 1, 2, 3, …
type copies struct {
	*kafkaclient.Consumer
	cluster *sim.Cluster
	last    [partitions]int64
}

func readCopies(c *sim.Cluster, topic string) *copies {
	r, name := &copies{cluster: c}, "kafka/"+topic+"/consumer"
	r.Consumer = kafkaclient.NewConsumer(c, name, kgo.ReadCommitted(), r.add, topic)
	c.Go(name, 500*time.Millisecond, r.step)
	return r
}

func (r *copies) add(record *kgo.Record) {
	r.last[record.Partition]++
	if want := fmt.Sprint(r.last[record.Partition]); string(record.Value) != want {
		r.cluster.Fatalf("%s/%d has the copy %s, want %s", record.Topic, record.Partition, record.Value, want)
	}
}

// step reads a new copy in every partition.
func (r *copies) step(*sim.Client) error {
	before := r.last
	return r.Poll(func() error {
		for p, last := range r.last {
			if last == before[p] {
				return fmt.Errorf("partition %d has no copy after %d", p, last)
			}
		}
		return nil
	})
}

// check waits until there is exactly one copy for each committed offset.
func (r *copies) check(offsets [partitions]int64) {
	defer r.Close()
	testenv.Succeeds(r.cluster.T, "the copies match the offsets", func() error {
		return r.Poll(func() error {
			if r.last != offsets {
				return fmt.Errorf("the last copies are %v, and the offsets %v", r.last, offsets)
			}
			return nil
		})
	})
}
