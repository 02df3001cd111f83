package statements

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"

	"leat/queries/sql"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltext"
	"leat/queries/sql/sqltype"
)

// A client without a session cannot prepare a SELECT by key, and often writes the key into its text. So the executor
// turns those literals into parameters, and prepares the statements that come again. Only a keptPlan uses them. In any
// other case the text is executed as it was sent, so that errors have its positions.

// The limits of the statements that are kept.
const maxRecent, maxRecentBytes = 256, 1 << 10

// recentLookups has a pool of *Prepared for each generalized text and the types of its parameters.
type recentLookups struct {
	mu    sync.Mutex
	pools map[string]*sync.Pool
}

func (r *recentLookups) pool(text []byte, params []*scalar.Expr) *sync.Pool {
	key := append(text, 0)
	for _, p := range params {
		key = append(append(key, p.Type.String()...), 0)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	pool := r.pools[string(key)]
	if pool == nil {
		if r.pools == nil || len(r.pools) == maxRecent {
			r.pools = map[string]*sync.Pool{}
		}
		pool = new(sync.Pool)
		r.pools[string(key)] = pool
	}
	return pool
}

// answerRecent answers a request that is one SELECT by key. It returns no tag and no error if it cannot. begun says
// that it has called Receiver.Begin.
func (e *execution) answerRecent(ctx context.Context) (tag string, begun bool, err error) {
	text, params := generalize(e.SQL, e.Params)
	if text == nil {
		return "", false, nil
	}
	pool := e.recent.pool(text, params)
	p, ok := pool.Get().(*Prepared)
	if !ok {
		list, _ := sql.Parse(string(text)) // the usual way reports the error
		if len(list) != 1 {
			return "", false, nil
		}
		p = &Prepared{Statement: list[0]}
	}
	defer pool.Put(p)
	ctx = e.withReadScope(ctx, p)
	if err := e.beginStatement(ctx, e.SQL); err != nil {
		return "", false, err
	}
	e.to.Begin(0)
	e.Params, params = params, e.Params
	tag, err = e.answerByKeptPlan(ctx, p)
	e.Params = params
	return tag, true, err
}

// generalize returns a SELECT in which parameters replace the literals of conditions like "column = literal", and the
// values of all its parameters. The text is nil unless the statement may be a lookup.
func generalize(statement string, given []*scalar.Expr) (text []byte, params []*scalar.Expr) {
	if len(statement)+len(given) > maxRecentBytes {
		return nil, nil
	}
	tokens := slices.AppendSeq(make([]sqltext.Token, 0, 16), sqltext.Tokens(statement, 0))
	where := slices.IndexFunc(tokens, func(t sqltext.Token) bool { return t.Is("where") })
	if where < 0 || !tokens[0].Is("select") ||
		slices.ContainsFunc(tokens, func(t sqltext.Token) bool { return t.Is("(", "join", "group", "order") }) {
		return nil, nil
	}
	text = make([]byte, 0, len(statement)+32)
	if slices.ContainsFunc(tokens, func(t sqltext.Token) bool { return t.Text[0] == '$' }) {
		return append(text, statement...), given
	}
	copied := 0
	for i := where + 1; i < len(tokens); i++ {
		t := tokens[i]
		if tokens[i-1].Text != "=" || i+1 < len(tokens) && !tokens[i+1].Is("and", "limit", ";") {
			continue
		}
		if value := literal(t.Text); value != nil {
			params = append(params, value)
			text = strconv.AppendInt(append(append(text, statement[copied:t.Offset]...), '$'), int64(len(params)), 10)
			copied = t.End()
		}
	}
	return append(text, statement[copied:]...), params
}

// literal returns the value of a token that is a whole number or a string without quotes inside, and otherwise nil.
func literal(token string) *scalar.Expr {
	switch last := len(token) - 1; {
	case '0' <= token[0] && token[0] <= '9':
		number, _ := scalar.Number(token) // it is nil after an error
		return number
	case token[0] == '\'' && last > 0 && strings.IndexByte(token[1:], '\'') == last-1 && sqltype.CheckText(token) == nil:
		return scalar.Text(token[1:last])
	}
	return nil
}
