package objectstore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"testing"
	"time"
)

// answering returns a server that gives one answer to everything.
func answering(status int, contentType, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", contentType)
		w.Header().Set("Content-Length", fmt.Sprint(len(body)))
		w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
		w.Header().Set("ETag", `"1"`)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// withoutRetries saves the pauses between the attempts of a request.
func withoutRetries(t *testing.T, s *Store) *Store {
	b := s.backend.(*bucket)
	b.options.MaxRetries = 1
	client, err := b.clientFor("here")
	check(t, err)
	b.client.Store(client)
	return s
}

// TestPagesOfAProxy: no operation takes a page for a success, or for a missing file.
func TestPagesOfAProxy(t *testing.T) {
	t.Parallel()
	const page = "<html>We will be back soon.</html>"
	ctx, large := t.Context(), make([]byte, minPartBytes+1)
	for name, proxy := range map[string]http.Handler{
		"a page":           answering(http.StatusOK, "text/html", page),
		"invalid XML":      answering(http.StatusOK, "text/html; charset=utf-8", "<!DOCTYPE html><p>Sign in<br>"),
		"a page, with 404": answering(http.StatusNotFound, "text/html", page),
		"JSON":             answering(http.StatusOK, "application/json", `{"status":"maintenance"}`),
		"nothing":          answering(http.StatusOK, "text/html", ""),
	} {
		s := withoutRetries(t, storeAt(t, proxy, "here"))
		results := map[string]error{
			"put": s.Put(ctx, "x", writing([]byte(page), nil)), "put parts": s.Put(ctx, "x", writing(large, nil)),
			"read": s.ReadRange(ctx, "x", 1, make([]byte, 1)), "abort": s.DeleteUnfinished(ctx, "", time.Now()),
		}
		_, results["list"] = s.ListAll(ctx, "")
		if name != "JSON" { // it may be a file
			_, results["open"] = s.Open(ctx, "x")
			results["read the start"] = s.ReadRange(ctx, "x", 0, make([]byte, 1))
		}
		if name != "nothing" { // some stores answer so
			results["delete"] = s.Delete(ctx, "x")
		}
		for operation, err := range results {
			if err == nil || errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("%s, %s: %v", name, operation, err)
			}
		}
	}
}

// TestUploadsAreConfirmed has stores that accept every upload of the file "x" with five bytes.
func TestUploadsAreConfirmed(t *testing.T) {
	t.Parallel()
	const listed = "<Contents><Key>%s</Key><Size>%d</Size></Contents>"
	for name, c := range map[string]struct {
		status        int // of HEAD
		content, list string
		stored        bool
	}{
		"stored":               {http.StatusOK, "12345", "", true},
		"only listed":          {http.StatusForbidden, "", fmt.Sprintf(listed, "x", 5), true},
		"dropped":              {http.StatusNotFound, "", "", false},
		"truncated":            {http.StatusOK, "123", fmt.Sprintf(listed, "x", 3), false},
		"another file is seen": {http.StatusNotFound, "", fmt.Sprintf(listed, "xy", 5), false},
	} {
		mux := http.NewServeMux()
		mux.Handle("PUT /lake/x", answering(http.StatusOK, "text/html", ""))
		mux.Handle("HEAD /lake/x", answering(c.status, "application/octet-stream", c.content))
		mux.Handle("GET /lake/{$}", answering(http.StatusOK, "text/xml", "<ListBucketResult>"+c.list+"</ListBucketResult>"))
		err := storeAt(t, mux, "here").Put(t.Context(), "x", writing([]byte("12345"), nil))
		if (err == nil) != c.stored || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestDeletingWhatIsGone(t *testing.T) {
	t.Parallel()
	const uploads = "<ListMultipartUploadsResult><Upload><Key>x</Key><UploadId>1</UploadId></Upload></ListMultipartUploadsResult>"
	for body, gone := range map[string]bool{
		"<Error><Code>NoSuchKey</Code></Error>": true, "<Error><Code>NoSuchUpload</Code></Error>": true, "": true,
		"<Error><Code>NoSuchBucket</Code></Error>": false,
	} {
		mux := http.NewServeMux()
		mux.Handle("DELETE /", answering(http.StatusNotFound, "text/xml", body))
		mux.Handle("GET /", answering(http.StatusOK, "text/xml", uploads))
		s := storeAt(t, mux, "here")
		for _, err := range []error{s.Delete(t.Context(), "x"), s.DeleteUnfinished(t.Context(), "", time.Now())} {
			if (err == nil) != gone {
				t.Errorf("%q: %v", body, err)
			}
		}
	}
}

// TestObjectWithoutLength: Google Cloud Storage decompresses an object, sends it in chunks, and ignores ranges.
func TestObjectWithoutLength(t *testing.T) {
	t.Parallel()
	content := random(100_000)
	for _, c := range []struct {
		headLength string
		breaks     bool
	}{{"", false}, {"700", false}, {"", true}} {
		s := storeAt(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-Goog-Stored-Content-Encoding", "gzip")
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Last-Modified", "Mon, 04 Jan 2027 10:00:00 GMT")
			if r.Method == http.MethodHead {
				if c.headLength != "" {
					w.Header().Set("Content-Length", c.headLength)
				}
				return
			}
			_, _ = w.Write(content)
			if c.breaks {
				panic(http.ErrAbortHandler)
			}
		}), "near")
		f, err := withoutRetries(t, s).Open(t.Context(), "x")
		check(t, err)
		got, err := io.ReadAll(f)
		check(t, f.Close())
		if (err != nil) != c.breaks || err == nil && !bytes.Equal(got, content) {
			t.Errorf("%+v: %d bytes, %v", c, len(got), err)
		}
	}
}
