package postgres

import (
	"slices"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/catalog"
	"leat/connectors/sources/postgres/introspect"
	"leat/queries/source/store"
)

// reviewer compares the table definitions in the catalogs with the stored ones. For each difference, it decides whether
// the table needs a copy or a migration, or has to stop.
type reviewer struct {
	*session
	progress       *progress
	tables         *tableSet
	slotKeeper     *slotKeeper
	examiner       *examiner
	partitionCache *partitionCache
	migrator       *migrator
}

// observeTable reads the definition of t from the catalogs now, and acts on any change.
func (rv *reviewer) observeTable(t *table) error {
	seen, err := rv.observer.Observe(rv.ctx, t.index)
	if err != nil {
		return err
	}
	return rv.review(seen)
}

// review updates the state of each table in seen according to its new definition. The catalogs are usually ahead of the
// replication stream. So an altered table is taken out of the cut before the cut reaches the alteration, unless the cut
// has already passed it.
func (rv *reviewer) review(seen catalog.Observation) error {
	if seen.Publications.OID != rv.progress.position.Origin.Publication || seen.Publications.InsertsDropped {
		return rv.slotKeeper.restartWithNewSlot("the publication has been dropped")
	}
	for _, o := range seen.Tables {
		if t := rv.tables.all[o.Index]; o.Serial > t.seen.Serial {
			t.seen = o
			rv.partitionCache.reviewAttachments(t)
			rv.reviewName(t)
			rv.reviewMoney(t)
			rv.reviewKeyless(t)
			if err := rv.migrator.trackColumns(t); err != nil {
				return err
			}
			rv.reviewTable(t)
			rv.reviewLabels(t)
			t.reviewEnums()
			t.reviewOmitted()
			t.reviewRestriction()
			if t.suspicion == nil && t.storesAll() {
				if err := rv.examiner.loadBounds(t, o); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (rv *reviewer) reviewTable(t *table) {
	now := t.observedShape()
	switch problem := t.seen.Problem; {
	case t.detail.NeedsRequest:
	case problem != "":
		if t.state != store.Stopped || t.writer.Table().Reason != problem {
			rv.Logger.Warn("a table has stopped", "table", t.Name, "reason", problem)
			rv.tables.removeFromCut(t, store.Stopped, problem, false)
		}
	case t.state == store.Stopped:
		rv.tables.recopy(t, "the table had stopped, and can be followed again")
	case t.state == store.Waiting: // its copy must begin with the latest definition
		c := rv.tables.copyOf(t)
		if c != nil && (c.shape.difference(now) != "" || !c.shape.Versions.Equal(*now.Versions)) {
			rv.tables.endCopyOf(t)
		}
	default:
		reason := t.detail.Shape.difference(now)
		if reason == "" && t.detail.Shape.Versions == nil {
			reason = t.upgradeShape()
		}
		if reason == "" {
			reason = versionsDifference(*t.detail.Shape.Versions, t.seen.Versions)
		}
		if reason != "" {
			rv.tables.recopy(t, reason)
			break
		}
		// Changes such as NOT NULL leave the rows alone.
		if s := &t.detail.Shape; !slices.Equal(s.Columns, now.Columns) {
			s.Columns = now.Columns
			t.describe(nil)
		}
		rv.tables.reviewVersions(t)
	}
	if t.detail.Truncated != 0 && t.suspicion == nil && t.seen.Snapshot.Sees(t.detail.Truncated) {
		t.detail.Truncated = 0
		t.describe(nil)
	}
}

// versionsDifference compares two sets of catalog row versions. If they prove that the table needs a copy, it returns
// the reason, and otherwise "".
func versionsDifference(was, now introspect.Versions) string {
	switch {
	case was.Membership != now.Membership:
		return membershipChanged
	case was.Key != now.Key && (was.KeyNode == 0 || was.KeyNode != now.KeyNode):
		return keyReplaced // rows may have had the same key in between
	}
	for oid, version := range was.Types {
		if other, used := now.Types[oid]; used && other != version {
			return typesChanged
		}
	}
	return ""
}

// reviewName stores the ID and the name under which t was last observed. A copy in progress continues under the new
// name.
func (rv *reviewer) reviewName(t *table) {
	now, stored := t.seen.Trace, t.writer.Table()
	if now != (cdc.Trace{Name: stored.Name, ID: stored.ID, Renamed: stored.Renamed}) {
		if now.Renamed != "" && now.Renamed != stored.Renamed {
			rv.Logger.Info("a table has been renamed, and is still followed", "table", t.Name, "name", now.Renamed)
		}
		t.describe(func(d *store.Table) { d.ID, d.Renamed = now.ID, now.Renamed })
	}
	rv.tables.followRename(t)
}

// currencyChanged is a reason for a copy.
const currencyChanged = "the stored amounts of money have other decimal places than lc_monetary gives them"

// reviewMoney queues a copy of t if its money values are stored with other decimal places than the database now uses.
func (rv *reviewer) reviewMoney(t *table) {
	stored := t.detail.Shape.Columns
	if c := rv.tables.copyOf(t); c != nil && t.state == store.Waiting {
		stored = c.shape.Columns
	} else if t.state == store.Waiting || t.state == store.Stopped {
		return
	}
	for _, now := range t.seen.Columns {
		if now.Text.Money && slices.ContainsFunc(stored, func(was introspect.Column) bool {
			return was.Number == now.Number && was.TypeOID == now.TypeOID && was.Text.MoneyShift != now.Text.MoneyShift
		}) {
			rv.tables.recopy(t, currencyChanged)
			return
		}
	}
}

// reviewKeyless runs the checks that apply only to a table without a key.
func (rv *reviewer) reviewKeyless(t *table) {
	switch o, s := &t.seen, &t.detail.Shape; {
	case o.Problem != "" || len(o.Key) > 0:
	case s.isKeyless() && s.InsertOnly != o.InsertOnly && (t.state == store.Following || t.state == store.Copying):
		rv.tables.recopy(t, "the replica identity of the table or its declaration as insert-only has changed")
	case o.InsertOnly && s.InsertOnly && t.state == store.Following:
		rv.reviewModifications(t)
	}
}

// reviewModifications queues a copy of an insert-only table if rows have been updated or deleted since its last copy
// began. It is not called during a copy, because frequent updates would restart the copy for ever.
func (rv *reviewer) reviewModifications(t *table) {
	switch was, now := &t.detail.Shape.Modifications, t.seen.Modifications; {
	case now < *was: // the statistics have been reset, or a partition is gone
		*was = now
		t.describe(nil)
	case now > *was:
		rv.tables.recopy(t, t.modified())
	}
}

// modified returns the reason for a copy of an insert-only table whose rows have changed.
func (t *table) modified() string {
	return `rows have been updated or deleted although the table is declared "insert_only". To follow such changes ` +
		"without a copy, remove that declaration after its owner has set the replica identity FULL on it and on any " +
		"partitions: ALTER TABLE " + t.seen.Name + " REPLICA IDENTITY FULL;"
}
