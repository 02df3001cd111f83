package access

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"strings"

	"github.com/xdg-go/scram"
)

// ErrPassword means that the password is wrong or that the user does not exist. A client cannot tell which.
var ErrPassword = errors.New("the user name or the password is wrong")

// Binding ties an exchange to the certificate of a TLS connection (RFC 5929). The zero Binding means that the server
// offers no channel binding.
type Binding struct{ channel scram.ChannelBinding }

// BindTo returns the binding for the certificate that the server has presented. It is zero if RFC 5929 defines none for
// the certificate's signature algorithm, as for Ed25519.
func BindTo(certificate *x509.Certificate) Binding {
	state := tls.ConnectionState{PeerCertificates: []*x509.Certificate{certificate}}
	channel, err := scram.NewTLSServerEndpointBinding(&state)
	if err != nil {
		return Binding{}
	}
	return Binding{channel}
}

// Offered reports whether the binding is not zero.
func (b Binding) Offered() bool { return b.channel.IsSupported() }

// SeedSource returns Terms.Seed. It may wait briefly.
type SeedSource func(context.Context) string

// Get calls the source. The seed of a nil source is "".
func (s SeedSource) Get(ctx context.Context) string {
	if s == nil {
		return ""
	}
	return s(ctx)
}

// Terms are what a client and the server have agreed on before an exchange.
type Terms struct {
	Mechanism Mechanism
	Seed      string  // makes the salts differ from those of other installations
	User      string  // if it is not "", the name in the client's first message is ignored
	Binding   Binding // that the server has offered
	Bound     bool    // the client has chosen the mechanism's variant with channel binding
}

// Exchange is the server's side of one login with SCRAM (RFC 5802). It is not safe for concurrent use.
//
// The proof is checked against each password of the user, in a conversation of its own. Decoys fill up the list, so an
// unknown user gets the same answers after the same work as a known one with a wrong password.
type Exchange struct {
	users Users
	terms Terms

	clientFirst, serverFirst string
	candidates               []*candidate // nil unless the final message is expected
	token                    Digest
	done                     bool
}

// candidate is a password that the client may have.
type candidate struct {
	conversation *scram.ServerConversation
	keys         scram.StoredCredentials
	token        Digest // zero for a decoy
}

// Begin returns an exchange that waits for the client's first message.
func (u Users) Begin(terms Terms) *Exchange {
	return &Exchange{users: u, terms: terms, token: sha256.Sum256(nil)}
}

// Done reports whether the client has proved that it has a token.
func (e *Exchange) Done() bool { return e.done }

// Token returns the digest of the client's token. Until the exchange is done, it is that of an unknown token.
func (e *Exchange) Token() Digest { return e.token }

// Step returns the answer to a message of the client. An error ends the exchange. It is ErrPassword, or else describes
// a malformed message without quoting it, so it may be logged and sent to the client.
func (e *Exchange) Step(message []byte) (answer []byte, err error) {
	var text string
	switch candidates := e.candidates; {
	case e.clientFirst == "" && len(message) > 0:
		text, err = e.challenge(string(message))
	case candidates != nil:
		e.candidates = nil
		text, err = e.verify(string(message), candidates)
	default:
		err = refusal("")
	}
	if err != nil {
		return nil, err
	}
	return []byte(text), nil
}

// challenge answers the client's first message.
func (e *Exchange) challenge(first string) (string, error) {
	e.clientFirst = first
	if strings.HasPrefix(first, "p=") != e.terms.Bound {
		return "", errors.New("the channel binding of the SCRAM message does not fit the mechanism")
	}
	keys, err := e.users.keys(e.terms.Seed)
	if err != nil {
		return "", err
	}
	first = escapeName(first)
	nonce := rand.Text()
	candidates := make([]*candidate, max(e.users.most, 1))
	for i := range candidates {
		c := new(candidate)
		server, err := e.terms.Mechanism.hash().NewServer(func(name string) (scram.StoredCredentials, error) {
			c.keys, c.token = e.password(keys, cmp.Or(e.terms.User, name), i)
			return c.keys, nil
		})
		if err != nil {
			return "", err
		}
		server.WithNonceGenerator(func() string { return nonce })
		c.conversation = server.NewConversationWithChannelBinding(e.terms.Binding.channel)
		if e.serverFirst, err = c.conversation.Step(first); err != nil {
			return "", refusal(e.serverFirst)
		}
		candidates[i] = c
	}
	parsed := candidates[0].conversation
	if other := parsed.AuthzID(); other != "" && other != cmp.Or(e.terms.User, parsed.Username()) {
		return "", errors.New("the authorization identity differs from the user name")
	}
	e.candidates = candidates
	return e.serverFirst, nil
}

