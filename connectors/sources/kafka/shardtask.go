package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"leat/internal/taskgroup"
	"leat/queries/node/supervisor"
	"leat/queries/source"
	"leat/queries/source/confirmation"
)

const (
	// tickEvery is the interval at which a task looks for partitions that have been added or moved, and reports.
	tickEvery = 500 * time.Millisecond
	// growthPause is how long a topic waits after it has grown. Queries learn of the new partitions meanwhile, so the
	// old ones do not move the watermark past their first records.
	growthPause = time.Second
)

// errPlacement ends a copier whose shard has got or lost partitions.
var errPlacement = errors.New("the partitions of the shard have changed")

// shardTask copies the partitions of one revision of a source in one shard. It starts a new copier after each error.
type shardTask struct {
	*driver
	entry         *source.Entry
	shard         uint64
	mirrors       []*mirror // that have not stopped
	confirmations *confirmation.Publisher
	growth        map[*mirror]growth
	failure       string // of the last copier, until a later one makes progress
}

// growth has the highest number of partitions that a task has seen of a topic.
type growth struct {
	partitions  int32
	pausedUntil time.Time
}

// place identifies a partition of a mirror.
type place struct {
	mirror  *mirror
	topicID uint64
	index   int32
}

func (d *driver) newShardTask(e *source.Entry, shard uint64) *shardTask {
	return &shardTask{
		driver: d, entry: e, shard: shard, mirrors: followedMirrors(e), growth: map[*mirror]growth{},
		confirmations: confirmation.NewPublisher(d.host.Docs, d.host.Node, shard, e.Spec.Name),
	}
}

// run returns when ctx has ended.
func (t *shardTask) run(ctx context.Context) {
	background := taskgroup.New(ctx)
	defer background.Close()
	publish := sync.OnceFunc(func() { background.Go(t.confirmations.Run) })
	_ = t.host.Node.Retry(ctx, supervisor.Attempts{ // it fails only when ctx ends
		Name: fmt.Sprintf("source %q in shard %d", t.entry.Spec.Name, t.shard),
		Try: func() (progressed bool, err error) {
			places, err := t.awaitPlaces(ctx)
			if err != nil {
				return false, err
			}
			publish()
			c := &copier{shardTask: t, places: places}
			err = c.run(ctx)
			return c.progressed || errors.Is(err, errPlacement), err
		},
		Failed: t.failed,
	})
}

func (t *shardTask) failed(err error, backoff time.Duration) time.Duration {
	if errors.Is(err, errPlacement) {
		return 0
	}
	// Errors are normal while a partition moves or the shard elects a leader, unless they last.
	if message := source.OneLine(err); backoff > time.Second && message != t.failure {
		if t.failure == "" {
			t.host.Node.Logger.Warn("sources: copying has failed and is tried again", "source", t.entry.Spec.Name,
				"shard", t.shard, "err", err)
		}
		t.failure = message
	}
	return min(backoff, time.Second)
}

// awaitPlaces waits until the shard has partitions. It also waits briefly for topics that are still being created.
func (t *shardTask) awaitPlaces(ctx context.Context) ([]place, error) {
	for pause := 5 * time.Millisecond; ; pause = min(pause*3/2, tickEvery) {
		var ids []uint64
		for _, name := range t.entry.Topics() {
			if topic, _ := t.host.Topics.Topic(name); topic.Mirrored {
				ids = append(ids, topic.ID)
			}
		}
		if places := t.placement(); places != nil && (len(ids) == len(t.entry.Tables) || pause == tickEvery) {
			for _, p := range places { // their topics may have been created since
				ids = append(ids, p.topicID)
			}
			t.confirmations.Keep(slices.Compact(ids))
			return places, nil
		}
		if !t.host.Node.Sleep(ctx, pause) {
			return nil, ctx.Err()
		}
	}
}

// placement returns the partitions in the shard.
func (t *shardTask) placement() (places []place) {
	for _, m := range t.mirrors {
		topic, _ := t.host.Topics.Topic(m.local)
		if !topic.Mirrored {
			continue
		}
		t.noteGrowth(m, topic.Partitions)
		for index := range topic.Partitions {
			if at, ok := t.host.Topics.Locate(m.local, index); ok && at.Shard == t.shard {
				places = append(places, place{m, topic.ID, index})
			}
		}
	}
	return places
}

func (t *shardTask) noteGrowth(m *mirror, partitions int32) {
	if seen, ok := t.growth[m]; !ok {
		t.growth[m] = growth{partitions: partitions}
	} else if partitions > seen.partitions {
		t.growth[m] = growth{partitions, t.host.Node.Clock.Now().Add(growthPause)}
	}
}

// lacksPartitions reports whether Kafka has more partitions than a mirror. Queries cannot know that, so records or
// confirmations of the others would close incomplete windows.
func (t *shardTask) lacksPartitions(m *mirror) bool {
	topic, _ := t.host.Topics.Topic(m.local)
	return topic.Mirrored && topic.Partitions < t.growth[m].partitions
}
