package api

import (
	"bytes"
	"net/http"
	"sync"

	"leat/api/httperror"
	"leat/api/transport"
	"leat/console"
	"leat/internal/fault"
	"leat/queries/sink"
)

// consolePolicy is the Content-Security-Policy of the console: it may load its own files and call this node, and
// nothing else.
const consolePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// consoleHandler serves the web console. Its files are made on the first request, and kept.
type consoleHandler struct {
	files func() (map[string]console.File, error)
}

func newConsoleHandler(sinks sink.Kinds) *consoleHandler {
	return &consoleHandler{files: sync.OnceValues(func() (map[string]console.File, error) { return console.Files(sinks) })}
}

// page answers GET / for a browser. The page needs no token and contains no information about the node: it asks
// for a token and calls the API with it.
func (h *consoleHandler) page(req *transport.Request) error {
	return h.send(req, console.Page, "no-cache")
}

// file answers GET /console/{file}. The name of a file changes with its content, so clients may cache it
// forever.
func (h *consoleHandler) file(req *transport.Request) error {
	name, _ := req.Path("file")
	return h.send(req, name, "public, max-age=31536000, immutable")
}

func (h *consoleHandler) send(req *transport.Request, name, caching string) error {
	files, err := h.files()
	if err != nil {
		return err
	}
	file, known := files[name]
	if !known {
		return fault.New(fault.NotFound, "not_found", "The console has no file %q", httperror.Clip(name))
	}
	req.SetHeader("Content-Security-Policy", consolePolicy)
	req.SetHeader("Referrer-Policy", "no-referrer")
	req.SetHeader("Cache-Control", caching)
	req.SetHeader("Vary", "Accept, Accept-Encoding")
	body := file.Body
	if file.Gzip != nil && bytes.Contains(req.Header("Accept-Encoding"), []byte("gzip")) {
		req.SetHeader("Content-Encoding", "gzip")
		body = file.Gzip
	}
	return req.Send(http.StatusOK, file.Type, append(req.Out(), body...))
}
