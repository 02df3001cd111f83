package postgres

import (
	"crypto/tls"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"

	"leat/api/access"
	"leat/api/gate"
	"leat/api/httperror"
	"leat/api/queries"
	"leat/queries/sql/sqlstate"
)

// scramPlus is the variant of SCRAM with channel binding.
const scramPlus = string(access.ScramSHA256) + "-PLUS"

// usesScram reports whether a client has to log in with SCRAM. The server has to choose before it has seen anything but
// the user name. A token without a name works with any name and only in clear text, so the choice reveals which users
// exist as long as such a token may use SQL. Otherwise all clients are asked for SCRAM.
func usesScram(credentials *gate.Credentials, user string) bool {
	users := credentials.Users()
	return users.Have(user, queries.SQLScopes) || !users.Empty() && !credentials.Nameless(queries.SQLScopes)
}

// exchangeScram has the client prove that it has a token of the user. As in Postgres, the user is that of the startup
// message, and most clients leave the name in their SCRAM message empty.
func (c *conn) exchangeScram(users access.Users, user string) error {
	terms := access.Terms{Mechanism: access.ScramSHA256, User: user, Seed: c.config.Seed.Get(c.life)}
	offered := []string{string(access.ScramSHA256)}
	if c.certificate != nil {
		terms.Binding = access.BindTo(c.certificate)
	}
	if terms.Binding.Offered() {
		offered = slices.Insert(offered, 0, scramPlus)
	}
	var first pgproto3.SASLInitialResponse
	if err := c.ask(&pgproto3.AuthenticationSASL{AuthMechanisms: offered}, &first); err != nil {
		return err
	}
	if !slices.Contains(offered, first.AuthMechanism) {
		return violation("the client has selected a SASL mechanism that was not offered")
	}
	terms.Bound = first.AuthMechanism == scramPlus
	exchange := users.Begin(terms)
	challenge, err := c.stepScram(exchange, user, first.Data)
	if err != nil {
		return err
	}
	var final pgproto3.SASLResponse
	if err := c.ask(&pgproto3.AuthenticationSASLContinue{Data: challenge}, &final); err != nil {
		return err
	}
	signature, err := c.stepScram(exchange, user, final.Data)
	if err != nil {
		return err
	}
	c.send(&pgproto3.AuthenticationSASLFinal{Data: signature})
	return nil
}

// stepScram returns the answer to a message of the exchange. A failure is written to the audit log.
func (c *conn) stepScram(exchange *access.Exchange, user string, message []byte) ([]byte, error) {
	answer, err := exchange.Step(message)
	c.token = exchange.Token()
	if err == nil {
		return answer, nil
	}
	c.audit(access.Unauthorized())
	if errors.Is(err, access.ErrPassword) {
		return nil, sqlstate.Errorf(sqlstate.InvalidPassword, "password authentication failed for user %q",
			httperror.Clip(user))
	}
	return nil, sqlstate.Errorf(sqlstate.InvalidAuthorizationSpecification, "%v", err)
}

// watchedTLS returns a configuration of TLS that records the certificate of this connection, because the node's may be
// replaced at any time. As in Postgres, sessions are not resumed; a resumed one would present no certificate.
func (c *conn) watchedTLS() *tls.Config {
	if c.config.TLS.GetCertificate == nil {
		return c.config.TLS
	}
	config := c.config.TLS.Clone()
	config.SessionTicketsDisabled = true
	config.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		certificate, err := c.config.TLS.GetCertificate(hello)
		if certificate != nil {
			c.certificate = certificate.Leaf
		}
		return certificate, err
	}
	return config
}
