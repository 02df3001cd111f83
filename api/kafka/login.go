package kafka

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
)

// plain is the mechanism in which a token is the password of any user.
const plain = "PLAIN"

// errToken means that a client has not sent a valid token, or has sent it too late.
var errToken = errors.New("the password is not a valid token")

// login is how far a client has logged in on its connection.
type login struct {
	begun  bool             // a mechanism was agreed, and accepts a message
	raw    bool             // the next request is that message without a header, as old clients send it
	failed bool             // the connection ends after the response
	scram  *access.Exchange // nil unless an exchange of SCRAM is in progress
	token  access.Digest    // zero until the client has sent a password or a proof
}

// keepSlot tells the gate that the client has logged in. It returns false if that was too late.
func (c *conn) keepSlot() bool {
	if c.slot != nil && c.slot.LogIn() {
		c.slot = nil
	}
	return c.slot == nil
}

// authenticate returns the answer to a message of the agreed mechanism. After an error, the connection ends.
func (r *call) authenticate(message []byte) (answer []byte, err error) {
	exchange := r.login.scram
	if exchange == nil {
		answer = []byte{}
		r.token, err = plainToken(message)
	} else {
		if answer, err = exchange.Step(message); err == nil && !exchange.Done() {
			return answer, nil
		}
		r.token = exchange.Token()
	}
	if _, known := r.server.config.Gate.Credentials().Login(r.token); err == nil && (!known || !r.keepSlot()) {
		err = errToken
	}
	r.login = login{begun: exchange == nil, failed: err != nil, token: r.token}
	return answer, err
}

// plainToken returns the token in a message of PLAIN: an identity to act for, a user and a password, separated by
// zeros.
func plainToken(message []byte) (access.Digest, error) {
	parts := bytes.SplitN(message, []byte{0}, 4)
	if len(parts) != 3 {
		return access.Digest{}, errToken
	}
	return sha256.Sum256(parts[2]), nil
}

// saslHandshake agrees on a mechanism. SCRAM is offered only if a token has a user name, so that a client that knows
// several mechanisms otherwise falls back to PLAIN. A client that has logged in begins again, without its token.
func (r *call) saslHandshake(q *kmsg.SASLHandshakeRequest) (*kmsg.SASLHandshakeResponse, error) {
	answer := kmsg.NewPtrSASLHandshakeResponse()
	answer.SupportedMechanisms = []string{plain}
	users := r.credentials.Users()
	if !users.Empty() {
		answer.SupportedMechanisms = []string{plain, string(access.ScramSHA256), string(access.ScramSHA512)}
	}
	if !slices.Contains(answer.SupportedMechanisms, q.Mechanism) {
		answer.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		return answer, nil
	}
	r.login = login{begun: true, raw: r.version == 0}
	if q.Mechanism != plain {
		terms := access.Terms{Mechanism: access.Mechanism(q.Mechanism), Seed: r.server.config.Seed.Get(r.ctx)}
		r.login.scram = users.Begin(terms)
	}
	return answer, nil
}

func (r *call) saslAuthenticate(q *kmsg.SASLAuthenticateRequest) (*kmsg.SASLAuthenticateResponse, error) {
	answer := kmsg.NewPtrSASLAuthenticateResponse()
	answer.SASLAuthBytes = []byte{}
	if !r.login.begun {
		answer.ErrorCode = kerr.IllegalSaslState.Code
		return answer, nil
	}
	message, err := r.authenticate(q.SASLAuthBytes)
	if err == nil {
		answer.SASLAuthBytes = message
		return answer, nil
	}
	_ = r.forbid(access.Unauthorized())
	answer.ErrorCode = kerr.SaslAuthenticationFailed.Code
	answer.ErrorMessage = new("The password is not a valid token")
	if !errors.Is(err, errToken) {
		answer.ErrorMessage = new("Authentication failed: " + err.Error())
	}
	return answer, nil
}

// answerPassword handles a message of the mechanism that comes without a header. The response has none either.
func (r *call) answerPassword() ([]byte, error) {
	r.served = r.server.calls[kmsg.SASLAuthenticate]
	message, err := r.authenticate(r.password)
	if err != nil {
		return nil, access.Unauthorized()
	}
	return kbin.AppendBytes(nil, message), nil
}
