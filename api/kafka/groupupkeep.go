package kafka

import (
	"context"
	"errors"
	"time"

	"leat/api/groups"
	"leat/api/kafka/coordinator"
	"leat/log/bus"
)

const (
	// takeOverEvery is how often a node looks for shards whose groups it has begun to coordinate.
	takeOverEvery = time.Second
	// keepEmptyFor is how long a group without members and offsets is kept at least, and how often a node looks for such
	// groups. Kafka does the same.
	keepEmptyFor = 10 * time.Minute
)

// groupUpkeep looks after the groups that no client asks for.
type groupUpkeep struct {
	store  *groupStore
	groups *coordinator.Groups
}

// run does the upkeep until ctx ends. Whatever fails is tried again in the next round. now returns the node's time.
func (u groupUpkeep) run(ctx context.Context, now func() time.Time) {
	takeOver, expiry := time.NewTicker(takeOverEvery), time.NewTicker(keepEmptyFor)
	defer takeOver.Stop()
	defer expiry.Stop()
	taken := make(map[uint64]uint64) // by shard, the term in which its groups were loaded
	for {
		select {
		case <-ctx.Done():
			return
		case <-takeOver.C:
			for shard, term := range u.store.shards() {
				if taken[shard] == term {
					continue
				}
				if err := u.takeOver(ctx, shard); err == nil {
					taken[shard] = term
				} else if current := u.store.shards()[shard]; current == term && ctx.Err() == nil {
					u.store.warn("the groups of a shard could not be loaded", "shard", shard, "error", err)
				}
			}
		case <-expiry.C:
			if err := u.deleteEmpty(ctx, now().Add(-keepEmptyFor)); err != nil && ctx.Err() == nil {
				u.store.warn("empty groups could not be deleted", "error", err)
			}
		}
	}
}

// takeOver loads the groups of a shard that have members, so that those that never come back time out.
func (u groupUpkeep) takeOver(ctx context.Context, shard uint64) (failed error) {
	ctx, cancel := context.WithTimeout(ctx, groupTimeout)
	defer cancel()
	load := func(group string, _ bus.Doc) {
		if _, code := u.groups.Describe(ctx, group); code != coordinator.OK {
			failed = code
		}
	}
	announced := u.store.scan(ctx, shard, groups.ClientsPrefix, load)
	recorded := u.store.scan(ctx, shard, recordPrefix, func(group string, d bus.Doc) {
		if len(decodeRecord(d).Members) > 0 {
			load(group, d)
		}
	})
	return errors.Join(announced, recorded, failed)
}

// deleteEmpty deletes the groups that have no offsets, and have had no members since a time. Console consumers leave
// such a group behind with each run.
func (u groupUpkeep) deleteEmpty(ctx context.Context, before time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, keepEmptyFor/10)
	defer cancel()
	var empty []string
	for shard := range u.store.shards() {
		err := u.store.scan(ctx, shard, recordPrefix, func(group string, d bus.Doc) {
			if d.UpdatedMs < before.UnixMilli() && len(decodeRecord(d).Members) == 0 {
				empty = append(empty, group)
			}
		})
		if err != nil {
			return err
		}
	}
	if len(empty) == 0 {
		return nil
	}
	committed, err := u.store.namesWithOffsets(func(string) bool { return true })
	if err != nil {
		return err
	}
	for _, group := range empty {
		if committed[group] {
			continue
		}
		code := u.groups.Delete(ctx, group, func(ctx context.Context, _ bool) error { return u.store.delete(ctx, group) })
		if code == coordinator.NotAvailable {
			return code
		}
	}
	return nil
}
