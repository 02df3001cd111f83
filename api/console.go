package api

import (
	"bytes"
	"net/http"

	"leat/api/httperror"
	"leat/api/transport"
	"leat/console"
	"leat/internal/fault"
)

// consolePolicy is the Content-Security-Policy of the console: it may load its own files and call this node, and
// nothing else.
const consolePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// consolePage answers GET / for a browser. The page needs no token and contains no information about the node: it asks
// for a token and calls the API with it.
func consolePage(req *transport.Request) error { return sendConsole(req, console.Page, "no-cache") }

// consoleFile answers GET /console/{file}. The name of a file changes with its content, so clients may cache it
// forever.
func consoleFile(req *transport.Request) error {
	name, _ := req.Path("file")
	return sendConsole(req, name, "public, max-age=31536000, immutable")
}

func sendConsole(req *transport.Request, name, caching string) error {
	files, err := console.Files()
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
