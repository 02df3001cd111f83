package kafka

import (
	"bytes"
	"crypto/sha256"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
)

// plain is the only mechanism: a token is the password of any user.
const plain = "PLAIN"

// login is how far a client has logged in on its connection.
type login struct {
	begun  bool          // the mechanism was agreed
	raw    bool          // the next request is the password without a header, as old clients send it
	failed bool          // the connection ends after the response
	token  access.Digest // zero until the client has sent a password
}

// keepSlot tells the gate that the client has logged in. It returns false if that was too late.
func (c *conn) keepSlot() bool {
	if c.slot != nil && c.slot.LogIn() {
		c.slot = nil
	}
	return c.slot == nil
}

// logIn logs the client in with what it sent: an identity to act for, a user and a password, separated by zeros.
func (r *call) logIn(text []byte) bool {
	ok := false
	if parts := bytes.SplitN(text, []byte{0}, 4); len(parts) == 3 {
		r.token = sha256.Sum256(parts[2])
		_, ok = r.server.config.Gate.Credentials().Login(r.token)
	}
	ok = ok && r.keepSlot()
	r.login = login{begun: true, failed: !ok, token: r.token}
	return ok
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
	case !r.logIn(q.SASLAuthBytes):
		_ = r.forbid(access.Unauthorized())
		answer.ErrorCode = kerr.SaslAuthenticationFailed.Code
		answer.ErrorMessage = new("The password is not a valid token")
	}
	return answer, nil
}

// answerPassword handles a password that comes without a header. The response is empty.
func (r *call) answerPassword() ([]byte, error) {
	r.served = r.server.calls[kmsg.SASLAuthenticate]
	if !r.logIn(r.password) {
		return nil, access.Unauthorized()
	}
	return make([]byte, sizeBytes), nil
}
