package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"leat/log/bus"
	"leat/queries/source"
)

const (
	// replicationLag is how long an instance of a registry may lack a schema that another one has registered.
	replicationLag = 1500 * time.Millisecond
	// loadingTime is how long a registry may deny schemas after a restart, while it loads them.
	loadingTime = 5 * time.Minute
	// repeatPause precedes a lookup for IDs that the registry did not know before. It limits the rate of requests.
	repeatPause = time.Second
	// maxDoubtPause limits the pause before a lookup is repeated because its answer was not believed.
	maxDoubtPause = 20 * time.Second
	// maxWitnesses limits the copied IDs that the registry is asked for, to see whether it has lost its schemas.
	maxWitnesses = 8
)

const addWithoutRegistry = `remove the topic from the source and add it with "registry": false`

// resolve looks for the IDs of a lookup. Those that the table lacks afterwards are unknown to the registry.
//
// That verdict cannot be undone, and a registry that has restarted answers like an empty one until it has loaded its
// schemas. So the verdict needs evidence that the registry is complete. Without it, resolve fails and is called again.
func (t *translator) resolve(ctx context.Context, l *lookup) error {
	if l.began.IsZero() {
		l.began, l.keyChecks = t.host.Node.Clock.Now(), t.keyChecks.Load()
	}
	if err := t.update(ctx, func() error { return nil }); err != nil || !l.isOpen(t.table.Load()) {
		return err
	}
	if pause := l.pause(t.table.Load(), t.host.Node.Clock.Now()); pause > 0 && !t.host.Node.Sleep(ctx, pause) {
		return ctx.Err()
	}
	if len(l.values) > 0 { // another node may have translated an ID that the registry has forgotten since
		limited, cancel := context.WithTimeout(ctx, source.StepTime)
		defer cancel()
		if err := t.host.Topics.Barrier(limited, bus.MetaShard); err != nil {
			return err
		}
	}
	err := t.update(ctx, func() error { return t.ask(ctx, l, false) })
	if err != nil || !l.deservesRetry(t.table.Load()) {
		return err
	}
	if !t.host.Node.Sleep(ctx, replicationLag) {
		return ctx.Err()
	}
	return t.update(ctx, func() error { return t.ask(ctx, l, true) })
}

// pause returns the time to wait before the registry is asked.
func (l *lookup) pause(table *idTable, now time.Time) time.Duration {
	switch {
	case l.doubted:
		return min(now.Sub(l.began)/4, maxDoubtPause)
	case l.repeats && !l.deservesRetry(table):
		return repeatPause
	}
	return 0
}

// ask adds the IDs of a lookup that the registry knows to the draft. again is true for the retry after replicationLag.
func (t *translator) ask(ctx context.Context, l *lookup, again bool) error {
	// The partitions of a topic share the answers about keys. One that was requested after the fetch is recent enough.
	if len(l.values) > 0 || l.deservesRetry(t.draft) || t.lastKeyCheck <= l.keyChecks {
		check := t.keyChecks.Add(1)
		if err := t.find(ctx, l); err != nil {
			return err
		}
		if err := t.checkVerdict(ctx, l); err != nil {
			l.doubted = true
			return err
		}
		t.lastKeyCheck = check
	}
	if err := t.checkCollisions(l); err != nil {
		l.doubted = true
		return err
	}
	l.keysChecked = true
	if again || !l.deservesRetry(t.draft) {
		t.draft.addPlainKeys(l.keys)
	}
	return nil
}

func (t *translator) find(ctx context.Context, l *lookup) error {
	if err := t.copySubject(ctx, keySuffix); err != nil || len(l.values) == 0 {
		return err
	}
	if err := t.copySubject(ctx, valueSuffix); err != nil {
		return err
	}
	return t.copyOthers(ctx, l)
}

// mayBeNumbers reports whether nothing suggests that the values of a lookup have schema IDs.
func (t *translator) mayBeNumbers(l *lookup) bool {
	return !l.notLongs && !l.anyTopic && len(t.draft.values) == 0
}

