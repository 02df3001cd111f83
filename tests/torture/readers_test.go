package torture

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"leat/internal/testenv"
)

const (
	readersNodeBytes = 256 << 20
	crowdOfReaders   = 100
	largeRows        = 20
	largeRowBytes    = 700_000
	// rowEnd is at the end of the text of each row.
	rowEnd = "THE-END"
)

// TestReadersOfLargeRows: a crowd of clients asks for large rows in each possible way, and does not read at first. The
// node stays within its memory, serves small rows meanwhile, and gives each client its rows.
func TestReadersOfLargeRows(t *testing.T) {
	testenv.Slow(t)
	sqlPort := strconv.Itoa(testenv.Ports(t, 1))
	n := spawn(t, nil, []string{"GOGC="}, t.TempDir(), "--max-memory-bytes", strconv.Itoa(readersNodeBytes),
		"--sql-port", sqlPort)
	n.url = n.Ready(t)
	c, web := dial(t, n.url), strings.TrimPrefix(n.url, "http://")
	resume := storeLargeRows(t, c, largeRows)
	get := func(path string) []byte { return []byte("GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n") }
	for _, r := range []struct {
		name, address string
		request       []byte
	}{
		{"followed results", web, get("/queries/latest/results?follow=1")},
		{"results", web, get("/queries/latest/results?offset=1")},
		{"page of a view", web, get("/queries/latest/view?order=-id")},
		{"followed view", web, get("/queries/latest/view?follow=1")},
		{"changes of a view", web, get("/queries/latest/view?follow=1&offset=" + resume)},
		{"filtered changes", web, get("/queries/latest/view?follow=1&filter=id>=0&offset=" + resume)},
		{"CSV", web, get("/queries/latest/view?format=csv")},
		{"subscribe()", "127.0.0.1:" + sqlPort, loginAndQuery("SELECT * FROM subscribe(latest, '" + resume + "')")},
	} {
		var crowd []net.Conn
		for range crowdOfReaders {
			crowd = append(crowd, sendTo(t, r.address, r.request))
		}
		testenv.Eventually(t, r.name+": the responses count", func() bool { return responseBytes(t, c) > 5*largeRowBytes })
		if err := readUntilRow(sendTo(t, web, get("/queries/short/results?follow=1"))); err != nil {
			t.Errorf("%s: the follower of small rows: %v", r.name, err)
		}
		var readers sync.WaitGroup
		for _, conn := range crowd {
			readers.Go(func() {
				// A client that has stalled for seconds may have been disconnected.
				if readUntilRow(conn) == nil {
					return
				}
				if err := readUntilRow(sendTo(t, r.address, r.request)); err != nil {
					t.Errorf("%s: %v", r.name, err)
				}
			})
		}
		readers.Wait()
		testenv.Eventually(t, r.name+": the memory is released", func() bool { return responseBytes(t, c) == 0 })
		peak := n.statusBytes(t, "VmHWM") - n.statusBytes(t, "RssFile")
		t.Logf("%s: %d MiB", r.name, peak>>20)
		if peak > readersNodeBytes {
			t.Fatalf("%s: the node has taken %d MiB besides its program", r.name, peak>>20)
		}
	}
}

// TestStatementsOverLargeRows: a crowd of sessions scans a view on disk, and the node stays within its memory.
func TestStatementsOverLargeRows(t *testing.T) {
	testenv.Slow(t)
	sqlPort := strconv.Itoa(testenv.Ports(t, 1))
	n := spawn(t, nil, []string{"GOGC="}, t.TempDir(), "--max-memory-bytes", strconv.Itoa(readersNodeBytes),
		"--sql-port", sqlPort)
	n.url = n.Ready(t)
	storeLargeRows(t, dial(t, n.url), 3*largeRows) // so that a scan takes several turns
	var readers sync.WaitGroup
	for range 2 * crowdOfReaders {
		conn := sendTo(t, "127.0.0.1:"+sqlPort, loginAndQuery("SELECT body FROM latest LIMIT 2"))
		readers.Go(func() {
			if err := readUntilRow(conn); err != nil {
				t.Error(err)
			}
		})
	}
	readers.Wait()
	peak := n.statusBytes(t, "VmHWM") - n.statusBytes(t, "RssFile")
	t.Logf("%d MiB", peak>>20)
	if peak > readersNodeBytes {
		t.Errorf("the node has taken %d MiB besides its program", peak>>20)
	}
}

// loginAndQuery returns the messages with which a client of Postgres logs in and sends a statement.
func loginAndQuery(statement string) []byte {
	messages, _ := (&pgproto3.StartupMessage{
		ProtocolVersion: pgproto3.ProtocolVersionNumber, Parameters: map[string]string{"user": "leat"},
	}).Encode(nil)
	messages, _ = (&pgproto3.Query{String: statement}).Encode(messages)
	return messages
}

// storeLargeRows fills the views "latest" and "short". It returns the offset of the first before it had large rows.
func storeLargeRows(t *testing.T, c *client, rows int) (offset string) {
	c.must(t, http.MethodPost, "/sql", nil, `CREATE TABLE pages (id int PRIMARY KEY, body text); CREATE TABLE notes (body text);
		CREATE MATERIALIZED VIEW latest AS SELECT id, body FROM pages;
		CREATE MATERIALIZED VIEW short AS SELECT body FROM notes;
		INSERT INTO notes VALUES ('`+rowEnd+`'); INSERT INTO pages VALUES (-1, ''); SELECT * FROM latest`)
	response, err := http.Head(c.url + "/queries/latest/view?format=ndjson")
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	for id := range rows {
		c.must(t, http.MethodPost, "/broker/topics/pages/produce", url.Values{"key": {strconv.Itoa(id)}},
			fmt.Sprintf(`{"id":%d,"body":"%0*d%s"}`, id, largeRowBytes, id, rowEnd))
	}
	c.must(t, http.MethodPost, "/sql", nil, "SELECT id FROM latest WHERE id = 1")
	return response.Header.Get("Leat-Offset")
}

func sendTo(t *testing.T, address string, request []byte) net.Conn {
	conn, err := net.Dial("tcp", address)
	if err == nil {
		t.Cleanup(func() { _ = conn.Close() })
		_, err = conn.Write(request)
	}
	if err != nil {
		t.Error(err)
	}
	return conn
}

// readUntilRow reads the first row that ends with rowEnd, and closes the connection.
func readUntilRow(conn net.Conn) error {
	defer conn.Close()
	_ = conn.SetReadDeadline(time.Now().Add(2 * time.Minute))
	in := bufio.NewReader(conn)
	var body io.Reader = in
	if first, _ := in.Peek(4); string(first) == "HTTP" {
		response, err := http.ReadResponse(in, nil)
		if err != nil {
			return err
		}
		body = response.Body
	}
	var tail []byte
	for buf := make([]byte, 64<<10); !bytes.Contains(tail, []byte(rowEnd)); {
		n, err := body.Read(buf)
		tail = append(tail[max(0, len(tail)-300):], buf[:n]...)
		if err != nil && !bytes.Contains(tail, []byte(rowEnd)) {
			return fmt.Errorf("%w after %.300q", err, tail)
		}
	}
	return nil
}

func responseBytes(t *testing.T, c *client) int64 {
	var status struct {
		Memory struct {
			Uses []struct {
				Use   string
				Bytes int64
			}
		}
	}
	if err := json.Unmarshal(c.must(t, http.MethodGet, "/cluster", nil, "").body, &status); err != nil {
		t.Fatal(err)
	}
	for _, u := range status.Memory.Uses {
		if u.Use == "responses" {
			return u.Bytes
		}
	}
	return -1
}
