package kafkaconn

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/internal/renewal"
	"leat/internal/simnet"
	"leat/internal/testenv"
)

// oauthScene has a broker, a registry and a token endpoint on serverIP. Tokens are numbered, and last 100 seconds.
type oauthScene struct {
	*Connection
	variant  oauthVariant
	mu       sync.Mutex
	requests int    // for tokens
	issued   int    // the number of the last token
	oldest   int    // the servers refuse tokens with a lower number
	answer   string // "STATUS BODY" replaces the answer of the token endpoint
	used     int    // the last token that a server has accepted
}

func (s *oauthScene) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *oauthScene) accepts(format, login string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for n := max(s.oldest, 1); n <= s.issued; n++ {
		if login == fmt.Sprintf(format, fmt.Sprint(secret, "-token-", n)) {
			s.used = n
			return true
		}
	}
	return false
}

func (s *oauthScene) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.URL.Path != "/token" {
		if !s.accepts("Bearer %s lsrc", r.Header.Get("Authorization")+" "+r.Header.Get("target-sr-cluster")) {
			w.WriteHeader(http.StatusUnauthorized)
		} else if r.URL.Path != "/subjects" {
			w.WriteHeader(http.StatusInternalServerError)
			fmt.Fprintf(w, `{"error_code":50001,"message":%q}`, r.Header.Get("Authorization"))
			return
		}
		_, _ = io.WriteString(w, "[]")
		return
	}
	time.Sleep(s.variant.delay)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	if s.variant.plainText {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	}
	id, password, _ := r.BasicAuth()
	form := r.PostFormValue("grant_type") + "," + r.PostFormValue("scope") + "," + r.PostFormValue("audience")
	answer := s.answer
	if answer == "" && (id != "leat" || password != secret || form != "client_credentials,read write,kafka") {
		answer = `401 {"error":"invalid_client"}`
	} else if answer == "" {
		s.issued++
		answer = fmt.Sprintf(`200 {"access_token":"%s-token-%d","expires_in":100}`, secret, s.issued)
	}
	var status int
	_, _ = fmt.Sscan(answer, &status)
	w.Header().Set("Location", "/elsewhere")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, answer[4:])
}

// oauthVariant says how a scene differs from the usual one.
type oauthVariant struct {
	ownClient   bool          // the registry has its own client
	noChallenge bool          // the broker refuses a token with an error
	plainText   bool          // the token endpoint labels its JSON as text
	delay       time.Duration // of each answer of the token endpoint
}

func newOAuthScene(t *testing.T, v oauthVariant) *oauthScene {
	s, network := &oauthScene{variant: v}, simnet.New(1)
	host := boot(t, network, serverIP)
	fakeBroker{sasl: true, mechanism: "OAUTHBEARER", challenges: !v.noChallenge, accepts: func(login string) bool {
		return s.accepts("n,,\x01auth=Bearer %s\x01logicalCluster=lkc\x01\x01", login)
	}}.start(t, host)
	ca, config := selfSigned(t, serverIP)
	server := http.Server{Handler: s}
	go server.Serve(tls.NewListener(must(host.Listen(serverIP+":443")), config))
	t.Cleanup(func() { server.Close() })
	client := "&token_url=https://" + serverIP + "/token&scope=read%20write&audience=kafka&token_ca=" + ca
	registry := serverIP + "?sasl=oauthbearer&header.target-sr-cluster=lsrc&ca=" + ca
	if v.ownClient {
		registry = login + registry + client
	}
	brokers := "a=kafka://" + login + serverIP + "?sasl=OAUTHBEARER&extension.logicalCluster=lkc" + client
	machine := Machine{Dial: boot(t, network, nodeIP).DialContext}
	s.Connection = must(must(Parse(brokers, "a=https://"+registry, machine)).Get("a"))
	return s
}

func TestTokensAreRenewed(t *testing.T) {
	for name, c := range map[string]struct {
		registry bool
		oauthVariant
	}{
		"broker":                       {},
		"broker without a challenge":   {false, oauthVariant{noChallenge: true}},
		"endpoint with plain text":     {false, oauthVariant{plainText: true}},
		"registry":                     {registry: true},
		"registry with its own client": {true, oauthVariant{ownClient: true}},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.VirtualTime(t, func(t *testing.T) {
				s := newOAuthScene(t, c.oauthVariant)
				use := func() error {
					if c.registry {
						return s.Registry().Ping(t.Context())
					}
					_, err := s.Check(t.Context())
					return err
				}
				expect := func(after time.Duration, token int) {
					t.Helper()
					time.Sleep(after)
					err := use()
					s.locked(func() {
						if err != nil || s.used != token {
							t.Fatalf("logged in with token %d, want %d: %v", s.used, token, err)
						}
					})
				}
				expect(0, 1)
				expect(70*time.Second, 1)
				expect(15*time.Second, 2)

				s.locked(func() { s.answer = "503 " + secret })
				expect(90*time.Second, 2)
				time.Sleep(15 * time.Second)
				s.locked(func() { s.requests = 0 })
				for range 10 {
					wantError(t, use(), "/token answers 503")
				}
				s.locked(func() {
					s.answer = ""
					if s.requests != 1 {
						t.Errorf("the token endpoint has got %d requests in an outage", s.requests)
					}
				})
				expect(renewal.Pause, 3)

				s.locked(func() { s.oldest = 4 })
				wantError(t, use(), `refuses the token of the client "leat"`)
				expect(renewal.Pause, 4)
				if c.registry {
					_, err := s.Registry().Schema(t.Context(), 1, "")
					wantError(t, err, "500: Bearer xxxxx")
				}
			})
		})
	}
}

