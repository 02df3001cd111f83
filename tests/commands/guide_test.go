package commands

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// guidePages are the pages of docs/guide that use one node, in the order in which they are read.
var guidePages = []string{"records", "schemas", "specs", "joins", "results", "changes"}

// TestReadmeAndGuide follows README.md and then the guide on one node, and compares what the commands print.
func TestReadmeAndGuide(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const shownReceiver = "localhost:8080"
	receiver, firstBody := startReceiver(t)
	w := workspaceOf(t, start(t, t.TempDir(), "--webhook-allow", receiver))
	w.copyReadmeFiles(t)
	paths := []string{"../README.md"}
	for _, name := range guidePages {
		paths = append(paths, "guide/"+name+".md")
	}
	for _, path := range paths {
		page := strings.ReplaceAll(readPage(t, path), shownReceiver, receiver)
		unchecked := func(b block) { t.Errorf("%s: nothing checks this block:\n%s", path, b.text) }
		if _, commands := w.follow(t, page, unchecked); commands < 7 {
			t.Errorf("%s has only %d commands", path, commands)
		}
	}
	w.awaitHealthyQueries(t)

	results := readPage(t, "guide/results.md")
	if !strings.Contains(results, "--webhook-allow "+shownReceiver+"\n") {
		t.Errorf("the guide does not start the node with --webhook-allow %s", shownReceiver)
	}
	select {
	case body := <-firstBody:
		if !strings.Contains(results, "the body `"+body+"`") {
			t.Errorf("the webhook got %s, which the guide does not show", body)
		}
	case <-time.After(testenv.Patience):
		t.Error("the webhook was not called")
	}
}

// TestGuideToTelemetry follows that page on an empty node.
func TestGuideToTelemetry(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := workspaceOf(t, start(t, t.TempDir()))
	if _, commands := w.follow(t, readPage(t, "guide/telemetry.md"), nil); commands < 4 {
		t.Errorf("the page has only %d commands", commands)
	}
	w.awaitHealthyQueries(t)
}

// TestGuideToWebhooks follows that page on an empty node, which is started as the page says.
func TestGuideToWebhooks(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Tool(t, "openssl")
	page := readPage(t, "guide/webhooks.md")
	if !strings.Contains(page, "GITHUB=change-me ./leat serve --hook-env GITHUB\n") {
		t.Fatal("the page starts its node differently")
	}
	node := nodetest.Tested.LaunchWith(t, t.TempDir(), []string{"GITHUB=change-me"}, "--hook-env", "GITHUB")
	node.URL = node.Ready(t)
	w := workspaceOf(t, node)
	if _, commands := w.follow(t, page, nil); commands < 9 {
		t.Errorf("the page has only %d commands", commands)
	}
	w.awaitHealthyQueries(t)
}

// startReceiver serves a webhook on localhost. The channel gets the body of the first request.
func startReceiver(t *testing.T) (address string, firstBody <-chan string) {
	bodies := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		select {
		case bodies <- string(body):
		default:
		}
	}))
	t.Cleanup(server.Close)
	return "localhost:" + strconv.Itoa(server.Listener.Addr().(*net.TCPAddr).Port), bodies
}

// TestGuideIsShort checks that each page of the guide can be read in five minutes, and begins with an example.
func TestGuideIsShort(t *testing.T) {
	t.Parallel()
	for _, name := range append([]string{"telemetry", "webhooks"}, guidePages...) {
		page := readPage(t, "guide/"+name+".md")
		if words := len(strings.Fields(page)); words > 900 {
			t.Errorf("%s has %d words: move the exceptions to the reference", name, words)
		}
		if opening, _, _ := strings.Cut(page, "\n## "); !strings.Contains(opening, "```console\n") {
			t.Errorf("%s does not begin with an example", name)
		}
	}
}