// isOfTopic reports whether the registry has an ID of values under a subject that Confluent's strategies choose for the
// topic. If the values may have that schema nevertheless, the partition waits at their record.
func (t *translator) isOfTopic(ctx context.Context, l *lookup, id uint32) (bool, error) {
	if l.anyTopic {
		return true, nil
	}
	subjects, err := t.remote.SubjectsOf(ctx, int(id))
	if err != nil {
		return false, err
	}
	ofAnyTopic := len(subjects) == 0 // the registry does not tell
	for _, subject := range subjects {
		name, isPrefixed := strings.CutPrefix(subject, t.mirror.remote+"-")
		if isPrefixed && !strings.Contains(name, "-") {
			return true, nil
		}
		ofAnyTopic = ofAnyTopic || !strings.Contains(subject, "-") // it is named after a record type
	}
	if ofAnyTopic != t.mayBeNumbers(l) {
		return ofAnyTopic, nil
	}
	return false, l.postpone(id, fmt.Errorf(`the next value begins like the schema ID %d, which the registry has only `+
		`under %q. If it has that schema, give the topic "registry": true. Otherwise %s`, id, subjects, addWithoutRegistry))
}

// checkCollisions keeps an unknown ID of values from being copied if readers would take it for that of a local schema.
func (t *translator) checkCollisions(l *lookup) (err error) {
	for _, id := range slices.Clone(l.values) {
		if _, known := t.draft.values[id]; known || t.mayBeNumbers(l) {
			continue
		}
		if _, missing := t.local.ByID(int(id)); missing == nil {
			err = cmp.Or(err, l.postpone(id, fmt.Errorf("the registry of Kafka %q does not know the schema ID %d of the "+
				`next value, and here it stands for another schema. Restore the schema, or %s or with a later "start"`,
				t.connection, id, addWithoutRegistry)))
		}
	}
	return err
}

// checkVerdict returns an error if the registry has denied IDs of a lookup, and may be incomplete. It sets l.untilMs.
func (t *translator) checkVerdict(ctx context.Context, l *lookup) error {
	l.untilMs = math.MaxInt64
	if !l.isOpen(t.draft) {
		return nil
	}
	now := t.host.Node.Clock.Now()
	copied := slices.Concat(slices.Collect(maps.Keys(t.draft.keys)), slices.Collect(maps.Keys(t.draft.values)))
	if len(copied) > 0 {
		slices.Sort(copied)
		slices.Reverse(copied)
		return t.checkWitnesses(ctx, l, slices.Compact(copied), now)
	}
	// Records without a timestamp, or with one in the future, are at least as old as the lookup.
	if now.Sub(l.began) < loadingTime {
		l.untilMs = now.Add(-loadingTime).UnixMilli()
	}
	if l.firstID != 0 && l.firstMs > l.untilMs {
		return fmt.Errorf("the registry of Kafka %q does not know the schema ID %d, and may still be loading its schemas. "+
			`The record is copied unchanged when it is five minutes old. If the values have no schema IDs, %s`,
			t.connection, l.firstID, addWithoutRegistry)
	}
	return nil
}

// checkWitnesses asks for IDs that were copied earlier, in descending order. A registry loads the highest one last. If
// it denies that for longer than loadingTime, the schema has been deleted, and any other one will do.
func (t *translator) checkWitnesses(ctx context.Context, l *lookup, copied []uint32, now time.Time) error {
	for i, id := range copied[:min(len(copied), maxWitnesses)] {
		known, err := t.remote.Knows(ctx, int(id), t.mirror.remote+valueSuffix)
		if known && i == 0 {
			t.deniedSince = time.Time{}
		}
		if known || err != nil {
			return err
		}
		if t.deniedSince.IsZero() {
			t.deniedSince = now
		}
		if now.Sub(t.deniedSince) < loadingTime {
			break
		}
		if !lacksAny(t.draft.values, l.values) && (len(t.draft.keys) == 0 || !lacksAny(t.draft.keys, l.newKeys)) {
			return nil // keys that probably have no schema must not wait for good
		}
	}
	return fmt.Errorf("the registry of Kafka %q knows neither the schema ID of the next record nor the ID %d, which it "+
		"had earlier, so it may still be loading its schemas. If it has lost them, restore them, or remove the topic from "+
		"the source and add it again", t.connection, copied[0])
}
