package postgres

import (
	"bufio"
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"io"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"leat/api/access"
	"leat/api/gate"
	"leat/api/httperror"
	"leat/api/postgres/session"
	"leat/api/queries"
	"leat/internal/fault"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// maxLoginBytes limits each message of a client that has not logged in.
const maxLoginBytes = 10_000

// The codes that a first message has in place of a version.
const (
	cancelRequest = 1234<<16 | 5678
	tlsRequest    = 1234<<16 | 5679
	gssRequest    = 1234<<16 | 5680
)

// cancelKey is the number of a session and its secret, as a request to cancel has them.
type cancelKey [8]byte

// start logs the client in, and begins its session.
func (c *conn) start(keepSlot func() bool) error {
	body, err := c.negotiate()
	if err != nil {
		return err
	}
	c.in = bufio.NewReaderSize(c.stream, bufferBytes)
	params, err := c.startup(body)
	if err != nil {
		return err
	}
	if err := c.config.Gate.CheckSession(); err != nil {
		return sqlstate.Errorf(sqlstate.CannotConnectNow, "%v", err)
	}
	if err := c.logIn(params["user"]); err != nil {
		return err
	}
	if !keepSlot() {
		return errGone
	}
	c.send(&pgproto3.AuthenticationOk{})
	id := c.lastID.Add(1) & math.MaxInt32
	values, err := settingsOf(params, int32(id))
	if err != nil {
		return err
	}
	c.session = session.New(c.life, session.Config{
		Changes:  c.changesMeter(),
		Executor: c.config.Executor, Client: c, Settings: values, Memory: c.memory, Writes: c.writes,
		Pool: c.config.Memory, Interrupt: func() { _ = c.socket.SetWriteDeadline(time.Unix(1, 0)) },
		Guard: queries.SessionGuard(c.grants, func(details ...any) { c.audit(nil, details...) }),
	})
	binary.BigEndian.PutUint32(c.key[:], id)
	_, _ = rand.Read(c.key[4:]) // never fails
	c.sessions.Store(c.key, c)
	c.reportSettings()
	c.send(&pgproto3.BackendKeyData{ProcessID: id, SecretKey: c.key[4:]})
	return c.ready()
}

// negotiate answers requests for encryption, and returns the startup message. It reads without a buffer, so that
// nothing that was sent before the handshake of TLS counts as encrypted.
func (c *conn) negotiate() ([]byte, error) {
	for range 3 {
		body, err := c.receiveFirst()
		if err != nil {
			return nil, err
		}
		switch code, lacksTLS := binary.BigEndian.Uint32(body), c.config.TLS != nil && c.stream == c.socket; {
		case code == cancelRequest: // many clients send it without TLS
			var key cancelKey
			copy(key[:], body[4:])
			if other, ok := c.sessions.Load(key); ok {
				other.(*conn).interrupt()
			}
			return nil, errGone
		case code == tlsRequest && lacksTLS:
			c.out = append(c.out, 'S')
			_ = c.Flush() // after an error, the next read fails
			c.stream = tls.Server(c.socket, c.watchedTLS())
		case code == tlsRequest, code == gssRequest:
			c.out = append(c.out, 'N')
			_ = c.Flush()
		case lacksTLS:
			return nil, sqlstate.Errorf(sqlstate.InvalidAuthorizationSpecification, "this node accepts only TLS").
				WithHint("Connect with sslmode=verify-full.")
		default:
			return body, nil
		}
	}
	return nil, violation("encryption has been negotiated already")
}

// receiveFirst reads a message without a kind. It has at least four bytes.
func (c *conn) receiveFirst() ([]byte, error) {
	var size uint32
	if binary.Read(c.stream, binary.BigEndian, &size) != nil {
		return nil, errGone
	}
	if size < 8 || size > maxLoginBytes {
		return nil, violation("this port is for clients of Postgres, such as psql")
	}
	body := make([]byte, size-4)
	if _, err := io.ReadFull(c.stream, body); err != nil {
		return nil, errGone
	}
	return body, nil
}

// startup returns the parameters of a startup message. A client that wants a later version is told to use 3.0.
func (c *conn) startup(body []byte) (map[string]string, error) {
	version := binary.BigEndian.Uint32(body)
	if version>>16 != 3 {
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "unsupported frontend protocol %d.%d: server supports 3.0",
			version>>16, uint16(version))
	}
	binary.BigEndian.PutUint32(body, pgproto3.ProtocolVersion30)
	var m pgproto3.StartupMessage
	if err := m.Decode(body); err != nil {
		return nil, violation("invalid startup message")
	}
	var extensions []string
	for name := range m.Parameters {
		if strings.HasPrefix(name, "_pq_.") {
			extensions = append(extensions, name)
			delete(m.Parameters, name)
		}
	}
	if version != pgproto3.ProtocolVersion30 || extensions != nil { // in spite of its name, the field has both numbers
		c.send(&pgproto3.NegotiateProtocolVersion{NewestMinorProtocol: m.ProtocolVersion, UnrecognizedOptions: extensions})
	}
	c.client = []any{
		"user", httperror.Clip(m.Parameters["user"]), "client", httperror.Clip(m.Parameters["application_name"]),
	}
	return m.Parameters, nil
}

