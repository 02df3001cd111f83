package api

import (
	"html"
	"net/http"
	"strings"
	"sync"

	"leat/api/access"
	"leat/api/httperror"
	"leat/api/transport"
	"leat/codecs"
	"leat/console"
	"leat/internal/fault"
	"leat/queries/sink"
)

// pageHandler answers the requests for pages about the API. Pages that list the routes are made on their first request,
// and kept.
type pageHandler struct {
	homePage, docsPage func() string
	document           func() ([]byte, error) // of OpenAPI
}

func newPageHandler(sinks sink.Kinds) *pageHandler {
	return &pageHandler{
		homePage: sync.OnceValue(makeHome),
		docsPage: sync.OnceValue(makeDocs),
		document: sync.OnceValues(func() ([]byte, error) { return codecs.MarshalJSON(openAPI(sinks)) }),
	}
}

// home answers GET / with links to everything that can be read.
func (h *pageHandler) home(req *transport.Request) error { return h.sendPage(req, h.homePage()) }

func makeHome() string {
	var b strings.Builder
	b.WriteString("<!doctype html><meta charset=utf-8><title>Leat</title><h1>Leat</h1><ul>")
	for _, r := range routeTable(handlers{}) {
		text := html.EscapeString(r.name())
		if r.method == "GET" && !strings.Contains(r.path, ":") {
			text = `<a href="` + html.EscapeString(r.path) + `">` + text + `</a>`
		}
		b.WriteString("<li>" + text + " – " + html.EscapeString(r.summary))
	}
	b.WriteString("</ul>\n")
	return b.String()
}

// sendPage answers with HTML whose Content-Security-Policy forbids it to run anything, and to load anything but the
// styles of this node.
func (h *pageHandler) sendPage(req *transport.Request, page string) error {
	req.SetHeader("Content-Security-Policy", "default-src 'none'; style-src 'self'; frame-ancestors 'none'")
	return req.Send(http.StatusOK, "text/html; charset=utf-8", append(req.Out(), page...))
}

// errors answers GET /docs/errors.
func (h *pageHandler) errors(req *transport.Request) error {
	return req.Send(http.StatusOK, transport.TypeText, append(req.Out(), httperror.Index()...))
}

// error answers GET /docs/errors/{code}.
func (h *pageHandler) error(req *transport.Request) error {
	code, _ := req.Path("code")
	for _, e := range httperror.Table() {
		if e.Code == code {
			return req.Send(http.StatusOK, transport.TypeText, append(req.Out(), e.Page()...))
		}
	}
	return fault.New(fault.NotFound, "not_found", "There is no error code %q", httperror.Clip(code))
}

// openAPI answers GET /openapi.json.
func (h *pageHandler) openAPI(req *transport.Request) error {
	text, err := h.document()
	if err != nil {
		return err
	}
	return req.SendJSON(append(req.Out(), text...))
}

// docs answers GET /docs with an HTML list of the routes.
func (h *pageHandler) docs(req *transport.Request) error { return h.sendPage(req, h.docsPage()) }

// docsHead follows the link to the styles. Its classes, and those of the calls, are in console/src/style.css.
const docsHead = `<header class=top><a class=brand href="/">Leat</a></header><main><div class=head><h1>API</h1>` +
	`<div class=end><a class=button href="/openapi.json">OpenAPI document</a>` +
	`<a class=button href="/docs/errors">Error codes</a></div></div><div class=panel><dl class=calls>`

func makeDocs() string {
	var b strings.Builder
	b.WriteString(`<!doctype html><html lang=en><meta charset=utf-8><title>API · Leat</title>` +
		`<meta name=viewport content="width=device-width, initial-scale=1">` +
		`<link rel=stylesheet href="/console/` + console.Stylesheet() + `">` + docsHead)
	for _, r := range routeTable(handlers{}) {
		parameters := strings.ReplaceAll(strings.Join(r.named(), ", "), transport.Repeated, "")
		b.WriteString("<div><dt><code>" + html.EscapeString(r.name()) + "</code>")
		b.WriteString(`<code class=quiet>` + html.EscapeString(parameters) + "</code><dd>" + html.EscapeString(r.summary))
		if r.scope != access.Public {
			scopes := r.scope.String()
			scopes = strings.Replace(scopes, " or ", ", ", strings.Count(scopes, " or ")-1)
			b.WriteString(`<dd class="quiet small">Scope: ` + html.EscapeString(scopes))
		}
		b.WriteString("</div>")
	}
	b.WriteString("</dl></div></main></html>\n")
	return b.String()
}

type tokenAnswer struct {
	OK       transport.OK `json:"ok"`
	Required bool         `json:"required"`
	Grants   []grant      `json:"grants"`
}

type grant struct {
	Scopes []string `json:"scopes"`
	Prefix string   `json:"prefix"`
}

// token answers GET /token: what the token of the call may do.
func (h *pageHandler) token(req *transport.Request) (tokenAnswer, error) {
	a := tokenAnswer{Required: !req.Open(), Grants: []grant{}}
	for scopes, prefix := range req.Grants.Each {
		a.Grants = append(a.Grants, grant{strings.Split(scopes.String(), " or "), prefix})
	}
	return a, nil
}
