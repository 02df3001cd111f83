package postgres

import (
	"cmp"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"leat/api/postgres/pgvalue"
	"leat/api/postgres/session"
	"leat/queries/adhoc/statements"
	"leat/queries/sql"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// answerMessages answers the messages after the login, and returns why the connection ends.
func (c *conn) answerMessages() error {
	for {
		idle := c.in.Buffered() == 0
		if idle && cap(c.out) > bufferBytes && len(c.out) == 0 {
			c.out = nil
		}
		kind, body, err := c.receive(c.config.Limits.MessageBytes)
		if idle || c.synced {
			c.forgetInterrupt()
			c.checkToken()
		}
		c.synced = false
		c.parsed.advance(kind, headBytes+len(body))
		if err != nil || kind == 'X' || c.life.Err() != nil {
			return cmp.Or(err, errGone)
		}
		if c.skipping && kind != 'S' {
			continue
		}
		if err = c.answer(kind, body); err != nil && c.life.Err() == nil {
			c.fail(err)
		}
		c.script, c.result, c.skipping = "", result{}, err != nil
		c.release()
		switch { // a write that fails ends the connection
		case c.life.Err() != nil:
		case kind == 'Q' || kind == 'S' || kind == 'F':
			_ = c.ready()
		case kind == 'H' || c.skipping:
			_ = c.Flush()
		default:
			_ = c.flushIfFull()
		}
	}
}

func (c *conn) answer(kind byte, body []byte) error {
	switch kind {
	case 'Q':
		return decoded(body, c.query)
	case 'P':
		return decoded(body, c.parse)
	case 'B':
		return decoded(body, c.bind)
	case 'D':
		return decoded(body, c.describe)
	case 'E':
		return decoded(body, c.execute)
	case 'C':
		return decoded(body, c.closeObject)
	case 'F':
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "the message FunctionCall is not supported").
			WithHint("Call the function in a SELECT.")
	case 'S':
		return c.sync()
	case 'H':
	case 'd', 'c', 'f': // the rest of a COPY that has failed
	default:
		c.end(violation("invalid frontend message type %d", kind))
	}
	return nil
}

func decoded[M any, P interface {
	*M
	pgproto3.Message
}](body []byte, handle func(P) error) error {
	message := P(new(M))
	if len(body) == 0 || message.Decode(body) != nil {
		return violation("invalid message format")
	}
	return handle(message)
}

// sync ends the implicit transaction of the messages since the last Sync.
func (c *conn) sync() error {
	if !c.session.HasWrites() {
		return c.session.EndImplicit(c.ctx)
	}
	defer c.hangup.Begin().End()
	return c.session.EndImplicit(c.stamped())
}

func (c *conn) ready() error {
	c.skipping, c.synced = false, true
	c.reportSettings()
	c.send(&pgproto3.ReadyForQuery{TxStatus: c.session.Status()})
	// After the flush, the reply of a quick client would look like a message that has waited behind this one.
	c.arrivals.Expect(c.in.Buffered() > 0)
	if c.interrupted.Swap(false) && (c.in.Buffered() > 0 || c.arrivals.HasNext()) {
		c.interrupted.Store(true) // the client may have cancelled a message that is still waiting
	}
	return c.Flush()
}

func (c *conn) reportSettings() {
	now := c.session.Settings()
	if now == c.reported {
		return
	}
	for _, s := range now.All() {
		if known, _ := c.reported.Get(s.Name); s.Reported && (c.reported == nil || known != s.Value) {
			c.send(&pgproto3.ParameterStatus{Name: s.Name, Value: s.Value})
		}
	}
	c.reported = now
}

// beginScript charges the syntax trees of a script, because a subscription or a COPY can hold them for long.
func (c *conn) beginScript(text string) error {
	const treeFactor = 64
	c.script = text
	return c.reserve(&c.trees, treeFactor*min(len(text), sql.MaxTextBytes))
}

func (c *conn) query(m *pgproto3.Query) error {
	defer c.hangup.Begin().End()
	if err := c.beginScript(m.String); err != nil {
		return err
	}
	c.session.ClosePortal("")
	c.session.CloseStatement("")
	ctx := c.stamped()
	list, err := c.session.Parse(ctx, m.String)
	if err == nil && len(list) == 0 {
		c.complete("")
		return c.session.EndImplicit(ctx)
	}
	for i := 0; i < len(list) && err == nil; i++ {
		var tag string
		c.result = result{}
		last := i == len(list)-1
		if tag, err = c.session.Run(ctx, list[i], len(list) > 1, last); err == nil && last {
			err = c.session.EndImplicit(ctx) // as in Postgres, the last tag confirms the commit
		} else if _, reads := list[i].Command.(*sql.Select); err == nil && !reads {
			err = c.session.CommitBeforeViews(ctx, list[i+1:])
		}
		if err == nil {
			c.complete(tag)
			err = c.flushIfFull()
		}
	}
	return err
}

func (c *conn) parse(m *pgproto3.Parse) error {
	c.script = m.Query
	err := c.session.Prepare(c.parsed.begin(c.ctx, c.in.Buffered()), m.Name, m.Query, m.ParameterOIDs)
	if err == nil {
		c.send(&pgproto3.ParseComplete{})
	}
	return err
}

