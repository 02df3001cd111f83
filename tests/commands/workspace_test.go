package commands

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"leat/client"
	"leat/codecs/avrocodec/container"
	"leat/codecs/formats"
	"leat/examples"
	"leat/tests/nodetest"
)

// workspace is a node, and a directory with the example files in which shell commands can run leat.
type workspace struct {
	dir, url string
	env      []string
}

func newWorkspace(t *testing.T) *workspace { return workspaceOf(t, start(t, t.TempDir())) }

func workspaceOf(t *testing.T, server *nodetest.Node) *workspace {
	w := &workspace{dir: t.TempDir(), url: server.URL}
	w.env = append(os.Environ(), "GORACE=atexit_sleep_ms=0", "EDITOR=true", "VISUAL=", "LEAT_SERVER="+server.URL, "LEAT_PORT=0", "LEAT_TOKEN=",
		"LEAT_TOKENS=", "RF_BEARER_TOKENS=", "HOME="+t.TempDir(), "XDG_STATE_HOME=",
		"PATH="+pathDir(t, nodetest.Tested)+string(os.PathListSeparator)+os.Getenv("PATH"))
	specs, err := examples.Specs()
	if err != nil {
		t.Fatal(err)
	}
	for _, spec := range specs {
		w.file(t, spec.File, spec.JSON)
	}
	topics, err := examples.Topics()
	if err != nil {
		t.Fatal(err)
	}
	for _, topic := range topics {
		w.file(t, topic.Name+".ndjson.gz", topic.Lines)
	}
	w.file(t, "leat.yaml", []byte("port: 0\ndev: true\n"))
	w.file(t, "flights.ndjson", []byte(strings.Repeat(`{"origin":"JFK","dep":1357038360000,"sched_dep":1357038360000,"dep_delay":1}`+"\n", 20)))
	w.file(t, "weather.avsc", []byte(`{"type":"record","name":"Weather","fields":[{"name":"origin","type":"string"},
		{"name":"wind","type":["null","double"],"default":null},{"name":"time","type":{"type":"long","logicalType":"timestamp-millis"},"default":0}]}`))
	w.file(t, "weather.avro", containerOf(t, `{"type":"record","name":"Weather","fields":[{"name":"origin","type":"string"},{"name":"wind","type":"double"}]}`,
		`{"origin":"LGA","wind":3.5}`, `{"origin":"JFK","wind":0.25}`))
	w.file(t, "weather.proto", []byte("syntax = \"proto3\";\nmessage Weather { string origin = 1; optional double wind = 2; int64 time = 3; }\nmessage Other {}\n"))
	w.file(t, "weather.ndjson", []byte(`{"origin":"JFK","wind":12.5,"time":1357020000000}`+"\n\n"+`{"origin":"EWR"}`+"\n"))
	return w
}

// containerOf returns an Avro container file with the given JSON rows.
func containerOf(t *testing.T, schema string, lines ...string) []byte {
	t.Helper()
	format, err := formats.AvroCodec(schema)
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	w, err := container.NewWriter(&file, schema, container.Deflate, [16]byte{1})
	for i := 0; err == nil && i < len(lines); i++ {
		var record []byte
		if record, err = format.AppendRecord(nil, []byte(lines[i])); err == nil {
			err = w.Append(record)
		}
	}
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func (w *workspace) file(t *testing.T, name string, content []byte) {
	if err := os.WriteFile(filepath.Join(w.dir, name), content, 0o644); err != nil {
		t.Fatal(err)
	}
}

// command prepares a line for the shell.
func (w *workspace) command(line string) (*exec.Cmd, *bytes.Buffer) {
	cmd := exec.Command("sh", "-c", line)
	cmd.Dir, cmd.Env = w.dir, w.env
	out := &bytes.Buffer{}
	cmd.Stdout, cmd.Stderr = out, out
	return cmd, out
}

// sh runs a shell command, and returns its output, followed by "[exit N]" if it has failed.
func (w *workspace) sh(t *testing.T, line string) string {
	cmd, out := w.command(line)
	err := cmd.Run()
	if cmd.ProcessState == nil {
		t.Fatalf("%s: %v", line, err)
	}
	text := out.String()
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	if code := cmd.ProcessState.ExitCode(); code != 0 {
		text += fmt.Sprintf("[exit %d]\n", code)
	}
	return text
}

// byDay is the example query that reads all flights.
const byDay = "delays_by_day"

// reset brings the server to a known state: one topic with the flights, and the
// example queries over it.
func (w *workspace) reset(t *testing.T) {
	t.Helper()
	c := nodetest.Dial(t, w.url)
	specs, err := examples.Specs()
	if err != nil {
		t.Fatal(err)
	}
	for _, spec := range specs {
		w.remove(t, c, client.Path("queries", spec.Name))
	}
	topics, err := examples.Topics()
	if err != nil {
		t.Fatal(err)
	}
	for _, topic := range topics {
		w.remove(t, c, client.Path("broker", "topics", topic.Name))
		c.MustPost(t, "/broker/topics", map[string]any{"name": topic.Name, "partitions": 1})
		w.runExample(t, fmt.Sprintf("leat produce %s -f %[1]s.ndjson.gz", topic.Name))
	}
	for _, spec := range specs {
		c.MustStart(t, spec.JSON)
	}
	if _, err := c.Call(t.Context(), client.Request{Method: http.MethodPost, Path: client.Path("kv", "app", "theme"), Body: []byte("dark")}); err != nil {
		t.Fatal(err)
	}
	avsc, err := os.ReadFile(filepath.Join(w.dir, "weather.avsc"))
	if err != nil {
		t.Fatal(err)
	}
	c.MustPost(t, client.Path("subjects", "station-value", "versions"), map[string]string{"schema": string(avsc)})
	c.AwaitRows(t, byDay, 32735)
}

func (w *workspace) remove(t *testing.T, c *nodetest.Client, path string) {
	t.Helper()
	_, err := c.Call(t.Context(), client.Request{Method: http.MethodDelete, Path: path})
	if refused, ok := errors.AsType[*client.Error](err); err != nil && (!ok || !refused.NotFound()) {
		t.Fatal(err)
	}
}
