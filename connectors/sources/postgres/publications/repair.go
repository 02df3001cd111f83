package publications

import (
	"context"
	"fmt"

	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
)

// member is a table in one of the publications that the source has created (see OwnSQL).
type member struct {
	publication string
	oid         uint32
	name        string // the table's name, quoted for use in SQL
	schema      uint32 // the OID of the table's schema
	allOwn      string // SQL array of the OIDs of all the source's publications, even empty ones
}

func (p *Set) members(ctx context.Context) (members []member, err error) {
	rows, err := p.control.Query(ctx, `SELECT pubname, prrelid, prrelid::regclass, relnamespace,
			ARRAY(SELECT oid FROM pg_publication WHERE `+p.isOwn+`)
		FROM pg_publication p JOIN pg_publication_rel ON prpubid = p.oid JOIN pg_class c ON c.oid = prrelid
		WHERE `+p.isOwn)
	if err != nil {
		return nil, fmt.Errorf("read the publication %s: %w", p.publication, err)
	}
	for _, row := range rows {
		oid, schema := uint32(pgsql.ParseInt(row[1])), uint32(pgsql.ParseInt(row[3]))
		members = append(members, member{row[0], oid, row[2], schema, row[4]})
	}
	return members, nil
}

// State describes the source's publications, apart from their tables, as read from the Postgres catalogs.
type State struct {
	// OID identifies the source's main publication, which is the one not for insert-only tables. OID is 0 if that
	// publication does not exist.
	OID uint32
	// Altered is true if the main publication's options differ from those that the source has set.
	Altered bool
	// InsertsDropped is true if the publication for insert-only tables no longer exists. InsertsAltered is true if that
	// publication's options have been changed.
	InsertsDropped, InsertsAltered bool
}

// Table is a table's definition for Repair. It must be read in the same snapshot as the State passed with it.
type Table struct {
	introspect.Relation
	Followable bool // the table can be replicated once it is published
}

// Repair updates the publications that the source has created. It adds the tables that can be replicated
// (Table.Followable). It removes the others, because Postgres refuses to update a published table that has lost its
// key. If tables lists all tables of the source, Repair also removes every unlisted table. When Postgres rejects a
// statement, Repair stores the error in refusals under the table's OID.
//
// The publications never have a column list, because Postgres refuses to drop a listed column or to change its type.
func (p *Set) Repair(
	ctx context.Context, seen State, tables []Table, refusals map[uint32]error,
) (changed bool, err error) {
	// Never change a user's publication. Also do nothing if a publication was dropped or replaced: a restore of a dump
	// may be in progress, and will add the tables itself.
	if p.named || seen.OID != p.own || seen.InsertsDropped {
		return false, nil
	}
	members, err := p.members(ctx)
	if err != nil {
		return false, err
	}
	if dropped, err := p.yieldToRestore(ctx, members); dropped || err != nil {
		return dropped, err
	}
	a := alterations{Set: p, refusals: refusals}
	if seen.Altered {
		a.alter(ctx, p.publication, 0, "SET "+p.options(allOperations))
	}
	if seen.InsertsAltered {
		a.alter(ctx, p.inserts.Name, 0, "SET "+p.options(insertsOnly))
	}
	stays := map[uint32]string{} // maps a table's OID to the publication in which it stays; "" if none
	for _, o := range tables {
		stays[o.OID] = ""
		if o.Followable && o.Published && !o.Restricted {
			stays[o.OID] = p.publicationOf(o.Relation)
		}
	}
	for _, m := range members {
		stay, known := stays[m.oid]
		current := m.publication == p.publication || m.publication == p.inserts.Name
		if !current || stay != m.publication && (known || len(tables) == p.tables) {
			a.alter(ctx, m.publication, m.oid, "DROP TABLE ONLY "+m.name)
		}
	}
	for _, o := range tables {
		if o.Followable && stays[o.OID] == "" {
			a.alter(ctx, p.publicationOf(o.Relation), o.OID, "ADD TABLE ONLY "+o.Name)
		}
	}
	return a.changed, a.err
}

// alterations runs the ALTER PUBLICATION statements of one repair. Each is a separate transaction, so that the source
// never holds the lock of one table while it waits for another.
type alterations struct {
	*Set
	refusals map[uint32]error // errors of the statements that Postgres has rejected, by table OID
	changed  bool
	// waited is true after a lock timeout. The other tables may be locked too, so later statements fail fast.
	waited bool
	err    error // the first error other than a rejected statement; no statement runs after it
}

// vacuumedSQL reports whether autovacuum has locked the table $1. An autovacuum process is recognized by having no
// user.
const vacuumedSQL = `
SELECT EXISTS (SELECT FROM pg_locks l JOIN pg_stat_activity a USING (pid)
	WHERE l.relation = $1 AND l.database = a.datid AND a.datname = current_database() AND a.usesysid IS NULL
	AND l.granted AND l.mode = 'ShareUpdateExclusiveLock')`

// alter runs ALTER PUBLICATION. oid is the table that the action names, or 0.
func (a *alterations) alter(ctx context.Context, publication string, oid uint32, action string) {
	if a.err != nil {
		return
	}
	try := func(timeout string) error {
		_, err := a.control.Script(ctx, fmt.Sprintf("SELECT set_config('lock_timeout', %s, true); ALTER PUBLICATION %s %s",
			timeout, pgsql.QuoteName(publication), action))
		return err
	}
	timeout := pgsession.LockTimeoutSQL(pgsession.BriefLockWait)
	if a.waited {
		timeout = "'1ms'"
	}
	err := try(timeout)
	if pgerror.SQLState(err) == pgerror.LockNotAvailable {
		a.waited = true
		// Autovacuum releases its lock only for a statement that has waited for deadlock_timeout.
		if rows, failure := a.control.Query(ctx, vacuumedSQL, fmt.Sprint(oid)); failure != nil {
			err = failure
		} else if rows[0][0] == "t" {
			err = try("'2s'")
		}
	}
	switch {
	case err == nil:
		a.changed = true
	case pgerror.IsStatementError(err):
		if publication == a.publication || publication == a.inserts.Name {
			a.refusals[oid] = err
		}
		a.logger.Debug("the publication cannot be altered", "action", action, "error", err)
	default:
		a.err = fmt.Errorf("alter the publication %s: %w", publication, err)
	}
}

// Unpublished explains to the user why the table r is missing from its publication, and what to do. refusal is the
// error from adding it, or nil.
func (p *Set) Unpublished(r introspect.Relation, refusal error) string {
	publication, table := p.publicationOf(r), r.Name
	add := fmt.Sprintf("ALTER PUBLICATION %s ADD TABLE %s;", pgsql.QuoteName(publication), r.MemberSQL)
	switch {
	case pgerror.SQLState(refusal) == pgerror.LockNotAvailable:
		return fmt.Sprintf("%s cannot be added to the publication while another transaction has locked it: let that "+
			"transaction finish, and the source adds the table by itself", table)
	case refusal != nil:
		return fmt.Sprintf("%s cannot be added to the publication (%v): the source keeps trying, or a superuser can "+
			"run: %s", table, refusal, add)
	}
	return fmt.Sprintf("publication %s does not have all changes of %s: validating the source shows what its owner has "+
		"to do, which for a missing table is: %s", pgsql.QuoteName(publication), table, add)
}
