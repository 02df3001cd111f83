package commands

import "testing"

func TestApplyQueues(t *testing.T) {
	t.Parallel()
	d, empty := newDeployment(t), newDeployment(t)
	empty.dir = d.dir
	d.want(0, "dead letters go to failed after 8 attempts",
		"queue", "set", "jobs", "mail", "--attempts", "8", "--backoff", "1s,1m", "--dead-topic", "failed")
	d.want(0, "", "export", "DIR")
	d.want(0, "no changes", "diff", "DIR")
	empty.want(0, "applied", "apply", "DIR")
	empty.want(0, "no changes", "diff", "DIR")
	empty.want(0, "the settings of the queue say 8", "queue", "take", "jobs", "mail", "--attempts", "1")

	d.write("topics/jobs.json", `{"queues":{"a":{"dead_topic":"failed"},"b":{"dead_topic":"failed"}}}`)
	d.want(1, "the dead letters of another queue", "apply", "DIR")
	d.write("topics/jobs.json", `{"queues":{"other":{"ordered":true}}}`)
	d.want(4, "alter topic jobs", "diff", "DIR")
	d.want(0, "applied", "apply", "DIR")
	d.want(0, "no changes", "diff", "DIR")
	d.want(0, "the settings of the queue say 5", "queue", "take", "jobs", "other", "--attempts", "1")
	d.want(0, "dead letters go to failed", "queue", "set", "jobs", "third", "--dead-topic", "failed")
}

// TestOrderedQueueKeepsItsPartitions: in a new partition, a job would run beside an earlier one of its key.
func TestOrderedQueueKeepsItsPartitions(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.write("topics/jobs.json", `{"partitions":1,"queues":{"mail":{"ordered":true}}}`)
	d.want(0, "applied", "apply", "DIR")
	d.write("topics/jobs.json", `{"partitions":2,"queues":{"mail":{"ordered":true}}}`)
	d.want(1, `would break ordered queue "mail"`, "apply", "DIR")
	d.want(0, "applied", "apply", "DIR", "--allow-loss")
	d.write("topics/jobs.json", `{"partitions":3,"queues":{"mail":{"ordered":false}}}`)
	d.want(0, "applied", "apply", "DIR")
}
