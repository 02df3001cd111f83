package objectstore

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// storeAt returns the bucket "lake" of a server. region is the configured one, and may be "".
func storeAt(t *testing.T, handler http.Handler, region string) *Store {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	variables := map[string]string{
		"AWS_ENDPOINT_URL": server.URL, "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_REGION": region,
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_EC2_METADATA_DISABLED": "true",
	}
	s, err := New("s3://lake", Options{Getenv: func(name string) string { return variables[name] }})
	check(t, err)
	return s
}

// redirection is how a store answers a request that is signed for another region.
type redirection struct {
	status  int
	code    string
	namedIn string // "header", "body", or "HeadBucket" for the header of that call only
}

// farStore is a bucket in the region "far" with the object "x" and an unfinished upload.
type farStore struct {
	redirection
	uploads         lossyStore
	refused, served atomic.Int64
	written         atomic.Bool
}

func (s *farStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !strings.Contains(r.Header.Get("Authorization"), "/far/s3/") {
		s.refuse(w, r)
		return
	}
	s.served.Add(1)
	w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
	switch query := r.URL.Query(); {
	case r.Method == http.MethodDelete:
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodPut || r.Method == http.MethodPost:
		s.written.Store(true)
		s.uploads.ServeHTTP(w, r)
	case r.Method == http.MethodHead && s.written.Load():
		s.uploads.ServeHTTP(w, r)
	case query.Has("list-type"):
		fmt.Fprint(w, "<ListBucketResult><Contents><Key>x</Key></Contents></ListBucketResult>")
	case query.Has("uploads"):
		fmt.Fprint(w, "<ListMultipartUploadsResult><Upload><Key>x</Key><UploadId>1</UploadId></Upload></ListMultipartUploadsResult>")
	default:
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader("content"))
	}
}

func (s *farStore) refuse(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	s.refused.Add(1)
	region := ""
	switch {
	case s.namedIn == "body":
		region = "far"
	case s.namedIn == "header", s.namedIn == "HeadBucket" && r.Method == http.MethodHead && r.URL.Path == "/lake/":
		w.Header().Set("X-Amz-Bucket-Region", "far")
	}
	w.WriteHeader(s.status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Region>%s</Region></Error>", s.code, region)
}

// TestBucketInAnotherRegion: each operation finds the region when it is the first one, and later ones go there directly.
func TestBucketInAnotherRegion(t *testing.T) {
	t.Parallel()
	large := make([]byte, minPartBytes+1)
	operations := map[string]func(t *testing.T, s *Store){
		"put":       func(t *testing.T, s *Store) { check(t, s.Put(t.Context(), "x", writing(large[:9], nil))) },
		"put parts": func(t *testing.T, s *Store) { check(t, s.Put(t.Context(), "x", writing(large, nil))) },
		"open":      func(t *testing.T, s *Store) { wantContent(t, s, "x", []byte("content")) },
		"delete":    func(t *testing.T, s *Store) { check(t, s.Delete(t.Context(), "x")) },
		"abort":     func(t *testing.T, s *Store) { check(t, s.DeleteUnfinished(t.Context(), "", time.Now())) },
		"list": func(t *testing.T, s *Store) {
			all, err := s.List(t.Context(), "")
			wantNames(t, all, err, "x")
		},
	}
	for _, answer := range []redirection{
		{http.StatusMovedPermanently, "PermanentRedirect", "header"},
		{http.StatusTemporaryRedirect, "TemporaryRedirect", "HeadBucket"},
		{http.StatusBadRequest, "AuthorizationHeaderMalformed", "body"},
		{http.StatusBadRequest, "IllegalLocationConstraintException", "HeadBucket"},
	} {
		for name, operation := range operations {
			for _, configured := range []string{"near", ""} {
				if name == "put parts" && (configured == "" || answer.namedIn != "header") {
					continue // it costs the most, and takes the path of "put"
				}
				t.Run(fmt.Sprintf("%s/%s/from %q", answer.code, name, configured), func(t *testing.T) {
					server := &farStore{redirection: answer}
					s := storeAt(t, server, configured)
					operation(t, s)
					refused := server.refused.Load()
					operations["delete"](t, s)
					if server.served.Load() < 2 || server.refused.Load() != refused {
						t.Errorf("%d requests are served, and %d refused", server.served.Load(), server.refused.Load())
					}
				})
			}
		}
	}
}

// TestRedirectionWithoutRegion: the error of a store that names no region is returned after a few requests.
func TestRedirectionWithoutRegion(t *testing.T) {
	t.Parallel()
	server := &farStore{redirection: redirection{status: http.StatusMovedPermanently, code: "PermanentRedirect"}}
	if err := storeAt(t, server, "near").Delete(t.Context(), "x"); err == nil || server.refused.Load() > 3 {
		t.Errorf("after %d requests: %v", server.refused.Load(), err)
	}
}
