package session

import (
	"context"
	"math"
	"strings"

	"leat/api/gate"
	"leat/internal/memory"
	"leat/queries/adhoc/statements"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// Statement is a prepared statement. It is immutable. It has no syntax tree, because drivers prepare hundreds of
// statements on each connection, and a tree is many times as large as its text.
type Statement struct {
	Text   string
	Params []sqltype.Type
	// ParamOIDs describes the parameters to the client. Drivers insist on the types that they have declared, so it has
	// json where Params has jsonb.
	ParamOIDs []uint32
	columns   []statements.Column
	bytes     int64
}

// Prepare parses and describes a statement. The one with the name "" is replaced. declared has the OIDs of the
// types of parameters. The types are inferred where they are missing, 0 or unknown.
func (s *Session) Prepare(ctx context.Context, name, text string, declared []uint32) error {
	if name == "" {
		s.CloseStatement("")
	} else if s.statements[name] != nil {
		return sqlstate.Errorf(sqlstate.DuplicatePreparedStatement, "prepared statement %.100q already exists", name)
	}
	statement := &Statement{Text: strings.Clone(text)}
	p, err := s.usable(ctx, statement)
	if err == nil {
		statement.Params, err = paramTypes(p, declared)
	}
	if err == nil {
		statement.columns, err = s.config.Executor.Describe(ctx, s.request(nil), p.Statement, statement.Params)
	}
	if err == nil {
		statement.ParamOIDs = paramOIDs(statement.Params, declared)
		statement.bytes = int64(256 + len(name) + len(text) + 36*len(statement.Params) + 128*len(statement.columns))
		err = s.keep(statement.bytes)
	}
	if err != nil {
		s.parsed.remove(statement)
		return err
	}
	s.statements[strings.Clone(name)] = statement
	return nil
}

func paramTypes(p *statements.Prepared, declared []uint32) ([]sqltype.Type, error) {
	types := make([]sqltype.Type, len(declared))
	for i, oid := range declared {
		var known bool
		if types[i], known = sqltype.OfParameter(oid); !known && oid != 0 {
			return nil, sqlstate.Errorf(sqlstate.UndefinedObject, "the type with OID %d of parameter $%d does not exist", oid,
				i+1).WithHint("Send the value as text.")
		}
	}
	return p.ParamTypes(types)
}

func paramOIDs(types []sqltype.Type, declared []uint32) []uint32 {
	oids := make([]uint32, len(types))
	copy(oids, declared)
	for i, oid := range oids {
		if oid == 0 || oid == sqltype.Of(sqltype.Unknown).OID() {
			oids[i] = types[i].OID()
		}
	}
	return oids
}

// Statement returns a prepared statement.
func (s *Session) Statement(name string) (*Statement, error) {
	if found := s.statements[name]; found != nil {
		return found, nil
	}
	return nil, sqlstate.Errorf(sqlstate.InvalidSQLStatementName, "prepared statement %.100q does not exist", name)
}

// CloseStatement forgets a prepared statement, if it exists. Its portals remain.
func (s *Session) CloseStatement(name string) {
	if found := s.statements[name]; found != nil {
		s.parsed.remove(found)
		s.memory.Give(found.bytes)
		delete(s.statements, name)
	}
}

// Columns returns the columns of the rows of a statement, nil if it returns none.
func (s *Session) Columns(ctx context.Context, statement *Statement) ([]statements.Column, error) {
	p, err := s.usable(ctx, statement)
	if err != nil {
		return nil, err
	}
	switch c := p.Command.(type) {
	case *sql.CopyFrom:
		return nil, nil
	case *sql.Show:
		return showColumns(c), nil
	case *sql.Execute:
		if other := s.statements[c.Name]; other != nil {
			return other.columns, nil
		}
	case *sql.Fetch:
		if cursor := s.portals[c.Name]; cursor != nil && !c.Move {
			return cursor.Columns, nil
		}
	}
	return statement.columns, nil
}

// usable returns a statement as it has been parsed, unless the transaction does not allow it.
func (s *Session) usable(ctx context.Context, statement *Statement) (*statements.Prepared, error) {
	p := s.parsed.all[statement]
	if p == nil {
		list, err := s.Parse(ctx, statement.Text)
		if err != nil {
			return nil, err
		} else if len(list) > 1 {
			return nil, sqlstate.Errorf(sqlstate.SyntaxError, "cannot insert multiple commands into a prepared statement")
		}
		p = &statements.Prepared{Statement: append(list, sql.Statement{Command: &sql.Nothing{}})[0]}
		s.parsed.add(statement, p)
	}
	return p, s.checkUsable(p.Command)
}

func (s *Session) executeNamed(
	ctx context.Context, r statements.Request, outer sql.Statement, c *sql.Execute,
) (tag string, _ error) {
	statement, err := s.Statement(c.Name)
	if err != nil {
		return "", err
	}
	if c.Count != len(statement.Params) {
		return "", sqlstate.Errorf(sqlstate.SyntaxError, "wrong number of parameters for prepared statement %q", c.Name)
	}
	params, err := s.config.Executor.Arguments(ctx, r, outer, statement.Params)
	if err != nil {
		return "", err
	}
	p, err := s.usable(ctx, statement)
	if err != nil {
		return "", err
	}
	if _, nested := p.Command.(*sql.Execute); nested { // the message Parse can make one that names itself
		return "", sqlstate.Errorf(sqlstate.StatementTooComplex, "EXECUTE cannot run another EXECUTE")
	}
	tag, err = s.run(ctx, p, params)
	return tag, withoutPosition(err)
}

// withoutPosition is for an error in another text than the one that the client has just sent.
func withoutPosition(err error) error { return sqlstate.Moved(err, math.MinInt32) }

func (s *Session) deallocate(name string) (tag string, err error) {
	if name != "" {
		_, err = s.Statement(name)
		s.CloseStatement(name)
		return "DEALLOCATE", err
	}
	for name := range s.statements {
		if name != "" {
			s.CloseStatement(name)
		}
	}
	return "DEALLOCATE ALL", nil
}

// maxParsedBytes is the size at which a parsedCache is emptied.
const maxParsedBytes = 4 << 20

// parsedCache has the syntax trees and the plans of some statements. The caches of all sessions take at most half of
// the budget, so that they cannot displace what a session has to keep. If the pool is short, a cache keeps only its
// newest statement.
type parsedCache struct {
	memory *gate.Budget
	pool   *memory.Pool
	all    map[*Statement]*statements.Prepared
	bytes  int64
}

// parsedBytes estimates the memory of a statements.Prepared.
func parsedBytes(text string) int64 { return 16<<10 + 128*int64(len(text)) }

func (c *parsedCache) add(statement *Statement, p *statements.Prepared) {
	size := parsedBytes(statement.Text)
	if size > maxParsedBytes {
		return
	}
	if c.all == nil || c.bytes+size > maxParsedBytes || c.memory.Used() > c.pool.Limit()/4 {
		c.clear()
	}
	if c.memory.TakeWithin(size, 2) {
		c.all[statement], c.bytes = p, c.bytes+size
	}
}

func (c *parsedCache) remove(statement *Statement) {
	size := parsedBytes(statement.Text)
	if c.all[statement] != nil {
		delete(c.all, statement)
		c.memory.Give(size)
		c.bytes -= size
	}
}

func (c *parsedCache) clear() {
	c.memory.Give(c.bytes)
	c.all, c.bytes = map[*Statement]*statements.Prepared{}, 0
}
