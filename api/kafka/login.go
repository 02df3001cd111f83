package kafka

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
)

// plain is the only mechanism: a token is the password of any user.
const plain = "PLAIN"

// login is how far a client has logged in on its connection.
type login struct {
	begun bool // the mechanism was agreed
	raw   bool // the next request is the password without a header, as old clients send it
	done  bool
	token access.Digest
}

// grants returns the rights of the client with the tokens that are valid at the moment. granted is false if it has to
// log in first.
func (l *login) grants(tokens access.Tokens) (grants access.Grants, granted bool) {
	if tokens.Empty() {
		return access.All(), true
	}
	if !l.done {
		return nil, false
	}
	return tokens.Find(l.token)
}

// check logs the client in with what it sent: an identity to act for, a user and a password, separated by zeros.
func (l *login) check(text []byte, tokens access.Tokens) bool {
	parts := bytes.Split(text, []byte{0})
	if len(parts) != 3 {
		return false
	}
	l.token = sha256.Sum256(parts[2])
	_, known := tokens.Find(l.token)
	l.done = known || tokens.Empty()
	return l.done
}

func (r *call) saslHandshake(q *kmsg.SASLHandshakeRequest) (*kmsg.SASLHandshakeResponse, error) {
	answer := kmsg.NewPtrSASLHandshakeResponse()
	answer.SupportedMechanisms = []string{plain}
	if q.Mechanism != plain {
		answer.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		return answer, nil
	}
	r.login = login{begun: true, raw: r.version == 0}
	return answer, nil
}

func (r *call) saslAuthenticate(q *kmsg.SASLAuthenticateRequest) (*kmsg.SASLAuthenticateResponse, error) {
	answer := kmsg.NewPtrSASLAuthenticateResponse()
	answer.SASLAuthBytes = []byte{}
	switch {
	case !r.login.begun:
		answer.ErrorCode = kerr.IllegalSaslState.Code
	case !r.login.check(q.SASLAuthBytes, r.server.config.Tokens()):
		answer.ErrorCode = kerr.SaslAuthenticationFailed.Code
		answer.ErrorMessage = new("The password is not a valid token")
	}
	return answer, nil
}

// answerRaw handles a password that comes without a header, and has an empty answer. A wrong one ends the connection.
func (l *login) answerRaw(c *conn) error {
	l.raw = false
	if !l.check(c.in, c.server.config.Tokens()) {
		return errClose
	}
	c.out = binary.BigEndian.AppendUint32(c.out[:0], 0)
	_, err := c.Write(c.out)
	c.out = c.out[:4]
	return err
}
