package kafka

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"leat/internal/taskgroup"
	"leat/log/bus"
	"leat/queries/source"
)

const (
	// watchEvery is the interval at which a source checks that Kafka answers, and commits its offsets there.
	watchEvery = 2 * time.Second
	// recommitEvery keeps unchanged offsets from expiring in Kafka.
	recommitEvery = time.Minute
	// Settings and schemas are compared every followEvery, and less often in a source with many topics.
	followEvery    = 10 * time.Second
	followPerTopic = 200 * time.Millisecond
	// warnAfter is the number of successive failures from which a chore gives a warning.
	warnAfter = 2
)

// upkeep does the work of a source that concerns all shards. No record waits for it.
type upkeep struct {
	*driver
	source.Run
	kafka   *client
	mirrors []*mirror                // that have not stopped
	latest  atomic.Pointer[metadata] // nil while Kafka does not answer

	// These belong to commitOffsets.
	committed   offsets
	committedAt time.Time

	mu       sync.Mutex
	warnings map[string]string // by chore
}

func (d *driver) Run(ctx context.Context, r source.Run) error {
	if err := d.host.CheckCurrent(ctx, r.Entry); err != nil {
		return err
	}
	if err := d.Provide(ctx, r.Entry, nil); err != nil || r.Entry.Paused {
		return err
	}
	if err := d.host.CheckConnection(&r.Entry.Spec); err != nil {
		return err
	}
	kafka, err := d.sharedClient(r.Entry.Spec.Connection)
	if err != nil {
		return err
	}
	u := &upkeep{driver: d, Run: r, kafka: kafka, mirrors: followedMirrors(r.Entry), warnings: map[string]string{}}
	u.watch(ctx)
	chores := taskgroup.New(ctx)
	defer chores.Close()
	slowly := max(followEvery, time.Duration(len(u.mirrors))*followPerTopic)
	chores.Go(u.repeated("partitions", watchEvery, u.followPartitions))
	chores.Go(u.repeated("offsets", watchEvery, u.commitOffsets))
	chores.Go(u.repeated("retention", slowly, u.followRetention))
	schemas := u.newSchemaPoll()
	chores.Go(u.repeated("schemas", schemas.interval(), schemas.step))
	for d.host.Node.Sleep(ctx, watchEvery) {
		u.watch(ctx)
	}
	return ctx.Err()
}

// watch reports whether Kafka answers, and the warnings of the chores.
func (u *upkeep) watch(ctx context.Context) {
	now, err := u.kafka.metadataOf(ctx, mirrorsOf(u.Entry))
	if ctx.Err() != nil {
		return
	}
	answered := u.latest.Swap(now) != nil
	if err != nil {
		if answered {
			u.Logger.Warn("sources: Kafka does not answer", "err", err)
		}
		u.Report(source.Condition{Error: source.OneLine(err)})
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.Report(source.Condition{Warning: strings.Join(slices.Sorted(maps.Values(u.warnings)), "; ")})
}

// repeated returns a loop that does a chore while Kafka answers, and turns its lasting error into a warning.
func (u *upkeep) repeated(
	name string, every time.Duration, chore func(context.Context, *metadata) error,
) func(context.Context) {
	once := func(ctx context.Context) (err error) {
		defer u.host.Node.Recover(fmt.Sprintf("%s of source %q", name, u.Entry.Spec.Name), &err)
		if now := u.latest.Load(); now != nil && len(u.mirrors) > 0 {
			return chore(ctx, now)
		}
		return nil
	}
	return func(ctx context.Context) {
		for failures := 0; ctx.Err() == nil; u.host.Node.Sleep(ctx, every) {
			err := once(ctx)
			u.mu.Lock()
			failures++
			if err == nil {
				failures = 0
				delete(u.warnings, name)
			} else if failures >= warnAfter {
				u.warnings[name] = source.OneLine(err)
			}
			u.mu.Unlock()
		}
	}
}

func (u *upkeep) followPartitions(ctx context.Context, now *metadata) error {
	return u.grow(ctx, u.mirrors, now)
}

// commitOffsets shows the positions to Kafka's lag monitors. The source never reads them back.
func (u *upkeep) commitOffsets(ctx context.Context, now *metadata) error {
	at, clock := offsets{}, u.host.Node.Clock.Now()
	for _, m := range u.mirrors {
		if m.replacement(now) != "" {
			continue
		}
		for _, p := range now.partitionsOf(m.remote) {
			if stored, err := loadPosition(u.host, m, p.index); err == nil { // the status reports the shard
				at[p] = stored.Offset
			}
		}
	}
	if len(at) == 0 || maps.Equal(at, u.committed) && clock.Sub(u.committedAt) < recommitEvery {
		return nil
	}
	group := u.kafka.connection.Names().GroupPrefix + u.Entry.Spec.Name
	if err := u.kafka.commit(ctx, now, group, at); err != nil {
		return fmt.Errorf("lag monitors do not see the source, because it cannot commit to the group %q: %w", group, err)
	}
	u.committed, u.committedAt = at, clock
	return nil
}

// followRetention stores the policies that have changed in Kafka. The next run applies them.
func (u *upkeep) followRetention(ctx context.Context, now *metadata) (err error) {
	changed := map[string]bus.Retention{}
	for i, settings := range u.kafka.settings(ctx, u.mirrors) {
		switch m := u.mirrors[i]; {
		case now.partitions(m.remote) == 0 || m.replacement(now) != "":
		case settings.Err == nil && retentionOf(settings.Named) != m.Retention:
			changed[m.remote] = retentionOf(settings.Named)
		case settings.Err != nil && !m.spec.hasRetention():
			err = fmt.Errorf("the retention of topic %q may be outdated: %w", m.local, settings.Err)
		}
	}
	if len(changed) == 0 {
		return err
	}
	// The settings may be those of a new topic with the same name, and must not delete the records of the old one.
	if now, err = u.kafka.metadataOf(ctx, u.mirrors); err != nil {
		return err
	}
	return u.changeOrigins(ctx, u.mirrors, func(m *mirror) (ok bool) {
		m.Retention, ok = changed[m.remote]
		return ok && m.replacement(now) == ""
	})
}