// escapeName returns a client's first message with "=" and "," escaped in the user name, as RFC 5802 demands. asyncpg
// and kafka-python send the name as it is. A name that is escaped correctly stays the same.
func escapeName(first string) string {
	parts := strings.SplitN(first, ",", 3)
	if len(parts) < 3 || !strings.HasPrefix(parts[2], "n=") {
		return first
	}
	name, rest, found := strings.Cut(strings.TrimPrefix(parts[2], "n="), ",r=")
	escapes := strings.Count(name, "=2C") + strings.Count(name, "=3D")
	if !found || strings.Count(name, "=") == escapes && !strings.Contains(name, ",") {
		return first
	}
	return parts[0] + "," + parts[1] + ",n=" + strings.NewReplacer("=", "=3D", ",", "=2C").Replace(name) + ",r=" + rest
}

// password returns the keys and the token of a user's password, or a decoy if the user has too few. No proof fits the
// keys of a decoy, because the client would have to find a text whose hash is zero.
func (e *Exchange) password(
	keys map[*scram.Client]scram.StoredCredentials, user string, index int,
) (scram.StoredCredentials, Digest) {
	zeros := make([]byte, e.terms.Mechanism.hash()().Size())
	decoy := scram.StoredCredentials{KeyFactors: factors(e.terms.Seed, user), StoredKey: zeros, ServerKey: zeros}
	if list := e.users.passwords[user]; index < len(list) {
		return keys[list[index].clients[e.terms.Mechanism]], list[index].token
	}
	return decoy, Digest{}
}

// verify checks the client's final message, and returns the server's signature.
func (e *Exchange) verify(final string, candidates []*candidate) (string, error) {
	for _, c := range candidates {
		answer, err := e.conclude(c, final)
		if err == nil {
			e.token, e.done = c.token, true
			return answer, nil
		}
		if answer != scram.ErrInvalidProof {
			return "", refusal(answer)
		}
	}
	return "", ErrPassword
}

// conclude passes the client's final message to a conversation.
//
// The library refuses two mistakes of clients: a name that needs escapeName, and the client's nonce repeated in front
// of the combined one, as librdkafka sends it before version 2.6.1. So such messages are corrected, and the proof is
// converted to that of the corrected messages. The proof still covers the server's nonce, and so cannot be replayed.
func (e *Exchange) conclude(c *candidate, final string) (string, error) {
	bare := func(first string) string { return strings.SplitN(first, ",", 3)[2] } // the library has checked the form
	first := bare(escapeName(e.clientFirst))
	clientNonce := strings.TrimPrefix(strings.Split(first, ",")[1], "r=")
	nonce, _, _ := strings.Cut(strings.TrimPrefix(e.serverFirst, "r="), ",")
	unsigned, encoded, _ := strings.Cut(final, ",p=")
	sent := bare(e.clientFirst) + "," + e.serverFirst + "," + unsigned
	if binding, repeated := strings.CutSuffix(unsigned, ",r="+clientNonce+nonce); repeated {
		unsigned = binding + ",r=" + nonce
	}
	corrected := first + "," + e.serverFirst + "," + unsigned
	proof, err := base64.StdEncoding.DecodeString(encoded)
	if corrected == sent || err != nil || len(proof) != len(c.keys.StoredKey) {
		return c.conversation.Step(final)
	}
	sign := func(key []byte, messages string) []byte {
		mac := hmac.New(e.terms.Mechanism.hash(), key)
		mac.Write([]byte(messages))
		return mac.Sum(nil)
	}
	subtle.XORBytes(proof, proof, sign(c.keys.StoredKey, sent))
	subtle.XORBytes(proof, proof, sign(c.keys.StoredKey, corrected))
	if answer, err := c.conversation.Step(unsigned + ",p=" + base64.StdEncoding.EncodeToString(proof)); err != nil {
		return answer, err
	}
	return "v=" + base64.StdEncoding.EncodeToString(sign(c.keys.ServerKey, sent)), nil
}

// refusal returns the error for a message that the library has refused with an answer. The library's own errors quote
// the message, which may be a password that was sent by mistake.
func refusal(answer string) error {
	switch answer {
	case scram.ErrChannelBindingsDontMatch, scram.ErrServerDoesSupportChannelBinding:
		return errors.New("the channel binding of SCRAM has failed; a proxy may have decrypted the connection")
	case scram.ErrUnsupportedChannelBindingType:
		return errors.New("the only type of channel binding is tls-server-end-point")
	}
	return errors.New("the SCRAM message is malformed")
}
