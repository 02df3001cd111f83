// Package gate admits the clients of a node, in the same way for all protocols. It accepts connections (Listener),
// identifies them by their tokens (Credentials), bounds the memory of their requests (Budget and Account), notices when
// they leave (Hangup), tells when their requests arrived (Arrivals), and writes the audit log (Gate.Audit).
package gate

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"leat/api/access"
	"leat/internal/fault"
	"leat/internal/memory"
)

// Gate has what the servers of all protocols share. It is safe for concurrent use.
type Gate struct {
	Connections *Connections
	Requests    *Budget // for requests that are being received or processed
	Responses   *Budget // for responses that are being built, or that clients have not read yet
	Freezes     Freezes // nil = none are noticed; it must not change once clients are served
	Health      Health  // nil = the disk never hangs

	credentials atomic.Pointer[Credentials] // never nil
	replacing   sync.Mutex                  // held while credentials is replaced
	refusals    refusals
	complaints  refusals
	hangups     hangups
}

// Limits are the limits of a Gate.
type Limits struct {
	Connections                 int
	RequestBytes, ResponseBytes int64          // upper bounds of the budgets; 0 = the default
	Memory                      *memory.Budget // has the pools that the budgets follow; may be nil
	LoginTimeout                time.Duration  // from accepting a connection to the login of its client; 0 = 9 s
}

// New returns a gate. If there are no tokens, every client may do everything.
func New(tokens access.Tokens, l Limits) *Gate {
	g := &Gate{
		Connections: NewConnections(l.Connections, cmp.Or(l.LoginTimeout, loginTimeout)),
		Requests:    NewPoolBudget(l.Memory.Pool(memory.Requests), l.RequestBytes),
		Responses:   NewPoolBudget(l.Memory.Pool(memory.Responses), l.ResponseBytes),
	}
	g.credentials.Store(newCredentials(tokens))
	return g
}

// Credentials returns the tokens that are accepted at the moment.
func (g *Gate) Credentials() *Credentials { return g.credentials.Load() }

// SetTokens replaces all tokens at once. If the gate has tokens and the new list is empty, the error is Invalid
// "invalid_tokens", because the node would then accept everybody.
func (g *Gate) SetTokens(tokens access.Tokens) error {
	g.replacing.Lock()
	defer g.replacing.Unlock()
	old := g.credentials.Load()
	if tokens.Empty() && !old.Open() {
		return fault.New(fault.Invalid, "invalid_tokens",
			"there are no tokens any more, which would open the server to everybody")
	}
	g.credentials.Store(newCredentials(tokens))
	close(old.replaced)
	return nil
}

// Credentials are the tokens of a node until they are replaced. They are immutable.
type Credentials struct {
	tokens   access.Tokens
	all      access.Grants // of every client if there are no tokens
	replaced chan struct{}
}

func newCredentials(tokens access.Tokens) *Credentials {
	return &Credentials{tokens: tokens, all: access.All(), replaced: make(chan struct{})}
}

// Open reports whether there are no tokens.
func (c *Credentials) Open() bool { return c.tokens.Empty() }

// Users returns the user names of the tokens. The token that a user has proved to have still has to pass Login.
func (c *Credentials) Users() access.Users { return c.tokens.Users() }

// Nameless reports whether a token without a user name has one of the scopes.
func (c *Credentials) Nameless(scopes access.Scope) bool { return c.tokens.Nameless(scopes) }

// Replaced returns a channel that is closed when the tokens are replaced.
func (c *Credentials) Replaced() <-chan struct{} { return c.replaced }

// Login returns the grants of a client. token is the digest of what the client has sent, or the zero Digest if it has
// sent nothing. ok is false if the client is not accepted.
func (c *Credentials) Login(token access.Digest) (grants access.Grants, ok bool) {
	if c.Open() {
		return c.all, true
	}
	return c.tokens.Find(token)
}