// formats says which values are binary. It has no element if none is, or one for all, or one for each.
type formats []int16

func (f formats) of(i int) int16 {
	if len(f) == 0 {
		return pgtype.TextFormatCode
	}
	return f[min(i, len(f)-1)]
}

func (f formats) isBinary(i int) bool { return f.of(i) == pgtype.BinaryFormatCode }

func (f formats) check(count int, what string) error {
	if len(f) > 1 && len(f) != count {
		return violation("bind message has %d formats for %d %s", len(f), count, what)
	}
	for _, code := range f {
		if code != pgtype.TextFormatCode && code != pgtype.BinaryFormatCode {
			return sqlstate.Errorf(sqlstate.InvalidParameterValue, "unsupported format code: %d", code)
		}
	}
	return nil
}

func (c *conn) bind(m *pgproto3.Bind) error {
	statement, err := c.session.Statement(m.PreparedStatement)
	if err != nil {
		return err
	}
	p := &session.Portal{Statement: statement, Formats: m.ResultFormatCodes}
	if p.Columns, err = c.session.Columns(c.ctx, statement); err == nil && p.Columns != nil {
		err = formats(p.Formats).check(len(p.Columns), "columns")
	}
	if err == nil {
		p.Params, err = c.readParams(m, statement.Params, c.session.Settings().Zone())
	}
	if err == nil {
		err = c.session.Bind(m.DestinationPortal, p)
	}
	if err == nil {
		c.send(&pgproto3.BindComplete{})
	}
	return err
}

// partsFactor is how many times its size an array or a document may take while it is read.
const partsFactor = 32

func (c *conn) readParams(m *pgproto3.Bind, types []sqltype.Type, zone *time.Location) ([]*scalar.Expr, error) {
	f := formats(m.ParameterFormatCodes)
	if len(m.Parameters) != len(types) {
		return nil, violation("bind message supplies %d parameters, but the statement requires %d", len(m.Parameters),
			len(types))
	}
	if err := f.check(len(types), "parameters"); err != nil {
		return nil, err
	}
	params := make([]*scalar.Expr, len(types))
	for i, t := range types {
		if t.Array || t.Is(sqltype.JSONB) {
			if err := c.reserve(&c.received, partsFactor*len(m.Parameters[i])); err != nil {
				return nil, err
			}
		}
		v, err := pgvalue.Read(t, m.Parameters[i], f.isBinary(i), zone)
		if err != nil {
			return nil, statements.Within(err, "parameter $%d", i+1)
		}
		params[i] = scalar.Constant(v, t)
	}
	return params, nil
}

func (c *conn) describe(m *pgproto3.Describe) error {
	if m.ObjectType == 'P' {
		p, err := c.session.Portal(m.Name)
		if err == nil {
			c.describeRows(p.Columns, p.Formats)
		}
		return err
	} else if m.ObjectType != 'S' {
		return violation("invalid DESCRIBE message subtype %d", m.ObjectType)
	}
	statement, err := c.session.Statement(m.Name)
	if err != nil {
		return err
	}
	columns, err := c.session.Columns(c.ctx, statement)
	if err != nil {
		return err
	}
	c.send(&pgproto3.ParameterDescription{ParameterOIDs: statement.ParamOIDs})
	c.describeRows(columns, nil)
	return nil
}

func (c *conn) execute(m *pgproto3.Execute) error {
	p, err := c.session.Portal(m.Portal)
	if err == nil {
		err = c.beginScript(p.Statement.Text)
	}
	if err != nil {
		return err
	}
	if c.in.Buffered() == 0 && c.session.MayCommitAlone(c.ctx, p) {
		// The next message decides how the write commits. It is on its way, because the client has not asked for an answer.
		if _, err := c.in.Peek(1); err != nil {
			c.end(errGone)
			return errGone
		}
	}
	defer c.hangup.Begin().End()
	c.result = result{described: true, columns: p.Columns, formats: p.Formats}
	ctx := c.parsed.take(c.stamped())
	switch tag, suspended, err := c.session.Execute(ctx, p, int64(max(int32(m.MaxRows), 0)), !c.syncFollows()); {
	case err != nil:
		return err
	case suspended:
		c.send(&pgproto3.PortalSuspended{})
	default:
		c.complete(tag)
	}
	return nil
}

// syncFollows reports whether the next message has arrived, and is Sync.
func (c *conn) syncFollows() bool {
	next, _ := c.in.Peek(min(1, c.in.Buffered())) // it does not read, so it cannot fail
	return len(next) == 1 && next[0] == 'S'
}

func (c *conn) closeObject(m *pgproto3.Close) error {
	switch m.ObjectType {
	case 'P':
		c.session.ClosePortal(m.Name)
	case 'S':
		c.session.CloseStatement(m.Name)
	default:
		return violation("invalid CLOSE message subtype %d", m.ObjectType)
	}
	c.send(&pgproto3.CloseComplete{})
	return nil
}
