package kafka

import (
	"context"
	"slices"
	"time"

	"leat/queries/source"
	"leat/queries/spec/sqltable"
)

// sampleTime limits AwaitSample, and with it the request that creates a source. After it, columns are inferred from the
// records that have arrived.
const sampleTime = 3 * time.Second

// AwaitSample waits until each mirror has enough records to infer its columns from, or all that Kafka has. These also
// bring the schemas that the topic's own subject lacks.
func (d *driver) AwaitSample(ctx context.Context, e *source.Entry, topics []string) {
	ctx, cancel := context.WithTimeout(ctx, sampleTime)
	defer cancel()
	mirrors := slices.DeleteFunc(followedMirrors(e), func(m *mirror) bool { return !slices.Contains(topics, m.local) })
	if len(mirrors) == 0 || e.Paused {
		return
	}
	goals, _ := d.findGoals(ctx, e, mirrors) // the status reports that error
	for pause := firstPoll; ; pause = min(2*pause, lastPoll) {
		for len(goals) > 0 && (d.reached(goals[0], true) || d.hasSample(goals[0].mirror)) {
			goals = goals[1:]
		}
		if len(goals) == 0 || d.checkFollowed(e.Spec.Name, mirrors) != nil || !d.host.Node.Sleep(ctx, pause) {
			return
		}
	}
}

func (d *driver) hasSample(m *mirror) bool {
	topic, _ := d.host.Topics.Topic(m.local)
	records := 0
	for number := int32(0); number < topic.Partitions && records < sqltable.SampleRows; number++ {
		p, _ := d.host.Topics.Partition(m.local, number) // one that cannot be reached counts as empty
		records += int(p.Next)
	}
	return records >= sqltable.SampleRows
}
