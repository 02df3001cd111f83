package records

import (
	"unicode/utf8"

	"leat/api/httperror"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/log"
)

const (
	headerPrefix = "Leat-Header-" // of the request headers that are stored with the records
	maxHeaders   = 100            // of a record
)

// ReadHeaders reads the record headers from the request headers. They apply to every record of the request.
func ReadHeaders(req *transport.Request) (headers log.Headers, err error) {
	count := 0
	for name, value := range req.HeadersAfter(headerPrefix) {
		count++
		if headers, err = addHeader(headers, count, name, value); err != nil {
			return nil, err
		}
	}
	return headers, nil
}

// KeepHeaders returns the request headers with these names as record headers. It skips those that are missing.
func KeepHeaders(req *transport.Request, names []string) (headers log.Headers, err error) {
	for i, name := range names {
		if value := req.HeaderList(name); value != "" && err == nil {
			headers, err = addHeader(headers, i+1, []byte(name), []byte(value))
		}
	}
	return headers, err
}

// addHeader returns headers with one more header. count is the number of headers given so far, including this one.
func addHeader(headers log.Headers, count int, name, value []byte) (log.Headers, error) {
	refuse := func(format string, args ...any) (log.Headers, error) {
		return nil, fault.New(fault.Invalid, "invalid_header", format, args...)
	}
	switch {
	case count > maxHeaders:
		return refuse("A record can have at most %d headers", maxHeaders)
	case len(name) == 0:
		return refuse("A record header has an empty name")
	case !utf8.Valid(name) || !utf8.Valid(value):
		return refuse("The header %q is not UTF-8", httperror.Clip(string(name)))
	}
	return headers.Set(name, value), nil
}
