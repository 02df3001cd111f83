package introspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/cdc"
	"leat/internal/suggest"
	"leat/queries/source"
	"leat/queries/source/store"
)

// Request has what Check needs to know about a source.
type Request struct {
	Source string
	// Connection is the name that the spec has, and Connections are those that the node has.
	Connection  string
	Connections []string
	Config      *pgconn.Config // of Connection, without pgtext.Settings; nil if the node does not have it
	Tables      []string
	Selections  []Selection // for each of Tables, or nil
	Slot        string      // need not exist
	Publication string      // need not exist
	// Named means that the spec names the publication, so that the source does not create or change it.
	Named bool
}

// connectTimeout limits each attempt to connect, unless the address has its own limit.
const connectTimeout = 10 * time.Second

// Check implements cdc.Database. It lists the problems in the order in which their SQL has to be run: those of the
// server, those of each table, and those of the publication.
func Check(ctx context.Context, r Request) (cdc.Findings, error) {
	p, f := &problems{}, cdc.Findings{Tables: make([]cdc.Found, len(r.Tables))}
	if r.Config == nil {
		p.add("", "%s", UnknownConnection(r.Connection, r.Connections))
	} else if err := inspect(ctx, r.Config, func(conn *pgconn.PgConn) error {
		return check(ctx, conn, r, p, &f)
	}); err != nil {
		p.add("", "connection %q does not work: %s", r.Connection, explain(err, r.Config))
	}
	f.Problems = p.all
	return f, ctx.Err()
}

// UnknownConnection returns the message for the name of a connection that a node does not have.
func UnknownConnection(name string, known []string) string {
	hint := suggest.DidYouMean(name, known)
	if hint == "" && len(known) > 0 {
		hint = ", only " + strings.Join(known, ", ")
	}
	return fmt.Sprintf("this node has no connection %q%s; each node gets one with leat serve --postgres "+
		"%s=postgres://USER@HOST/DATABASE", name, hint, name)
}

func check(ctx context.Context, conn *pgconn.PgConn, r Request, p *problems, f *cdc.Findings) error {
	if err := checkServer(ctx, conn, r, p); err != nil || MajorVersion(conn) < oldestVersion {
		return err
	}
	s, err := load(ctx, conn, r.Tables, r.Publication)
	if err != nil {
		return err
	}
	s.choose(r.Selections)
	var known []listed // all tables of the database, once a name has not been found
	var followed []*class
	seen := map[uint32]bool{}
	for i, relation := range s.relations(r.Tables) {
		switch c := s.classes[relation.OID]; {
		case c == nil:
			if known == nil {
				if known, err = list(ctx, conn); err != nil {
					return err
				}
			}
			relation.Problems[0].Message += similar(r.Tables[i], known)
		case seen[c.OID]:
			relation.Problems = []source.Problem{
				{Table: c.Name, Message: fmt.Sprintf(`"tables" has %s twice: remove one of them`, c.Name)},
			}
			f.Tables[i] = foundOf(relation)
		default:
			seen[c.OID], f.Tables[i] = true, foundOf(relation)
			if root := c.wantedAbove(); root != nil {
				relation.Problems = []source.Problem{{Table: c.Name, Message: fmt.Sprintf("%s is a partition of %s, and "+
					`Postgres publishes its changes under only one name: remove one of them from "tables"`, c.Name, root.Name)}}
			}
			if r.Selections != nil {
				own := &problems{table: c.Name, all: relation.Problems}
				s.checkChosen(own, c, r.Selections[i].Columns)
				relation.Problems = own.all
			}
			if areSolvable(relation.Problems) {
				followed = append(followed, c)
			}
		}
		p.addAll(relation.Problems)
	}
	f.Notes = s.notes(followed)
	return s.checkPublication(ctx, conn, r, followed, p)
}

// wantedAbove returns a wanted table of which c is a partition, or nil.
func (c *class) wantedAbove() *class {
	for c = c.parent; c != nil && !c.wanted; {
		c = c.parent
	}
	return c
}

// areSolvable reports whether a table can be followed once the SQL of its problems has been run.
func areSolvable(list []source.Problem) bool {
	return !slices.ContainsFunc(list, func(p source.Problem) bool { return !p.Warning && p.SQL == "" })
}

func foundOf(r Relation) cdc.Found {
	t := store.Table{Name: r.Name, Estimated: r.Rows}
	for _, c := range r.Columns {
		t.Columns = append(t.Columns, c.Column)
		if enum, ok := r.Enums[c.Number].Enum(); ok && c.Family == store.FamilyEnum {
			if t.Enums == nil {
				t.Enums = map[string]store.Enum{}
			}
			t.Enums[c.Name] = enum
		}
	}
	for _, i := range r.Key {
		t.Key = append(t.Key, r.Columns[i].Name)
	}
	return cdc.Found{Table: t, Short: r.Short}
}

// beginSQL begins a transaction that does not depend on the defaults of the server, the database and the role. One that
// is serializable and deferrable would wait for other transactions.
const beginSQL = `BEGIN READ ONLY, ISOLATION LEVEL READ COMMITTED; SET LOCAL statement_timeout = 0;
SET LOCAL idle_in_transaction_session_timeout = 0; SET LOCAL lock_timeout = 0; SET LOCAL jit = off;
SET LOCAL search_path = pg_catalog; SET LOCAL standard_conforming_strings = on; SET LOCAL quote_all_identifiers = off`

// inspect connects, and calls read in a read-only transaction with the settings of beginSQL. The session itself keeps
// its settings, because it may be that of a pooler, which passes it on to other clients.
func inspect(ctx context.Context, config *pgconn.Config, read func(*pgconn.PgConn) error) error {
	conn, err := connect(ctx, config, map[string]string{"client_encoding": "UTF8"})
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	if err := conn.Exec(ctx, beginSQL).Close(); err != nil {
		return err
	}
	if err := read(conn); err != nil {
		return err
	}
	return conn.Exec(ctx, "ROLLBACK").Close()
}

var errStandby = errors.New("the server is a standby")

// connect connects with further parameters. Of several hosts it prefers the primary, as a running source does.
func connect(ctx context.Context, config *pgconn.Config, parameters map[string]string) (*pgconn.PgConn, error) {
	config = config.Copy()
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, connectTimeout)
	maps.Copy(config.RuntimeParams, parameters)
	config.ValidateConnect = func(_ context.Context, conn *pgconn.PgConn) error {
		if conn.ParameterStatus("in_hot_standby") == "on" {
			return errStandby
		}
		return nil
	}
	conn, err := pgconn.ConnectConfig(ctx, config)
	config.ValidateConnect = nil
	if errors.Is(err, errStandby) {
		conn, err = pgconn.ConnectConfig(ctx, config)
	}
	return conn, ConnectError(err)
}

// explain returns the cause of an error with a remedy. The errors of pgconn have no passwords.
func explain(err error, config *pgconn.Config) string {
	var refused *pgconn.PgError
	switch {
	case !errors.As(err, &refused):
		return fmt.Sprintf("%s; check the address in --postgres, and that the server accepts connections from the nodes",
			strings.Join(strings.Fields(err.Error()), " "))
	case strings.Contains(refused.Message, "pg_hba.conf"):
		return fmt.Sprintf("%s; put a line such as `host %s %s ADDRESS scram-sha-256` for each node before those that "+
			"reject it, and reload the server", refused.Message, config.Database, config.User)
	case strings.HasPrefix(refused.Code, "28") || refused.Code == "3D000": // a wrong user, password or database
		return refused.Message + "; correct the address in --postgres"
	}
	return refused.Message
}
