package objectstore

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"sync"
	"testing"

	"leat/internal/testenv"
)

// lossyStore has room for one object, of which it keeps the size. It carries out the first call of a kind, but loses
// the answer.
type lossyStore struct {
	lose       string
	afterHead  bool // the header of the lost answer arrives
	abortsOnce bool // the upload is aborted instead of being completed

	mu                   sync.Mutex
	parts                map[string]int64 // nil if there is no upload
	joined               map[string]int64 // the parts of the object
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
	s.joined = s.parts
	s.size, s.version, s.parts = 0, s.version+1, nil
	for _, part := range s.joined {
		s.size += part
	}
	return "complete", http.StatusOK, "<CompleteMultipartUploadResult><Bucket>lake</Bucket></CompleteMultipartUploadResult>"
}

func TestLostAnswers(t *testing.T) {
	t.Parallel()
	const size = minPartBytes + 1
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
			s := storeAt(t, store, "")
			content := large
			if store.lose == "region" || store.lose == "put" {
				content = large[:10]
			}
			err := s.Put(t.Context(), "x", writing(content, nil))
			store.mu.Lock()
			defer store.mu.Unlock()
			if (err != nil) != store.abortsOnce || store.size != int64(len(content)) || store.calls < 2 {
				t.Errorf("the object has %d bytes after %d such calls: %v", store.size, store.calls, err)
			}
		})
	}
}

// TestPartsHaveOneSize checks the rule of Cloudflare R2: only the last part of an upload may differ in size.
func TestPartsHaveOneSize(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		begin            func(to io.Writer)
		partBytes, parts int
	}{
		"many parts":       {func(to io.Writer) { to.(*upload).partBytes = 16 }, 16, 1100},
		"a large file":     {func(to io.Writer) { Expect(to, expectedParts*(9<<20)) }, 9 << 20, 2},
		"a small estimate": {func(to io.Writer) { Expect(to, 1) }, minPartBytes, 2},
	} {
		store, want := new(lossyStore), map[string]int64{fmt.Sprint(c.parts + 1): 1}
		for i := range c.parts {
			want[fmt.Sprint(i+1)] = int64(c.partBytes)
		}
		check(t, storeAt(t, store, "here").Put(t.Context(), "x", func(to io.Writer) error {
			c.begin(to)
			_, err := to.Write(make([]byte, c.parts*c.partBytes))
			Expect(to, 1<<40) // too late
			_, last := to.Write([]byte{0})
			return cmp.Or(err, last)
		}))
		if !maps.Equal(store.joined, want) {
			t.Errorf("%s: the parts are %v", name, store.joined)
		}
	}
}

// TestPartsSuffice: a file of the announced size fits in the parts that S3 allows, and so does one that is four times
// as large, up to the largest object of S3.
func TestPartsSuffice(t *testing.T) {
	t.Parallel()
	const largest = maxParts * maxPartBytes
	for size := int64(1); size <= largest; size += size/7 + 1 {
		part := int64(partBytesFor(size))
		if part*maxParts < min(4*size-maxParts, largest) || part > max(minPartBytes, size/1000) {
			t.Errorf("a file of %d bytes has parts of %d", size, part)
		}
	}
}
