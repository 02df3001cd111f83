package torture

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"leat/internal/testenv"
)

// staleWrite is a request that writes, on a connection of its own.
type staleWrite struct {
	name      string
	send      func() error
	receive   func() error // returns nil if the write has succeeded
	forLeader bool         // followers always refuse it
}

// TestStaleWrites sends writes of all protocols to a node while it is frozen, once as a follower and once as the leader
// of all shards. None of them takes effect, although the clients stay connected and the former leader gets its shards
// back. When they are sent again on the same connections, they succeed.
func TestStaleWrites(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const frozen = 0
	f := startFreezer(t)
	for leader, role := range []string{"leader", "follower"} {
		f.leadAll(t, leader)
		s := &staleScene{f: f, t: t, prefix: role + "_", leader: leader, frozen: frozen}
		writes := append(append(s.httpWrites(), s.sqlWrites()...), s.kafkaWrites()...)
		before := s.state()
		f.freeze(t, frozen, func() {
			for _, w := range writes {
				if err := w.send(); err != nil {
					t.Fatalf("%s, %s: %v", role, w.name, err)
				}
			}
		})
		f.leadAll(t, leader)
		for _, w := range writes {
			if w.receive() == nil && w.name != "LeaveGroup" { // which is answered before the group is stored
				t.Errorf("%s, %s: a write has succeeded that was sent during the freeze", role, w.name)
			}
		}
		for what, after := range s.state() {
			if after != before[what] {
				t.Errorf("%s: %s has changed from\n%s to\n%s", role, what, before[what], after)
			}
		}
		if t.Failed() {
			continue
		}
		for _, w := range writes {
			if leader == frozen || !w.forLeader {
				s.succeeds(role+", "+w.name+" after the freeze", func() error { return errors.Join(w.send(), w.receive()) })
			}
		}
	}
	f.end(t)
}

// TestPollsOutlastAFreeze: a worker and a member of a group wait at a follower while it is frozen. Both get the record
// that is written afterwards, although the node has to write for that.
func TestPollsOutlastAFreeze(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const frozen, leader = 0, 1
	f := startFreezer(t)
	c, attempts := dial(t, f.urls[leader]), 0
	// The freeze may come before a poll has begun to wait. That poll is refused, so the scene is repeated.
	testenv.Succeeds(t, "both polls get the record", func() (failure error) {
		attempts++
		topic := fmt.Sprint("t", attempts)
		f.leadAll(t, leader)
		c.must(t, http.MethodPost, "/broker/topics", nil, fmt.Sprintf(`{"name":%q,"partitions":1}`, topic))
		var polls []net.Conn
		for _, path := range []string{"/broker/queue/%s/workers?", "/broker/consume/%s/readers?member=a&"} {
			conn := testenv.Dial(t, strings.TrimPrefix(f.urls[frozen], "http://"))
			_, _ = fmt.Fprintf(conn, "GET "+path+"wait_ms=30000 HTTP/1.0\r\nHost: localhost\r\n\r\n", topic)
			polls = append(polls, conn)
		}
		for range 10 { // each takes as long as a write of a poll
			dial(t, f.urls[frozen]).must(t, http.MethodPost, "/kv/pace/key", nil, "value")
		}
		f.freeze(t, frozen, func() {})
		c.must(t, http.MethodPost, "/broker/topics/"+topic+"/produce", nil, "{}")
		for _, conn := range polls {
			if got, _ := io.ReadAll(conn); !strings.Contains(string(got), `"count":1`) {
				failure = errors.Join(failure, errors.New(string(got)))
			}
		}
		return failure
	})
	f.end(t)
}

// staleScene has the objects that the writes of one freeze would change. Each write has its own.
type staleScene struct {
	f              *freezer
	t              *testing.T
	prefix         string // of all names
	leader, frozen int
	observers      map[string]func() string
}

