package objectstore

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// genuineAnswers is a transport that treats an answer as lost unless an object store can have given it. minio-go only
// looks at the status. It would take the maintenance page of a proxy for an empty listing, a completed upload or the
// content of a file, and a page with the status 404 for a missing file.
//
// The inner transport has to limit the bodies of all answers but downloads.
type genuineAnswers struct{ http.RoundTripper }

func (t genuineAnswers) RoundTrip(request *http.Request) (*http.Response, error) {
	answer, err := t.RoundTripper.RoundTrip(request)
	if err != nil || answer.StatusCode >= 300 && answer.StatusCode != http.StatusNotFound {
		return answer, err
	}
	genuine := false
	if request.Method == http.MethodHead || request.Header.Get("Range") != "" && answer.StatusCode < 300 {
		genuine = describesObject(request, answer)
	} else {
		body, err := io.ReadAll(answer.Body)
		_ = answer.Body.Close()
		if err != nil {
			return nil, err
		}
		answer.Body = io.NopCloser(bytes.NewReader(body))
		genuine = isResult(request, answer, bytes.TrimSpace(body))
	}
	if !genuine {
		_ = answer.Body.Close()
		return nil, fmt.Errorf("the response %q is not that of an object store; check the endpoint and its proxy",
			answer.Status)
	}
	return answer, nil
}

// describesObject checks the header of a download, or the answer to HEAD.
func describesObject(request *http.Request, answer *http.Response) bool {
	isPage := strings.HasPrefix(answer.Header.Get("Content-Type"), "text/html")
	switch {
	case answer.StatusCode == http.StatusNotFound: // to HEAD; Google Cloud Storage labels empty bodies as HTML
		return !isPage || answer.ContentLength <= 0 || namesRequest(answer)
	case isPage && !namesRequest(answer):
		return false
	case request.Method == http.MethodHead || answer.StatusCode == http.StatusPartialContent:
		return true
	}
	// The store has ignored the range, which does no harm at the beginning of a file.
	return strings.HasPrefix(request.Header.Get("Range"), "bytes=0-") &&
		(answer.Header.Get("ETag") != "" || answer.Header.Get("X-Goog-Stored-Content-Encoding") != "")
}

// namesRequest reports whether an answer has the ID that most stores give to a request.
func namesRequest(answer *http.Response) bool {
	return answer.Header.Get("X-Amz-Request-Id") != "" || answer.Header.Get("X-Guploader-Uploadid") != ""
}

// isResult checks an answer whose body is empty or a document. Stores differ in the exact names of the documents.
func isResult(request *http.Request, answer *http.Response, body []byte) bool {
	var document struct{ XMLName xml.Name }
	if len(body) > 0 && xml.Unmarshal(body, &document) != nil {
		return false
	}
	root := document.XMLName.Local
	switch {
	case answer.StatusCode == http.StatusNotFound:
		return root == "Error" || root == ""
	case request.Method == http.MethodGet:
		return strings.HasPrefix(root, "List") || root == "LocationConstraint" || root == "CreateSessionResult"
	case request.Method == http.MethodPost: // the completion of an upload can fail after the status 200
		return strings.Contains(root, "MultipartUpload") || root == "Error"
	case request.Method == http.MethodPut:
		return answer.Header.Get("ETag") != "" && (root == "" || strings.HasPrefix(root, "Put"))
	}
	return root == ""
}
