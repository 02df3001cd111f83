package transport

import (
	"bytes"
	"net/http"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"leat/api/access"
	"leat/api/httperror"
	"leat/internal/fault"
	"leat/log/bus"
)

// Handler answers one request. If it returns an error, that becomes the response.
type Handler func(*Request) error

// Route is a method and path with its handler.
type Route struct {
	Method string
	Path   string       // ":name" matches one segment, "*" one or more
	Scope  access.Scope // a token needs one of these scopes
	Params []string     // the query parameters, see Repeated and AnyOther
	Handle Handler
	// Browser, if not nil, replaces Handle for requests that accept HTML. They need no token.
	Browser Handler
	// Refuse, if not nil, replaces the status and the body of an error response.
	Refuse func(*Request, *fault.Error) error
	// Diskless is true if the handler never waits for the disk. Other routes are refused while it hangs.
	Diskless bool
	// HasEffects is true for a GET route that changes something. A link on another site must not call it.
	HasEffects bool

	canConsent bool // Params has AllowLoss
}

// Handle adds all routes, once, before the server runs. A GET route also answers HEAD. If several routes match a path,
// the first one is used. A slash at the end of a path is ignored, unless it is part of "*".
func (s *Server) Handle(routes []Route) {
	add := func(r Route, path string, handler fiber.Handler) {
		s.app.Add(r.Method, path, handler)
		if r.Method == http.MethodGet {
			s.app.Add(http.MethodHead, path, handler)
		}
	}
	var slashed []func() // registered last, because requests for them are rare
	for _, r := range routes {
		handler, path := s.handler(r), r.Path+"/"
		add(r, r.Path, handler)
		switch {
		case r.Path == "/" || strings.Contains(r.Path, "*"):
		case slices.ContainsFunc(routes, func(other Route) bool { return other.Path == path+"*" }):
			add(r, path, handler) // before the route with "*", which would match the path with an empty "*"
		default:
			slashed = append(slashed, func() { add(r, path, handler) })
		}
	}
	for _, register := range slashed {
		register()
	}
	s.route = s.app.Handler()
}

// Pattern returns the path of a route as in the documentation: /kv/{namespace}/{key}.
func Pattern(path string) string {
	parts := strings.Split(path, "/")
	for i, part := range parts {
		if name, found := strings.CutPrefix(part, ":"); found {
			parts[i] = "{" + name + "}"
		} else if part == "*" {
			parts[i] = "{key}"
		}
	}
	return strings.Join(parts, "/")
}

func (s *Server) handler(route Route) fiber.Handler {
	route.canConsent = slices.Contains(route.Params, AllowLoss)
	answered := s.config.Count(route.Method + " " + Pattern(route.Path))
	return func(h *fiber.Ctx) error {
		r, _ := s.requests.Get().(*Request)
		if r == nil {
			r = new(Request)
		}
		r.server, r.http, r.Started = s, h, s.config.Clock()
		r.openAccounts()
		defer r.finish()
		err := r.run(&route)
		if err != nil {
			s.fail(h.Context(), err)
		}
		if err != nil && route.Refuse != nil {
			_ = route.Refuse(r, httperror.Classify(err)) // otherwise the first response stays
		}
		r.audit(&route, err)
		answered(h.Context().Response.StatusCode())
		return nil
	}
}

func (r *Request) run(route *Route) error {
	if route.Browser != nil && bytes.Contains(r.Header("Accept"), []byte("text/html")) {
		return route.Browser(r)
	}
	if route.Scope != access.Public {
		if err := r.authorize(route); err != nil {
			return err
		}
	}
	if !route.Diskless {
		if err := r.useDisk(); err != nil {
			return err
		}
	}
	var err error
	if request := r.http.Context(); bytes.IndexByte(request.RequestURI(), '?') >= 0 {
		r.Params, err = parseParams(request.URI().QueryString(), route.Params)
		if err != nil && route.Scope != access.Public {
			return err
		}
	}
	if r.canConsent = route.canConsent; r.canConsent {
		if r.consents, err = r.Params.Flag(AllowLoss); err != nil {
			return err
		}
	}
	return route.Handle(r)
}

