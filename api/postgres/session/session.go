// Package session has the state of one client of Postgres's protocol: its settings, its transaction, its prepared
// statements and its portals. It executes the statements that change this state, and passes the others on to package
// statements. It knows no messages. All errors have a SQLSTATE, except those that come from the Client.
package session

import (
	"cmp"
	"context"
	"sync"
	"time"

	"leat/api/gate"
	"leat/codecs"
	"leat/internal/memory"
	"leat/queries/adhoc/statements"
	"leat/queries/sql"
	"leat/queries/sql/copytext"
	"leat/queries/sql/pgcatalog"
	"leat/queries/sql/scalar"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
)

// Client gets the results of statements. Its first methods are those of statements.Stream.
type Client interface {
	Columns([]statements.Column) error
	Row([]codecs.Value) error
	Notice(text string)
	Flush() error
	Warn(*sqlstate.Error)
	// CopyOut says that the columns and rows of the current statement are the data of a COPY.
	CopyOut(copytext.Format)
	// CopyIn asks for the data of a COPY. Binary data is returned in the format text.
	CopyIn(context.Context, copytext.Format, []statements.Column) (string, error)
}

// Config has what a Session needs.
type Config struct {
	Executor *statements.Executor
	Client   Client
	Guard    statements.Guard
	Settings *settings.Values
	// Memory is shared by all sessions, for what they keep between statements.
	Memory *gate.Budget
	// Writes is shared by all sessions, for the uncommitted writes of their transactions.
	Writes *gate.Budget
	// Pool includes Memory and Writes. Sessions keep less while it is short. It may be nil.
	Pool *memory.Pool
	// Interrupt and Changes are those of statements.Request.
	Interrupt func()
	Changes   memory.Meter
}

const (
	// maxBytes limits what one session keeps.
	maxBytes = 32 << 20
	// minBytes is what it may keep even if the node is short of memory.
	minBytes = 1 << 20
	// maxTimeout limits statement_timeout, because a statement holds memory and a snapshot.
	maxTimeout = time.Hour
)

// Session is the state of a client. It is not safe for concurrent use.
type Session struct {
	config Config
	life   context.Context // of its cursors
	memory gate.Account
	stream stream

	state      state
	block      block
	statements map[string]*Statement
	parsed     parsedCache
	portals    map[string]*Portal
	described  bool // a portal is running whose columns the client knows
	// cursors has a pgcatalog.Cursor for each portal with a name. The statement of a cursor reads it concurrently.
	cursors     sync.Map
	listCursors func() []pgcatalog.Cursor // saves an allocation for each request
}

// New returns a session, which has to be closed. Its cursors end with ctx.
func New(ctx context.Context, c Config) *Session {
	s := &Session{
		config: c, life: ctx, memory: gate.Account{Budget: c.Memory}, parsed: parsedCache{memory: c.Memory, pool: c.Pool},
		state:      state{lasting: c.Settings, current: c.Settings},
		statements: map[string]*Statement{}, portals: map[string]*Portal{},
	}
	s.listCursors = s.sortedCursors
	s.stream, s.block.began = stream{Client: c.Client, session: s}, s.state
	return s
}

// Close ends the cursors and the transaction, and releases all memory.
func (s *Session) Close() {
	s.closePortals(func(*Portal) bool { return true })
	s.leaveTransaction()
	s.parsed.clear()
	s.memory.Set(0)
}

// Settings returns the settings that apply now.
func (s *Session) Settings() *settings.Values { return s.state.current }

func (s *Session) keep(bytes int64) error {
	held := s.memory.Held() + bytes
	if held > minBytes && s.config.Memory.Used()+bytes > s.config.Pool.Limit() {
		return sqlstate.Errorf(sqlstate.OutOfMemory, "%s", s.config.Pool.Refuse("this session").Message).
			WithHint("Close prepared statements and cursors that are no longer needed.")
	}
	if held > maxBytes || !s.memory.Take(bytes) {
		return sqlstate.Errorf(sqlstate.OutOfMemory, "prepared statements, cursors and savepoints take too much memory").
			WithHint("Close those that are no longer needed. A session can keep %d MiB.", maxBytes>>20)
	}
	return nil
}

// writeMemory is the statements.Budget of a transaction.
type writeMemory struct {
	*gate.Budget
	pool *memory.Pool
}

func (m writeMemory) Take(bytes int64) error {
	if used := m.Used() + bytes; used > max(minBytes, m.pool.Limit()) || !m.Budget.Take(bytes) {
		return sqlstate.Errorf(sqlstate.OutOfMemory, "the node cannot hold %d MiB of uncommitted writes", used>>20).
			WithHint("Transactions keep their writes in memory. Commit more often, or load the rows with autocommit.")
	}
	return nil
}

func (s *Session) request(params []*scalar.Expr) statements.Request {
	return statements.Request{
		Changes: s.config.Changes,
		Params:  params, Guard: s.config.Guard, Settings: s.Settings(), AwaitSources: s.Settings().AwaitsSources(),
		Timeout: min(cmp.Or(s.Settings().Timeout(), maxTimeout), maxTimeout), ListCursors: s.listCursors,
		Interrupt: s.config.Interrupt,
	}
}

// Parse returns the statements of a script.
func (s *Session) Parse(ctx context.Context, script string) ([]sql.Statement, error) {
	r := s.request(nil)
	r.SQL = script
	return s.config.Executor.Parse(ctx, r)
}

// Run executes a statement without parameters, and returns its tag. several says that its script has others, which
// then count as a transaction block. last says that none of them follows.
func (s *Session) Run(ctx context.Context, statement sql.Statement, several, last bool) (tag string, _ error) {
	s.block.script, s.block.continues = several, !last
	return s.run(ctx, &statements.Prepared{Statement: statement}, nil)
}

// stream makes a statements.Stream of a Client.
type stream struct {
	Client
	session *Session
	tag     string // of the last statement
}

func (*stream) Begin(int)                      {}
func (s *stream) Set(change sql.Setting) error { return s.session.change(change) }

func (s *stream) Complete(tag string) error {
	s.tag = tag
	return nil
}