// logIn authenticates the client, unless the node has no tokens.
func (c *conn) logIn(user string) error {
	var err error
	if credentials := c.config.Gate.Credentials(); usesScram(credentials, user) {
		err = c.exchangeScram(credentials.Users(), user)
	} else if !credentials.Open() {
		err = c.askPassword()
	}
	if err != nil {
		return err
	}
	var known bool
	if c.grants, known = c.config.Gate.Credentials().Login(c.token); !known {
		c.audit(access.Unauthorized())
		return sqlstate.Errorf(sqlstate.InvalidPassword, "password authentication failed: it has to be a token of the node")
	}
	if !c.grants.Have(queries.SQLScopes) {
		refusal := access.Forbidden(queries.SQLScopes, "")
		c.audit(refusal)
		return sqlstate.Errorf(sqlstate.InsufficientPrivilege, "%s", refusal.Message)
	}
	return nil
}

// askPassword asks for the token in clear text, because SCRAM needs a user name to select the keys.
func (c *conn) askPassword() error {
	var m pgproto3.PasswordMessage
	if err := c.ask(&pgproto3.AuthenticationCleartextPassword{}, &m); err != nil {
		return err
	}
	c.token = sha256.Sum256([]byte(m.Password))
	return nil
}

// ask sends a request for authentication, and decodes the response. It is valid until the next message is read.
func (c *conn) ask(request pgproto3.BackendMessage, response pgproto3.FrontendMessage) error {
	c.send(request)
	_ = c.Flush() // after an error, the next read fails
	kind, body, err := c.receive(maxLoginBytes)
	if err != nil {
		return err
	}
	if kind != 'p' || response.Decode(body) != nil {
		return violation("expected a password, got message type %d", kind)
	}
	return nil
}

// checkToken ends the connection unless its token still has the same grants. Any goroutine may call it.
func (c *conn) checkToken() {
	if grants, _ := c.config.Gate.Credentials().Login(c.token); !slices.Equal(grants, c.grants) {
		c.end(sqlstate.Errorf(sqlstate.AdminShutdown, "terminating connection because its token was removed or changed"))
	}
}

// audit leaves out the statement, because the options of a sink may have a secret.
func (c *conn) audit(refusal *fault.Error, details ...any) {
	c.config.Gate.Audit(c.life, c.config.Logger, gate.Event{
		At: time.Now(), Token: c.token, From: c.socket.RemoteAddr(), Refusal: refusal, Details: append(details, c.client...),
	})
}

// An option is -c name=value or --name=value. A backslash escapes a space.
var (
	option = regexp.MustCompile(`^\s*(?:-c\s*|--)([^=\s]+)=((?:\\.|\S)*)`)
	escape = regexp.MustCompile(`\\(.)`)
)

// settingsOf returns the settings that the parameters of a startup message ask for.
func settingsOf(params map[string]string, id int32) (v *settings.Values, err error) {
	v = settings.New(params["user"], cmp.Or(params["database"], params["user"]), id)
	for rest := strings.TrimSpace(params["options"]); rest != "" && err == nil; {
		found := option.FindStringSubmatch(rest)
		if found == nil {
			return nil, sqlstate.Errorf(sqlstate.SyntaxError, "options have to be like -c name=value")
		}
		v, err = v.With(strings.ReplaceAll(found[1], "-", "_"), escape.ReplaceAllString(found[2], "$1"))
		rest = rest[len(found[0]):]
	}
	for _, name := range slices.Sorted(maps.Keys(params)) {
		err = cmp.Or(err, sqltype.CheckText(params[name]))
		if err == nil && name != "user" && name != "database" && name != "options" {
			v, err = v.With(name, params[name])
		}
	}
	return v.AsInitial(), err
}
