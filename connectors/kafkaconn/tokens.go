package kafkaconn

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"leat/internal/fault"
	"leat/internal/redirect"
	"leat/internal/renewal"
)

const (
	// loginTimeout limits the wait of one caller for a token or for keys; their request goes on for later callers. It is
	// below probeTimeout, so that errors name the cause.
	loginTimeout = probeTimeout - time.Second
	// assumedLifetime applies to a token without expires_in.
	assumedLifetime = time.Minute
)

// tokenOptions are the options of an address that say how to get tokens.
const tokenOptions = "token_url token_ca scope audience"

// validToken matches what both a header of HTTP and a message of SASL can carry.
var validToken = regexp.MustCompile(`^[!-~]+$`)

// tokenSource gets access tokens with OAuth's client credentials grant. It is safe for concurrent use, and its errors
// contain neither the secret nor a token.
type tokenSource struct {
	config    clientcredentials.Config
	endpoint  string // for messages: without the query
	transport transport
	client    *http.Client
	redactor  *strings.Replacer
	tokens    *renewal.Cache[string]
}

func newTokenSource(a *address, dial Dialer) (*tokenSource, error) {
	u, err := url.Parse(a.options["token_url"])
	switch {
	case a.options["token_url"] == "":
		return nil, errors.New("sasl=oauthbearer needs the option token_url")
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil:
		return nil, errors.New("the option token_url has to be like https://login.example/oauth2/token")
	case a.user == "" || a.password == "":
		return nil, errors.New("sasl=oauthbearer needs CLIENT_ID:SECRET@ before the hosts")
	case a.options["token_ca"] != "" && u.Scheme != "https":
		return nil, errors.New("the option token_ca needs a token_url with https")
	}
	s := &tokenSource{
		config: clientcredentials.Config{
			ClientID: a.user, ClientSecret: a.password, TokenURL: u.String(), Scopes: strings.Fields(a.options["scope"]),
		},
		endpoint:  u.Scheme + "://" + u.Host + u.Path,
		transport: transport{dial: dial, useTLS: u.Scheme == "https", ca: a.options["token_ca"], caOption: "token_ca"},
	}
	s.tokens = renewal.New(s.fetch)
	if audience := a.options["audience"]; audience != "" {
		s.config.EndpointParams = url.Values{"audience": {audience}}
	}
	escaped := url.QueryEscape(a.password)
	basic := base64.StdEncoding.EncodeToString([]byte(url.QueryEscape(a.user) + ":" + escaped))
	s.redactor = strings.NewReplacer(basic, redacted, escaped, redacted, a.password, redacted)
	s.client = &http.Client{Transport: textAsJSON{s.transport.forHTTP()}, CheckRedirect: redirect.Never}
	_, err = s.transport.loadTLS()
	return s, err
}

// textAsJSON relabels responses of the type text/plain. Kafka's own client reads them as JSON, and package oauth2 would
// read them as a form.
type textAsJSON struct{ inner http.RoundTripper }

func (t textAsJSON) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.inner.RoundTrip(request)
	if err == nil && strings.HasPrefix(response.Header.Get("Content-Type"), "text/plain") {
		response.Header.Set("Content-Type", "application/json")
	}
	return response, err
}

// get returns a valid token.
func (s *tokenSource) get(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	token, err := s.tokens.Get(ctx)
	if errors.Is(err, renewal.ErrPending) {
		err = s.errorf("%v", err)
	}
	return token, err
}

// discard replaces a token that a server has refused, for example because its signing key has been withdrawn.
func (s *tokenSource) discard(token string) {
	s.tokens.Refuse(func(current string) bool { return current == token })
}

func (s *tokenSource) fetch(ctx context.Context) (none renewal.Lease[string], _ error) {
	began := time.Now()
	token, err := s.config.Token(context.WithValue(ctx, oauth2.HTTPClient, s.client))
	if err != nil {
		return none, s.explain(err)
	}
	if !validToken.MatchString(token.AccessToken) {
		return none, s.errorf("has sent an access_token with invalid characters")
	}
	lifetime := assumedLifetime
	if !token.Expiry.IsZero() {
		lifetime = time.Until(token.Expiry)
	}
	return renewal.Until(token.AccessToken, began.Add(lifetime)), nil
}

// explain quotes only the fields of an OAuth error, because another body may repeat the request or have a token.
func (s *tokenSource) explain(err error) error {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return s.errorf("cannot be reached: %s", s.transport.describeHTTP(failed))
	}
	refusal, ok := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case !ok:
		return s.errorf("has sent no access_token; check token_url")
	case refusal.ErrorCode == "":
		status := refusal.Response.StatusCode
		return s.errorf("answers %d %s to the client %q", status, http.StatusText(status), s.config.ClientID)
	}
	reason := refusal.ErrorCode + ": " + cmp.Or(refusal.ErrorDescription, "check its secret and the option scope")
	reason = fault.Clip(s.redactor.Replace(reason), maxMessageBytes)
	return s.errorf("refuses the client %q: %s", s.config.ClientID, reason)
}

func (s *tokenSource) errorf(format string, args ...any) error {
	return loginError("the token endpoint " + s.endpoint + " " + fmt.Sprintf(format, args...))
}