// TestSlowTokenEndpoint: a token that comes too late for one login serves a later one.
func TestSlowTokenEndpoint(t *testing.T) {
	for _, delay := range []time.Duration{5 * time.Second, 30 * time.Second} {
		for name, use := range map[string]func(*testing.T, *oauthScene) error{
			"broker": func(t *testing.T, s *oauthScene) error {
				_, err := s.Check(t.Context())
				return err
			},
			"registry": func(t *testing.T, s *oauthScene) error { return s.Registry().Ping(t.Context()) },
		} {
			testenv.VirtualTime(t, func(t *testing.T) {
				s := newOAuthScene(t, oauthVariant{delay: delay})
				if delay > loginTimeout {
					wantError(t, use(t, s), "/token has not answered yet")
					time.Sleep(delay)
				}
				if err := use(t, s); err != nil {
					t.Errorf("%s, with a delay of %v: %v", name, delay, err)
				}
			})
		}
	}
}

func TestTokenErrorsHaveNoSecrets(t *testing.T) {
	for answer, want := range map[string]string{
		`401 {"error":"invalid_client","error_description":"not s3cret"}`: `the client "leat": invalid_client: not xxxxx`,
		`400 {"error":"invalid_scope"}`:                                   "invalid_scope: check its secret and the option scope",
		`404 <html>s3cret</html>`:                                         "answers 404 Not Found",
		`307 s3cret`:                                                      "answers 307",
		`200 {"token":"s3cret"}`:                                          "has sent no access_token",
		`200 s3cret`:                                                      "has sent no access_token",
		`200 {"access_token":"s3cret\u0001"}`:                             "invalid characters",
	} {
		testenv.VirtualTime(t, func(t *testing.T) {
			s := newOAuthScene(t, oauthVariant{})
			s.locked(func() { s.answer = answer })
			_, err := s.Check(t.Context())
			wantError(t, err, want)
			wantError(t, s.Registry().Ping(t.Context()), want)
		})
	}
}

// acceptsIAM checks a login by version 4 of AWS's signatures, for the key KEYID with the password as its secret.
func acceptsIAM(login string) bool {
	var fields map[string]string
	if json.Unmarshal([]byte(login), &fields) != nil || len(fields["x-amz-date"]) < 8 {
		return false
	}
	scope := fields["x-amz-date"][:8] + "/eu-west-1/kafka-cluster/aws4_request"
	query := url.Values{
		"Action": {"kafka-cluster:Connect"}, "X-Amz-Algorithm": {"AWS4-HMAC-SHA256"}, "X-Amz-Credential": {"KEYID/" + scope},
		"X-Amz-Date": {fields["x-amz-date"]}, "X-Amz-Expires": {fields["x-amz-expires"]},
		"X-Amz-Security-Token": {"session"}, "X-Amz-SignedHeaders": {"host"},
	}
	request := fmt.Appendf(nil, "GET\n/\n%s\nhost:%s\n\nhost\n%x", query.Encode(), serverIP, sha256.Sum256(nil))
	signed := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", fields["x-amz-date"], scope, sha256.Sum256(request))
	key := []byte("AWS4" + secret)
	for _, text := range append(strings.Split(scope, "/"), signed) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(text))
		key = mac.Sum(nil)
	}
	return fields["x-amz-signature"] == fmt.Sprintf("%x", key)
}

// TestIAM has fixed keys in a file, so nothing but the simulated broker gets a request.
func TestIAM(t *testing.T) {
	t.Setenv("AWS_DEFAULT_REGION", "")
	t.Setenv("AWS_REGION", "")
	home := t.TempDir()
	env := map[string]string{"HOME": home, "AWS_SHARED_CREDENTIALS_FILE": filepath.Join(home, "keys")}
	setSecret := func(key string) {
		text := "[default]\naws_access_key_id=KEYID\naws_session_token=session\naws_secret_access_key=" + key
		if err := os.WriteFile(env["AWS_SHARED_CREDENTIALS_FILE"], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	testenv.VirtualTime(t, func(t *testing.T) {
		network := simnet.New(1)
		ca, config := selfSigned(t, serverIP)
		broker := fakeBroker{tls: config, sasl: true, mechanism: "AWS_MSK_IAM", accepts: acceptsIAM}
		broker.start(t, boot(t, network, serverIP))
		machine := Machine{Dial: boot(t, network, nodeIP).DialContext, Getenv: func(name string) string { return env[name] }}
		address := "a=kafka://" + serverIP + "?sasl=AWS_MSK_IAM"
		_, err := Parse(address, "", machine)
		wantError(t, err, "no credentials for sasl=aws-msk-iam")

		setSecret(secret + "2")
		if !must(must(Parse(address, "", machine)).Get("a")).transport.useTLS {
			t.Error("signed logins are sent without TLS")
		}
		c := must(must(Parse(address+"&ca="+ca, "", machine)).Get("a"))
		_, err = c.Check(t.Context())
		wantError(t, err, "set AWS_REGION")
		t.Setenv("AWS_REGION", "eu-west-1")
		_, err = c.Check(t.Context())
		wantError(t, err, "kafka-cluster:Connect")
		setSecret(secret)
		if _, err = c.Check(t.Context()); err != nil {
			t.Errorf("after the keys have been replaced: %v", err)
		}
	})
}
