package doctor

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"leat/api/node"
	"leat/api/transport"
	"leat/client"
	"leat/cmd/server"
	"leat/log/bus"
)

// dial makes the client of a server.
func dial(t *testing.T, server string) *client.Client {
	t.Helper()
	c, err := client.New(client.Options{Servers: []string{server}, Retry: -1})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// wellMachine is a machine on which every check is ok.
func wellMachine() machine {
	return machine{
		syncs:     func(_ string, count int) ([]time.Duration, error) { return make([]time.Duration, count), nil },
		space:     func(string) (free, total int64, err error) { return 1 << 40, 2 << 40, nil },
		volatile:  func(string) bool { return false },
		openFiles: func() (uint64, error) { return 1 << 20, nil },
		now:       func() time.Time { return time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC) }, clockSynced: func() bool { return true },
	}
}

// slowDisk takes so long for each sync.
func slowDisk(each time.Duration) func(string, int) ([]time.Duration, error) {
	return func(_ string, count int) ([]time.Duration, error) {
		took := make([]time.Duration, count)
		for i := range took {
			took[i] = each
		}
		return took, nil
	}
}

// otherServer is a port on which something that is not leat answers nothing.
func otherServer(t *testing.T) int {
	t.Helper()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = taken.Close() })
	go func() {
		for {
			c, err := taken.Accept()
			if err != nil {
				return
			}
			_ = c.Close()
		}
	}()
	return taken.Addr().(*net.TCPAddr).Port
}

// webServer is the port of a server that answers every path, and is not leat.
func webServer(t *testing.T) int {
	t.Helper()
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "hello") }))
	t.Cleanup(web.Close)
	return web.Listener.Addr().(*net.TCPAddr).Port
}

// TestDoctorFindsWhatIsWrong breaks one thing at a time: that check says so, and no other.
func TestDoctorFindsWhatIsWrong(t *testing.T) {
	t.Parallel()
	taken, web := otherServer(t), webServer(t)
	for name, c := range map[string]struct {
		change func(*Doctor)
		want   string // check and verdict; "" = all is well
	}{
		"well":          {func(*Doctor) {}, ""},
		"settings":      {func(d *Doctor) { d.Settings.Host = "0.0.0.0" }, "settings fail"},
		"settings warn": {func(d *Doctor) { d.Settings.WriteConcern = "1" }, "settings warn"},
		"read only": {func(d *Doctor) {
			d.machine.syncs = func(string, int) ([]time.Duration, error) { return nil, errors.New("no") }
		}, "directory fail"},
		"a file": {func(d *Doctor) { d.Settings.DataDir = os.Args[0] }, "directory fail"},
		"full": {func(d *Doctor) {
			d.machine.space = func(string) (int64, int64, error) { return 500 << 20, 1 << 40, nil }
		}, "space fail"},
		"nearly full": {func(d *Doctor) {
			d.machine.space = func(string) (int64, int64, error) { return 600 << 20, 1 << 40, nil }
		}, "space warn"},
		"slow disk":  {func(d *Doctor) { d.machine.syncs = slowDisk(slowSync) }, "sync warn"},
		"stuck disk": {func(d *Doctor) { d.machine.syncs = slowDisk(stuckSync) }, "sync fail"},
		"memory":     {func(d *Doctor) { d.machine.volatile = func(string) bool { return true } }, "sync warn"},
		"few files":  {func(d *Doctor) { d.machine.openFiles = func() (uint64, error) { return neededFiles - 1, nil } }, "files fail"},
		"files":      {func(d *Doctor) { d.machine.openFiles = func() (uint64, error) { return wantedFiles - 1, nil } }, "files warn"},
		"port":       {func(d *Doctor) { d.Settings.Port = taken }, "port fail"},
		"web server": {func(d *Doctor) { d.Settings.Port = web }, "port fail"},
		"asked web server": {func(d *Doctor) {
			d.Client = dial(t, fmt.Sprintf("http://127.0.0.1:%d", web))
		}, "server fail"},
		"old clock":  {func(d *Doctor) { d.machine.now = func() time.Time { return time.Unix(0, 0) } }, "clock fail"},
		"free clock": {func(d *Doctor) { d.machine.clockSynced = func() bool { return false } }, "clock warn"},
		"no server":  {func(d *Doctor) { d.Named = true }, "server fail"},
	} {
		s := &server.Settings{Host: "127.0.0.1", DataDir: filepath.Join(t.TempDir(), "not", "yet"),
			Limits: node.Limits{Limits: transport.Limits{BodyBytes: 16 << 20}, RecordBytes: 1 << 20, Partitions: 256}}
		d := &Doctor{Settings: s, Client: dial(t, "http://127.0.0.1:1"), Getenv: func(string) string { return "" }, machine: wellMachine()}
		c.change(d)
		got := ""
		for _, f := range d.Examine(t.Context()) {
			if f.Status != StatusOK {
				got = strings.TrimSpace(got + " " + f.Check + " " + f.Status)
				if f.Fix == "" {
					t.Errorf("%s: nothing to do about %+v", name, f)
				}
			}
		}
		if name == "settings" { // the port cannot be tried where it may not be listened on either
			got = strings.TrimSuffix(got, " port fail")
		}
		if got != c.want {
			t.Errorf("%s: %q, not %q", name, got, c.want)
		}
	}
}

// TestDoctorOfADirectory: one that is there is not to be made, however it is named.
func TestDoctorOfADirectory(t *testing.T) {
	t.Parallel()
	for dir, want := range map[string]string{"../doctor": "../doctor can be written", "./../doctor": "./../doctor can be written", "../doctor/none": "../doctor/none will be made in "} {
		d := &Doctor{Settings: &server.Settings{DataDir: dir}, machine: wellMachine()}
		if got := d.checkDirectory()[0]; got.Status != StatusOK || !strings.HasPrefix(got.Message, want) {
			t.Errorf("%s: %+v", dir, got)
		}
	}
}

// TestDoctorOfResults: rows that nothing bounds are worth a warning before they fill the disk.
func TestDoctorOfResults(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	for _, c := range []struct {
		results string // of the second query's spec
		bytes   int64
		free    int64
		node    bus.Retention
		warned  bool
	}{
		{`{}`, 50 * mib, 900 * mib, bus.Retention{}, false}, {`{}`, 150 * mib, 900 * mib, bus.Retention{}, true},
		{`{}`, 50 * mib, 150 * mib, bus.Retention{}, true}, {`{"ttl":"7d"}`, 150 * mib, 900 * mib, bus.Retention{}, false},
		{`{}`, 150 * mib, 900 * mib, bus.Retention{MaxBytes: 1}, false},
	} {
		web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"ok":true,"queries":[{"name":"small","results_bytes":5,"spec":{}},
				{"name":"large","results_bytes":%d,"late_bytes":1,"dead_letter_bytes":1,"spec":{"results":%s}}]}`, c.bytes, c.results)
		}))
		defer web.Close()
		machine := wellMachine()
		machine.space = func(string) (int64, int64, error) { return c.free, 1000 * mib, nil }
		d := &Doctor{Settings: &server.Settings{DataDir: ".", Results: c.node}, Client: dial(t, web.URL), machine: machine}
		found := d.checkResults(t.Context())
		if warned := len(found) == 1 && found[0].Status == statusWarn && strings.Contains(found[0].Message, `"large"`); warned != c.warned || len(found) > 1 {
			t.Errorf("%+v: %+v", c, found)
		}
	}
}
