package kafkaconn

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/internal/redirect"
)

const (
	registryTimeout  = 5 * time.Second // for one request to one host
	maxResponseBytes = 16 << 20
	maxListLength    = 1 << 20
	maxMessageBytes  = 2000
	// redacted replaces a secret in a message.
	redacted = "xxxxx"
)

var registrySyntax = syntax{
	example: "prod=https://USER:PASSWORD@r1:8081,r2:8081",
	schemes: []string{"http", "https"},
	options: strings.Fields("sasl ca cert key " + tokenOptions),
	family:  headerOptions,
}

// registryClient sends requests to the hosts of a registry, and converts their errors to faults.
type registryClient struct {
	name      string // of the connection
	user      string
	redactor  *strings.Replacer // removes secrets from the registry's messages
	tokens    *tokenSource      // nil without OAuth
	headers   map[string]string
	context   string // qualifies the subjects that the address selects, see contextOfPath
	transport transport
	quota     quota
	hosts     []registryHost
	preferred atomic.Int32 // index of the host to try first
}

type registryHost struct {
	url    string // without credentials
	client *sr.Client
}

// newRegistryClient may use shared, the tokens of the brokers, unless that is nil.
func newRegistryClient(a *address, shared *tokenSource, dial Dialer) (*registryClient, error) {
	t, err := newTransport(a, a.scheme == "https", dial)
	if err != nil {
		return nil, err
	}
	c := &registryClient{
		name: a.name, user: a.user, context: contextOfPath(a.path), transport: t, redactor: registryRedactor(a),
	}
	if err := c.setLogin(a, shared, dial); err != nil {
		return nil, err
	}
	httpClient := &http.Client{
		Transport:     observedResponses{t.forHTTP(), &c.quota},
		CheckRedirect: redirect.Follow("Accept", "Content-Type", "User-Agent"),
	}
	for _, host := range a.hosts {
		h := registryHost{url: a.scheme + "://" + host + a.path}
		options := []sr.ClientOpt{sr.URLs(h.url), sr.HTTPClient(httpClient), sr.UserAgent("leat"), sr.PreReq(c.addHeaders)}
		if c.tokens == nil && a.user+a.password != "" {
			options = append(options, sr.BasicAuth(a.user, a.password))
		}
		if h.client, err = sr.NewClient(options...); err != nil {
			return nil, err
		}
		c.hosts = append(c.hosts, h)
	}
	return c, nil
}

// observedResponses shows responses to a quota, because the errors of package sr lack their headers.
type observedResponses struct {
	inner http.RoundTripper
	quota *quota
}

func (o observedResponses) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := o.inner.RoundTrip(request)
	if err == nil {
		o.quota.observe(response)
	}
	return response, err
}

// do sends a request, and repeats it while the registry's quota is exceeded. All requests to a registry are idempotent.
func (c *registryClient) do(ctx context.Context, method, path string, body, into any, params ...sr.Param) error {
	ctx = sr.WithParams(ctx, params...)
	for deadline := time.Now().Add(quotaPatience); c.quota.await(ctx, deadline); {
		if err := c.tryHosts(ctx, method, path, body, into); !errors.Is(err, errQuota) || time.Now().After(deadline) {
			return err
		}
	}
	return c.unavailable("%w", errQuota)
}

// tryHosts tries the hosts in turn until one is available.
func (c *registryClient) tryHosts(ctx context.Context, method, path string, body, into any) (err error) {
	token := ""
	if c.tokens != nil {
		if token, err = c.tokens.get(ctx); err != nil {
			return c.unavailable("%v", err)
		}
	}
	first := int(c.preferred.Load())
	for i := range c.hosts {
		host := c.hosts[(first+i)%len(c.hosts)]
		limited, cancel := context.WithTimeout(context.WithValue(ctx, bearerKey{}, token), registryTimeout)
		err = c.convert(host.url, token, host.client.Do(limited, method, path, body, into))
		cancel()
		if fault.KindOf(err) != fault.Unavailable || errors.Is(err, errQuota) {
			break
		}
		c.preferred.Store(int32((first + i + 1) % len(c.hosts)))
		if ctx.Err() != nil {
			break
		}
	}
	return err
}

