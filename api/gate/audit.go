package gate

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"time"

	"leat/api/access"
	"leat/internal/fault"
)

const (
	// loggedRefusals is how many refused calls are logged within a refusalPeriod. Anybody can make such calls, and a
	// service with an old token makes thousands a second.
	loggedRefusals = 100
	refusalPeriod  = 10 * time.Second
)

// refusals counts refused calls for the log. It is safe for concurrent use.
type refusals struct {
	mu    sync.Mutex
	began time.Time // of the current period
	count int       // in this period
}

// admit counts a refused call, and returns the message for its line in the log. logged is false if it gets no line.
func (r *refusals) admit(now time.Time, text string) (message string, logged bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.began) >= refusalPeriod {
		r.began, r.count = now, 0
	}
	if r.count++; r.count == loggedRefusals {
		text += "; the next ones are not logged for some seconds"
	}
	return text, r.count <= loggedRefusals
}

// Event is a call that needs the scope admin, that changes a definition, or that was refused because of its token.
type Event struct {
	At       time.Time
	Token    access.Digest // zero if the client has sent none
	From     net.Addr
	Refusal  *fault.Error // nil unless the call was refused because of its token
	ReadOnly bool
	// Credentials are those that accepted the client; nil = the current ones. Tokens may be replaced during a call.
	Credentials *Credentials
	Details     []any // keys and values that describe the call
}

// Audit logs an event with the address of the client. Refusals are warnings, and only some of them are logged if there
// are many. Calls that only read are logged at the level debug. The log identifies a token by its position in the
// settings and by its user name, never by its text.
func (g *Gate) Audit(ctx context.Context, logger *slog.Logger, e Event) {
	level, message := slog.LevelInfo, "administrative call"
	switch {
	case e.Refusal != nil:
		level, message = slog.LevelWarn, "refused call"
		e.Details = append(e.Details, "error", e.Refusal.Code)
	case e.ReadOnly:
		level = slog.LevelDebug
	}
	logged := logger.Enabled(ctx, level)
	if logged && e.Refusal != nil {
		message, logged = g.refusals.admit(e.At, message)
	}
	if logged {
		credentials := cmp.Or(e.Credentials, g.Credentials())
		who := []any{"token", credentials.name(e.Token), "from", e.From.String()}
		if user := credentials.tokens.UserOf(e.Token); user != "" {
			who = append(who, "token_user", user)
		}
		logger.Log(ctx, level, message, append(who, e.Details...)...)
	}
}

// Complain logs a warning about a malformed request. As with refusals, only some are logged if there are many.
func (g *Gate) Complain(now time.Time, logger *slog.Logger, message string, details ...any) {
	if message, logged := g.complaints.admit(now, message); logged {
		logger.Warn(message, details...)
	}
}

// name returns the position of a token for the log, or a word if there is no known token.
func (c *Credentials) name(token access.Digest) string {
	switch position := c.tokens.Position(token); {
	case c.Open():
		return "not required"
	case token == access.Digest{}:
		return "none"
	case position == 0:
		return "unknown"
	default:
		return strconv.Itoa(position)
	}
}
