//go:build linux

package objectstore

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"testing"
)

// lossyStore has room for one object, of which it keeps the size. It carries out the first call of a kind, but loses
// the answer.
type lossyStore struct {
	lose       string
	afterHead  bool // the header of the lost answer arrives
	abortsOnce bool // the upload is aborted instead of being completed

	mu                   sync.Mutex
	parts                map[string]int64 // nil if there is no upload
	size, version, calls int64
}

func (s *lossyStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	size, _ := io.Copy(io.Discard, r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	call, status, body := s.carryOut(r, size)
	w.Header().Set("ETag", fmt.Sprintf(`"v%d"`, s.version))
	w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
	w.Header().Set("Content-Length", fmt.Sprint(len(body)))
	if call == "stat" {
		w.Header().Set("Content-Length", fmt.Sprint(s.size))
	}
	if call == s.lose {
		if s.calls++; s.calls == 1 {
			if s.afterHead {
				_ = http.NewResponseController(w).Flush()
			}
			panic(http.ErrAbortHandler)
		}
	}
	w.WriteHeader(status)
	_, _ = io.WriteString(w, body)
}

func (s *lossyStore) carryOut(r *http.Request, size int64) (call string, status int, body string) {
	switch query := r.URL.Query(); {
	case query.Has("location"):
		return "region", http.StatusOK, "<LocationConstraint>here</LocationConstraint>"
	case r.Method == http.MethodHead && s.version == 0:
		return "stat", http.StatusNotFound, ""
	case r.Method == http.MethodHead:
		return "stat", http.StatusOK, ""
	case query.Has("uploads"):
		s.parts = map[string]int64{}
		return "begin", http.StatusOK, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>"
	case !query.Has("uploadId"):
		s.size, s.version = size, s.version+1
		return "put", http.StatusOK, ""
	case r.Method == http.MethodPut:
		s.parts[query.Get("partNumber")] = size
		return "part", http.StatusOK, ""
	case s.parts == nil || s.abortsOnce:
		return "complete", http.StatusNotFound, "<Error><Code>NoSuchUpload</Code></Error>"
	}
	s.size, s.version, s.parts = s.parts["1"]+s.parts["2"], s.version+1, nil
	return "complete", http.StatusOK, "<CompleteMultipartUploadResult><Bucket>lake</Bucket></CompleteMultipartUploadResult>"
}

func TestLostAnswers(t *testing.T) {
	t.Parallel()
	const size = firstPartBytes + 1
	large := make([]byte, size)
	for name, store := range map[string]*lossyStore{
		"region": {lose: "region"}, "rest of region": {lose: "region", afterHead: true}, "put": {lose: "put"},
		"begin": {lose: "begin"}, "rest of begin": {lose: "begin", afterHead: true}, "part": {lose: "part"},
		"complete": {lose: "complete"}, "rest of complete": {lose: "complete", afterHead: true},
		"complete over an older object": {lose: "complete", size: size, version: 1},
		"aborted over an older object":  {lose: "complete", size: size, version: 1, abortsOnce: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(store)
			defer server.Close()
			variables := map[string]string{
				"AWS_ENDPOINT_URL": server.URL, "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret",
				"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
			}
			s, err := New("s3://lake", Options{Getenv: func(name string) string { return variables[name] }})
			check(t, err)
			content := large
			if store.lose == "region" || store.lose == "put" {
				content = large[:10]
			}
			err = s.Put(t.Context(), "x", writing(content, nil))
			store.mu.Lock()
			defer store.mu.Unlock()
			if (err != nil) != store.abortsOnce || store.size != int64(len(content)) || store.calls < 2 {
				t.Errorf("the object has %d bytes after %d such calls: %v", store.size, store.calls, err)
			}
		})
	}
}