// list returns all pages of a list, sorted. Confluent's registry may be configured to cut lists short, and does not say
// that it has, while older ones ignore the offset. So the list ends with the first page that has nothing new.
func list[T cmp.Ordered](ctx context.Context, c *registryClient, path string, params ...sr.Param) ([]T, error) {
	var all []T
	for len(all) <= maxListLength {
		var page []T
		known := len(all)
		if err := c.do(ctx, http.MethodGet, path, nil, &page, append(params, sr.Offset(known))...); err != nil {
			return nil, err
		}
		all = append(all, page...)
		slices.Sort(all)
		if all = slices.Compact(all); len(all) == known {
			return all, nil
		}
	}
	return nil, c.unavailable("%s has more than %d entries", path, maxListLength)
}

// definiteErrors has the values of error_code that answer a request. All others say nothing about the schemas.
var definiteErrors = map[int]struct {
	kind fault.Kind
	code string
}{
	409:   {fault.Conflict, registry.CodeIncompatible},
	40901: {fault.Conflict, registry.CodeIncompatible},
	40401: {fault.NotFound, registry.CodeSubjectNotFound},
	40402: {fault.NotFound, registry.CodeVersionNotFound},
	40403: {fault.NotFound, registry.CodeSchemaNotFound},
	422:   {fault.Unprocessable, registry.CodeInvalidSchema},
	42201: {fault.Unprocessable, registry.CodeInvalidSchema},
	42202: {fault.Unprocessable, registry.CodeInvalidVersion},
	42205: {fault.Unprocessable, registry.CodeNotPermitted},
	42208: {fault.Unprocessable, registry.CodeInvalidSubject},
	42209: {fault.Unprocessable, registry.CodeSchemaTooLarge},
}

// convert returns the fault for an error of package sr. It quotes only the message of a JSON error, because the error
// page of a proxy may repeat the headers of the request. token is "" without OAuth.
func (c *registryClient) convert(host, token string, err error) error {
	if err == nil {
		return nil
	}
	response, ok := errors.AsType[*sr.ResponseError](err)
	if !ok {
		return c.unavailable("%s: %s", host, c.describe(err))
	}
	if token != "" {
		response.Message = strings.ReplaceAll(response.Message, token, redacted)
	}
	message := c.quote(response.Message)
	if e, ok := definiteErrors[response.ErrorCode]; ok {
		return c.fault(e.kind, e.code, "%s", message)
	}
	switch status := response.StatusCode; {
	case status == http.StatusTooManyRequests:
		return c.unavailable("%w", errQuota)
	case status == http.StatusUnauthorized && token != "":
		c.tokens.discard(token)
		return c.unavailable("%s refuses the token of the client %q: check the options scope, audience and %sNAME", host,
			c.user, headerOptions)
	case status == http.StatusUnauthorized && c.user == "":
		return c.unavailable("%s needs a login: add USER:PASSWORD@ to its address in --kafka-registry", host)
	case status == http.StatusUnauthorized:
		return c.unavailable("%s: the user %q or its password is wrong", host, c.user)
	case status == http.StatusForbidden:
		return c.unavailable("the user %q %w %s %s", c.user, errForbidden, response.Method, response.URL)
	case status < http.StatusInternalServerError && response.ErrorCode < 1000:
		return c.unavailable("%s answers %d %s; %w", response.URL, status, http.StatusText(status), errNoRoute)
	default:
		return c.unavailable("%s answers %d: %s", host, status, cmp.Or(message, http.StatusText(status)))
	}
}

var (
	errForbidden = errors.New("lacks the permission for")
	errQuota     = errors.New("it answers 429 Too Many Requests, so its quota is exceeded")
	errNoRoute   = errors.New("check the scheme, port and path in --kafka-registry")
)

// describe describes a request without a valid response.
func (c *registryClient) describe(err error) string {
	if request, ok := errors.AsType[*url.Error](err); ok {
		return c.transport.describeHTTP(request)
	}
	switch {
	case has[*json.SyntaxError](err) || has[*json.UnmarshalTypeError](err):
		return notRegistry
	case has[*http.MaxBytesError](err):
		return fmt.Sprintf("the answer has more than %d bytes", maxResponseBytes)
	}
	return c.transport.describe(err)
}

const notRegistry = "the answer is not that of a schema registry"

// quote prepares a message of the registry for an error.
func (c *registryClient) quote(message string) string {
	return fault.Clip(c.redactor.Replace(message), maxMessageBytes)
}

func (c *registryClient) unavailable(format string, args ...any) error {
	return c.fault(fault.Unavailable, "database_error", format, args...)
}

func (c *registryClient) fault(kind fault.Kind, code, format string, args ...any) error {
	return fault.New(kind, code, "the schema registry of Kafka %q: %w", c.name, fmt.Errorf(format, args...))
}
