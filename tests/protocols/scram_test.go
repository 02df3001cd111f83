package protocols

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// The name has the characters that SCRAM escapes, and the password has those that separate tokens and scopes.
const (
	scramUser     = "cn=ann,o=shop"
	scramPassword = "p@ss:word"
	scramToken    = "p%40ss%3Aword@user=cn=ann%2Co=shop+admin"
)

// scramNode is a node with TLS that serves the protocols of Kafka and Postgres to scramUser.
type scramNode struct {
	*kafkaNode
	ca, config string // files
}

func startScram(t *testing.T) *scramNode {
	t.Helper()
	port, dir := testenv.Ports(t, 2), t.TempDir()
	ca, cert, key := nodetest.Tested.Certificates(t, dir, "127.0.0.1")
	n := &scramNode{ca: ca, config: filepath.Join(dir, "leat.yaml")}
	n.writeToken(t, scramToken)
	n.kafkaNode = startKafka(t, t.TempDir(), port, "--sql-port", strconv.Itoa(port+1), "--config", n.config,
		"--tls-cert", cert, "--tls-key", key)
	return n
}

func (n *scramNode) writeToken(t *testing.T, token string) {
	t.Helper()
	if err := os.WriteFile(n.config, []byte("tokens:\n  - "+token+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// sqlURL returns a URL that libpq, pgx and JDBC understand. It leaves their settings for channel binding alone.
func (n *scramNode) sqlURL(password string) string {
	query := url.Values{"user": {scramUser}, "password": {password}, "sslmode": {"verify-full"}, "sslrootcert": {n.ca}}
	return fmt.Sprintf("postgresql://127.0.0.1:%d/shop?%s", n.port+1, query.Encode())
}

// TestScram logs in with franz-go and pgx, before and after the password is changed in the configuration file.
func TestScram(t *testing.T) {
	t.Parallel()
	n, trusted := startScram(t), x509.NewCertPool()
	if text, err := os.ReadFile(n.ca); err != nil || !trusted.AppendCertsFromPEM(text) {
		t.Fatal(err)
	}
	check := func(password, kafkaError, sqlError string) {
		t.Helper()
		login := scram.Auth{User: scramUser, Pass: password}
		for _, mechanism := range []kgo.Opt{kgo.SASL(login.AsSha256Mechanism()), kgo.SASL(login.AsSha512Mechanism())} {
			err := n.client(t, mechanism, kgo.DialTLSConfig(&tls.Config{RootCAs: trusted})).Ping(nodetest.Deadline(t))
			if !strings.Contains(fmt.Sprint(err), kafkaError) {
				t.Errorf("franz-go with %s: %v, want %s", password, err, kafkaError)
			}
		}
		conn, err := pgx.Connect(nodetest.Deadline(t), n.sqlURL(password)+"&channel_binding=require")
		if err == nil {
			err = conn.Close(t.Context())
		}
		if !strings.Contains(fmt.Sprint(err), sqlError) {
			t.Errorf("pgx with %s: %v, want %s", password, err, sqlError)
		}
	}
	check(scramPassword, "<nil>", "<nil>")
	n.writeToken(t, "new"+scramToken)
	n.Signal(t, syscall.SIGHUP)
	testenv.Succeeds(t, "the tokens are reloaded", func() error { return n.Logged("the tokens were reloaded") })
	check("new"+scramPassword, "<nil>", "<nil>")
	check(scramPassword, "SASL_AUTHENTICATION_FAILED", "28P01")
}

// TestKafkaClientKcatWithScram matters most with librdkafka before 2.6.1, whose final message deviates from RFC 5802.
func TestKafkaClientKcatWithScram(t *testing.T) {
	c, kcat := downloadKafkaClients(t, "kafka"), testenv.Tool(t, "kcat")
	n := startScram(t)
	run := func(mechanism, in string, args ...string) string {
		return c.run(t, "", in, kcat, append(args, "-q", "-b", n.address(), "-t", "t", "-X", "security.protocol=SASL_SSL",
			"-X", "ssl.ca.location="+n.ca, "-X", "sasl.mechanism="+mechanism, "-X", "sasl.username="+scramUser,
			"-X", "sasl.password="+scramPassword)...)
	}
	run("SCRAM-SHA-256", "hello\n", "-P")
	if got := run("SCRAM-SHA-512", "", "-C", "-e"); got != "hello\n" {
		t.Errorf("kcat reads %q", got)
	}
}

func TestKafkaClientJavaWithScram(t *testing.T) {
	c := downloadKafkaClients(t, "kafka", maven("java"))
	n := startScram(t)
	for _, mechanism := range []string{"SCRAM-SHA-256", "SCRAM-SHA-512"} {
		settings := fmt.Sprintf(`security.protocol=SASL_SSL
			ssl.truststore.type=PEM
			ssl.truststore.location=%s
			sasl.mechanism=%s
			sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;`,
			n.ca, mechanism, scramUser, scramPassword)
		file := filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
		got := c.java(t, "", "org.apache.kafka.tools.ConfigCommand", "--bootstrap-server", n.address(),
			"--command-config", file, "--describe", "--entity-type", "users")
		if !strings.Contains(got, scramUser) || !strings.Contains(got, "SCRAM-SHA-512=iterations=4096") {
			t.Errorf("with %s, the tool lists the users as\n%s", mechanism, got)
		}
	}
}

func TestSQLClientPsqlWithScram(t *testing.T) {
	c, psql := downloadKafkaClients(t, "sqlclients"), testenv.Tool(t, "psql")
	n := startScram(t)
	for _, binding := range []string{"", "&channel_binding=require", "&channel_binding=disable"} {
		got := c.run(t, "", "", psql, "--no-psqlrc", "-Atc", "SELECT current_user", n.sqlURL(scramPassword)+binding)
		if got != scramUser+"\n" {
			t.Errorf("with %q, psql prints %q", binding, got)
		}
	}
}

func TestSQLClientJDBCWithScram(t *testing.T) {
	c := downloadKafkaClients(t, "sqlclients", maven("jdbc"))
	url := "jdbc:" + startScram(t).sqlURL(scramPassword)
	got := c.run(t, "jdbc", "", "java", append(jvm(256, "jars"), "Login.java",
		url, url+"&channelBinding=require", url+"&channelBinding=disable")...)
	if got != strings.Repeat(scramUser+"\n", 3) {
		t.Errorf("JDBC prints %q", got)
	}
}

// TestKafkaClientPythonWithScram uses kafka-python, which does not escape the user name.
func TestKafkaClientPythonWithScram(t *testing.T) {
	c := downloadKafkaClients(t, "kafka", pip("python"))
	n := startScram(t)
	c.run(t, "python", "", "python3", "login.py", n.address(), n.ca, scramUser, scramPassword)
}

// TestScramSalt asks both protocols of two nodes for the salt of the same user.
func TestScramSalt(t *testing.T) {
	t.Parallel()
	const mechanism, first = "SCRAM-SHA-256", "n,,n=CN=svc,r=nonce"
	var salts []string
	for range 2 {
		port := testenv.Ports(t, 2)
		launchWith(t, t.TempDir(), []string{"LEAT_TOKENS=secret@user=CN=svc+admin"},
			"--kafka-port", strconv.Itoa(port), "--sql-port", strconv.Itoa(port+1)).Ready(t)
		c := converse(t, fmt.Sprint("127.0.0.1:", port))
		c.send(&kmsg.SASLHandshakeRequest{Mechanism: mechanism})
		a := c.send(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(first)}).(*kmsg.SASLAuthenticateResponse)
		_, salt, _ := strings.Cut(string(a.SASLAuthBytes), ",s=")
		salts = append(salts, salt)

		conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port+1))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		sql := pgproto3.NewFrontend(conn, conn)
		sql.Send(&pgproto3.StartupMessage{
			ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: map[string]string{"user": "CN=svc"},
		})
		sql.Send(&pgproto3.SASLInitialResponse{AuthMechanism: mechanism, Data: []byte(first)})
		_ = sql.Flush()
		_, _ = sql.Receive() // the list of mechanisms
		m, err := sql.Receive()
		if challenge, ok := m.(*pgproto3.AuthenticationSASLContinue); !ok || !strings.HasSuffix(string(challenge.Data), salt) {
			t.Errorf("Kafka's protocol has the salt %s, and that of Postgres answers %+v, %v", salt, m, err)
		}
	}
	if salts[0] == salts[1] {
		t.Errorf("both nodes have the salt %q", salts[0])
	}
}
