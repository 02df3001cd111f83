package objectstore

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"time"

	"leat/internal/tick"
)

const (
	firstPause = 100 * time.Millisecond
	// maxAnswerBytes limits an answer that is not the content of a file. A page of a listing has about 1 MiB at most.
	maxAnswerBytes = 32 << 20
)

// retry calls try until it returns false, it has been called attempts times, or ctx ends.
func retry(ctx context.Context, try func() (again bool)) {
	for n := 1; try() && n < attempts; n++ {
		if tick.Sleep(ctx, firstPause<<(n-1)) != nil {
			return
		}
	}
}

// wholeAnswers is a transport that makes every lost answer one after which the request is repeated. By itself, minio-go
// repeats neither a request whose answer breaks off after its header, nor the question for the region of a bucket.
type wholeAnswers struct{ http.RoundTripper }

func (t wholeAnswers) RoundTrip(request *http.Request) (answer *http.Response, err error) {
	asksRegion := request.Method == http.MethodGet && request.URL.Query().Has("location")
	retry(request.Context(), func() (again bool) {
		answer, err = t.once(request)
		return asksRegion && (err != nil || answer.StatusCode >= 500 && answer.StatusCode != http.StatusNotImplemented)
	})
	return answer, err
}

func (t wholeAnswers) once(request *http.Request) (*http.Response, error) {
	answer, err := t.RoundTripper.RoundTrip(request)
	if err != nil || request.Header.Get("Range") != "" && answer.StatusCode < 300 { // a download continues by itself
		return answer, err
	}
	from := answer.Body
	defer from.Close()
	body, err := io.ReadAll(io.LimitReader(from, maxAnswerBytes))
	if err != nil {
		return nil, err
	}
	answer.Body = io.NopCloser(bytes.NewReader(body))
	return answer, nil
}