// succeeds repeats a step until it succeeds. On a busy machine, an election may have taken shards from the leader.
func (s *staleScene) succeeds(what string, step func() error) {
	s.t.Helper()
	testenv.Succeeds(s.t, what, func() error {
		err := step()
		if err != nil {
			s.f.leadAll(s.t, s.leader)
		}
		return err
	})
}

func (s *staleScene) observe(what string, read func() string) {
	if s.observers == nil {
		s.observers = make(map[string]func() string)
	}
	s.observers[what] = read
}

func (s *staleScene) state() map[string]string {
	state := make(map[string]string)
	for what, read := range s.observers {
		state[what] = read()
	}
	return state
}

// observePath observes the status of a GET request, and the members of its body that T has.
func observePath[T any](s *staleScene, path string) {
	c := dial(s.t, s.f.urls[s.leader])
	s.observe(path, func() string {
		var a answer
		testenv.Eventually(s.t, path+" is answered", func() bool {
			a = c.call(s.t.Context(), http.MethodGet, path, nil, "")
			return a.status == http.StatusOK || a.status == http.StatusNotFound
		})
		var body T
		if err := a.read(&body); err != nil {
			s.t.Fatal(err)
		}
		text, _ := json.Marshal(body)
		return fmt.Sprint(a.status, " ", string(text))
	})
}

func (s *staleScene) post(path, body string) {
	s.t.Helper()
	dial(s.t, s.f.urls[s.leader]).must(s.t, http.MethodPost, path, nil, body)
}

// absentTopic returns the full name of a topic, and observes its partitions.
func (s *staleScene) absentTopic(name string) string {
	observePath[struct {
		Detail []struct {
			First int64 `json:"first_offset"`
			Next  int64 `json:"next_offset"`
		}
	}](s, "/broker/topics/"+s.prefix+name)
	return s.prefix + name
}

// topic is like absentTopic, and creates the topic with one record.
func (s *staleScene) topic(name string) string {
	name = s.absentTopic(name)
	s.post("/broker/topics", fmt.Sprintf(`{"name":%q,"partitions":1}`, name))
	s.post("/broker/topics/"+name+"/produce?idempotency_key=first", "{}")
	return name
}

func (s *staleScene) connect(address string) net.Conn {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(5 * testenv.Patience))
	return conn
}

func (s *staleScene) httpWrites() []staleWrite {
	key := func(name string) string {
		path := "/kv/" + s.prefix + "keys/" + name
		s.post(path, "new")
		observePath[struct{ Value string }](s, path)
		return path
	}
	consumed := s.topic("commit")
	s.observeOffsets(consumed)
	subject := "/subjects/" + s.prefix + "schema/versions"
	observePath[any](s, subject)
	return []staleWrite{
		s.overHTTP("POST", subject, `{"schema":"\"string\""}`),
		s.overHTTP("POST", "/broker/topics/"+s.topic("record")+"/produce", "old"),
		s.overHTTP("POST", "/broker/topics/"+s.topic("lines")+"/produce-ndjson", strings.Repeat("{}\n", 1000)),
		s.overHTTP("POST", key("put"), "old"),
		s.overHTTP("DELETE", key("delete"), ""),
		s.overHTTP("POST", "/broker/commit", fmt.Sprintf(`{"topic":%q,"group":%[1]q,"partition":0,"offset":0}`, consumed)),
		s.overHTTP("POST", "/broker/delete-before",
			fmt.Sprintf(`{"topic":%q,"partition":0,"before_offset":1}`, s.topic("trim"))),
		s.overHTTP("DELETE", "/broker/topics/"+s.topic("delete"), ""),
		s.overHTTP("POST", "/sql", "INSERT INTO "+s.table("posted")+" VALUES (2, 'old')"),
	}
}

