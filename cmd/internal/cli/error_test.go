package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"leat/client"
	"leat/cmd/internal/output"
	"leat/internal/fault"
)

func TestExitCodes(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]int{
		307: 5, 400: 1, 401: 1, 403: 1, 404: 3, 405: 1, 408: 5, 409: 4, 410: 1, 412: 4, 413: 1, 415: 1, 422: 1,
		429: 1, 500: 1, 502: 5, 503: 5, 504: 5, 507: 1,
	} {
		if got := Classify(responseError(status, []byte(`{"error":"code","message":"m"}`))).Exit; got != want {
			t.Errorf("status %d ends with %d, not %d", status, got, want)
		}
		if got := Classify(fmt.Errorf("around: %w", responseError(status, []byte("<html>")))); got.Exit != want || got.Code != "unexpected_answer" {
			t.Errorf("status %d without a body ends with %d, %s", status, got.Exit, got.Code)
		}
	}
	for kind, want := range map[fault.Kind]int{
		fault.NotFound: 3, fault.Conflict: 4, fault.Precondition: 4, fault.Unavailable: 5, fault.Timeout: 5,
		fault.Invalid: 1, fault.Corrupt: 1, fault.Internal: 1,
	} {
		if got := Classify(fmt.Errorf("around: %w", fault.New(kind, "code", "m"))); got.Exit != want || got.Code != "code" {
			t.Errorf("kind %d ends with %d, %s", kind, got.Exit, got.Code)
		}
	}
	if got := Classify(errors.New("plain")).Exit; got != ExitFailure {
		t.Errorf("another error ends with %d", got)
	}
}

func TestRequestedFormat(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"topic list":                     output.FormatTable,
		"topic list --frob -o json":      output.FormatJSON,
		"-o yaml topic list":             output.FormatYAML,
		"topic list -ojson":              output.FormatJSON,
		"topic list -o=json":             output.FormatJSON,
		"topic list --output json":       output.FormatJSON,
		"topic list --output=yaml":       output.FormatYAML,
		"topic list -o xml":              output.FormatTable,
		"topic list -o":                  output.FormatTable,
		"topic list -o json --output=no": output.FormatJSON,
	} {
		if got := requestedFormat(strings.Fields(line)); got != want {
			t.Errorf("%s: %s, not %s", line, got, want)
		}
	}
}

// TestRoutesAreEscaped checks that a name stays one segment of a path, whatever characters it has.
func TestRoutesAreEscaped(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"a": "/x/a", "a/b": "/x/a%2Fb", "../e": "/x/..%2Fe", "?q#": "/x/%3Fq%23", "%2e": "/x/%252e"} {
		if got := client.Path("x", name); got != want {
			t.Errorf("%q: %s", name, got)
		}
	}
	if err := responseError(http.StatusTeapot, nil); !strings.Contains(err.Error(), "418") {
		t.Error(err)
	}
}

// responseError returns the error that the client returns for a response.
func responseError(status int, body []byte) error {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = w.Write(body)
	}))
	defer server.Close()
	c, err := NewClient(server.URL, "", nil, nil)
	if err == nil {
		_, err = c.Topics(context.Background())
	}
	return err
}

func TestReword(t *testing.T) {
	t.Parallel()
	o := origins{"port": {place: "LEAT_PORT"}}
	const kept = ` --kafka-port, --ports, a--port, "leat serve --port 0"`
	if got := o.reword("--port, --port:" + kept); got != "LEAT_PORT, LEAT_PORT:"+kept {
		t.Error(got)
	}
}

func TestLogsAreJSONOffATerminal(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	NewLogger(&out, output.IsTerminal(&out), slog.LevelInfo).Info("hello", "n", 1)
	var line map[string]any
	if err := json.Unmarshal(out.Bytes(), &line); err != nil || line["msg"] != "hello" {
		t.Errorf("%v in %s", err, out.Bytes())
	}
}
