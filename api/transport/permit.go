package transport

import (
	"context"

	"leat/api/access"
	"leat/api/gate"
)

// SetTokens replaces all tokens at once. Requests that begin later need one of the new ones. A stream or long poll
// continues if its token is still accepted and allows it. Otherwise it ends with the error Unauthorized "unauthorized"
// or Forbidden "forbidden", after at most Limits.RevokedGrace even if the client does not read. If the server has
// tokens and the new list is empty, the error is Invalid "invalid_tokens", because the server would then accept
// everybody. It is safe for concurrent use.
func (s *Server) SetTokens(tokens access.Tokens) error {
	if s.config.Dev {
		tokens = tokens.With(devToken)
	}
	if err := s.gate.SetTokens(tokens); err != nil {
		return err
	}
	if l := s.listener.Load(); l != nil {
		l.revoke(s.gate.Credentials(), s.limits.RevokedGrace)
	}
	return nil
}

// Gate returns the tokens, budgets and audit log of the server, for the servers of other protocols to share.
func (s *Server) Gate() *gate.Gate { return s.gate }

// Permit is the authorization of a stream, long poll or download. It is checked again when the tokens are replaced.
// Only the goroutine of the request uses it.
type Permit struct {
	server  *Server
	seen    *gate.Credentials // the tokens that it was last checked against
	grounds grounds
}

// grounds are the parts of a Permit that do not change with the server's tokens. They are immutable.
type grounds struct {
	token  access.Digest
	scopes access.Scope
	allow  func(access.Grants) error // a further check besides the scopes
}

// Permit returns the permit of a request that was accepted with the scopes. allow is a further check of the grants.
func (r *Request) Permit(scopes access.Scope, allow func(access.Grants) error) *Permit {
	return &Permit{server: r.server, seen: r.credentials,
		grounds: grounds{r.token(), scopes, allow}}
}

// check returns the error that a request would get with the given tokens, nil if it would be allowed.
func (g *grounds) check(c *gate.Credentials) error {
	if c.Open() {
		return nil
	}
	grants, ok := c.Login(g.token)
	if !ok {
		return access.Unauthorized()
	}
	if !grants.Have(g.scopes) {
		return access.Forbidden(g.scopes, "")
	}
	return g.allow(grants)
}

// Replaced returns a channel that is closed once the tokens have been replaced since the last Renew.
func (p *Permit) Replaced() <-chan struct{} { return p.seen.Replaced() }

// Await waits until woken is closed, and returns false if ctx ends or the server begins to shut down first. It returns
// an error if the tokens are replaced and the new ones do not allow the request.
func (p *Permit) Await(ctx context.Context, woken <-chan struct{}) (bool, error) {
	for {
		select {
		case <-woken:
			err := p.Renew()
			return err == nil, err
		case <-p.Replaced():
			if err := p.Renew(); err != nil {
				return false, err
			}
		case <-ctx.Done():
			return false, nil
		case <-p.server.stopping:
			return false, nil
		}
	}
}

// Renew checks the request against the current tokens.
func (p *Permit) Renew() error {
	current := p.server.gate.Credentials()
	if current == p.seen {
		return nil
	}
	if err := p.grounds.check(current); err != nil {
		return err
	}
	p.seen = current
	return nil
}