func (s *staleScene) overHTTP(method, path, body string) staleWrite {
	url := s.f.urls[s.frozen]
	conn := s.connect(strings.TrimPrefix(url, "http://"))
	in := bufio.NewReader(conn)
	// The node closes a connection that sends no request for nine seconds, and preparing the scene may take longer.
	_, _ = io.WriteString(conn, "GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n")
	first, err := http.ReadResponse(in, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	_ = first.Body.Close() // this reads the rest of it
	send := func() error {
		request, err := http.NewRequest(method, url+path, strings.NewReader(body))
		if err != nil {
			return err
		}
		return request.Write(conn)
	}
	receive := func() error {
		response, err := http.ReadResponse(in, nil)
		if err != nil {
			s.t.Fatalf("%s %s: %v", method, path, err)
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		if response.StatusCode == http.StatusOK {
			return nil
		} else if response.StatusCode != http.StatusServiceUnavailable {
			s.t.Errorf("%s %s: status %d: %s", method, path, response.StatusCode, text)
		}
		return errors.New(string(text))
	}
	return staleWrite{name: method + " " + path, send: send, receive: receive}
}

// replacingState makes an upsert of an INSERT into a table with the columns id and state.
const replacingState = " ON CONFLICT (id) DO UPDATE SET state = excluded.state"

// table creates and observes a table with one row.
func (s *staleScene) table(name string) string {
	name = s.absentTopic(name)
	s.post("/sql", "CREATE TABLE IF NOT EXISTS "+name+" (id int PRIMARY KEY, state text)")
	s.post("/sql", "INSERT INTO "+name+" VALUES (1, 'new')"+replacingState)
	return name
}

func (s *staleScene) sqlWrites() []staleWrite {
	query := func(text string) pgproto3.FrontendMessage { return &pgproto3.Query{String: text} }
	view := s.prefix + "view"
	observePath[struct{}](s, "/queries/"+view)
	return []staleWrite{
		s.overSQL("INSERT", query("INSERT INTO "+s.table("inserted")+" VALUES (2, 'old')")),
		s.overSQL("upsert", query("INSERT INTO "+s.table("upserted")+" VALUES (1, 'old')"+replacingState)),
		s.overSQL("transaction", query("BEGIN; DELETE FROM "+s.table("committed")+"; COMMIT")),
		s.overSQL("DELETE", query("DELETE FROM "+s.table("deleted"))),
		s.overSQL("CREATE MATERIALIZED VIEW", query("CREATE MATERIALIZED VIEW "+view+" AS SELECT * FROM "+s.table("viewed"))),
		s.overSQL("DROP TABLE", query("DROP TABLE "+s.table("dropped"))),
		s.overSQL("UPDATE with a parameter", &pgproto3.Parse{Query: "UPDATE " + s.table("updated") + " SET state = $1"},
			&pgproto3.Bind{Parameters: [][]byte{[]byte("old")}}, &pgproto3.Execute{}, &pgproto3.Sync{}),
		s.overSQL("COPY", query("COPY "+s.table("copied")+" FROM STDIN"),
			&pgproto3.CopyData{Data: []byte("2\told\n")}, &pgproto3.CopyDone{}),
	}
}

func (s *staleScene) overSQL(name string, messages ...pgproto3.FrontendMessage) staleWrite {
	conn, err := pgconn.Connect(s.t.Context(), s.f.sql[s.frozen])
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = conn.Conn().Close() })
	_ = conn.Conn().SetDeadline(time.Now().Add(5 * testenv.Patience))
	send := func() error {
		for _, m := range messages {
			conn.Frontend().Send(m)
		}
		return conn.Frontend().Flush()
	}
	receive := func() (refusal error) {
		for {
			message, err := conn.Frontend().Receive()
			if err != nil {
				s.t.Fatalf("%s: %v", name, err)
			}
			switch m := message.(type) {
			case *pgproto3.ErrorResponse:
				refusal = pgconn.ErrorResponseToPgError(m)
			case *pgproto3.ReadyForQuery:
				return refusal
			}
		}
	}
	return staleWrite{name: name, send: send, receive: receive}
}