// fail answers with an error.
func (s *Server) fail(c *fasthttp.RequestCtx, err error) {
	f := httperror.Classify(err)
	if httperror.Status(f) == http.StatusInternalServerError {
		s.logger.Error("a call failed", "method", string(c.Method()), "path", httperror.Clip(string(c.Path())), "error", err)
	}
	if f.Kind == fault.NotLeader && f.Detail["leader"] != nil {
		advised := *f
		advised.Message += "; follow the redirect, as curl -L does (with a token, curl --location-trusted)"
		f = &advised
	}
	s.writeRouteError(c, f)
	if f.Code == bus.CodeStoreUnavailable {
		c.Response.Header.Set("Retry-After", "1")
	}
	switch f.Kind {
	case fault.Unauthorized:
		c.Response.Header.Set("WWW-Authenticate", "Bearer")
	case fault.NotLeader:
		if leader, ok := f.Detail["leader"].(string); ok {
			c.Response.Header.Set("Location", strings.TrimSuffix(leader, "/")+target(c))
		}
	}
}

// target returns the path and query exactly as the client sent them. With decoded characters or merged slashes they
// could name another key.
func target(c *fasthttp.RequestCtx) string {
	sent := string(c.Request.Header.RequestURI())
	if strings.HasPrefix(sent, "/") {
		return sent
	}
	// The absolute form that proxies receive: http://host/path
	_, sent, _ = strings.Cut(sent, "://")
	if path := strings.IndexAny(sent, "/?"); path >= 0 {
		return sent[path:]
	}
	return "/"
}

// writeRouteError writes an error response. Its form depends on the resource that the path belongs to.
func (s *Server) writeRouteError(c *fasthttp.RequestCtx, f *fault.Error) {
	body, contentType := s.config.ErrorBody(c.Response.SwapBody(nil)[:0], string(c.Path()), f)
	c.Response.SwapBody(body)
	setHead(&c.Response, httperror.Status(f), contentType)
}

func writeError(response *fasthttp.Response, f *fault.Error) {
	response.SwapBody(httperror.Append(response.SwapBody(nil)[:0], f))
	setHead(response, httperror.Status(f), TypeJSON)
}

// transportError answers requests that did not reach a route: the errors of fiber and fasthttp.
func (s *Server) transportError(h *fiber.Ctx, err error) error {
	e, ok := err.(*fiber.Error)
	if !ok {
		s.fail(h.Context(), err)
		return nil
	}
	var f *fault.Error
	switch e.Code {
	case fiber.StatusNotFound:
		// Clients of a schema registry ask for paths that only newer ones have, and look for this member.
		f = fault.New(fault.NotFound, "not_found", "There is no path %q; `GET /openapi.json` lists all calls",
			httperror.Clip(h.Path())).
			With("error_code", http.StatusNotFound)
	case fiber.StatusMethodNotAllowed:
		f = httperror.MethodNotAllowed(h.Method(), string(h.Response().Header.Peek("Allow")))
	case fiber.StatusRequestHeaderFieldsTooLarge:
		f = fault.New(fault.Invalid, "headers_too_large", "The request line and headers are over %d bytes", headerBytes)
	case fiber.StatusRequestTimeout, fiber.StatusBadGateway:
		f = fault.New(fault.Invalid, httperror.CodeRequestTimeout, "The request did not arrive in time")
	case fiber.StatusRequestEntityTooLarge:
		f = fault.New(fault.TooLarge, "body_too_large", "The body is over the limit of %d bytes", s.limits.BodyBytes)
	default:
		f = malformed("The request is not well-formed HTTP")
	}
	s.writeRouteError(h.Context(), f)
	if e.Code != fiber.StatusNotFound && e.Code != fiber.StatusMethodNotAllowed {
		hangUp(h.Context())
	}
	return nil
}
