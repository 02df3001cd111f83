package api

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// TestAbandonedPoll: a consumer that is interrupted closes the connection of its poll, and leaves the group. The poll
// must not join the group again, because the member would then keep its partitions until it times out.
func TestAbandonedPoll(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	isMember := func() bool {
		return strings.Contains(s.do("GET", "/broker/topics/t/groups", http.NoBody).body, `"members":["a"]`)
	}
	conn := s.dial()
	fmt.Fprint(conn, "GET /broker/consume/t/g?member=a&wait_ms=20000 HTTP/1.1\r\nHost: localhost\r\n\r\n")
	testenv.Eventually(t, "the consumer has joined", isMember)
	// The server cannot tell this from a closed connection, and the answer shows when the poll has ended.
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	s.want(200, `{"ok":true,"left":true}`, "DELETE", "/broker/consume/t/g?member=a", "")
	s.want(200, "", "POST", "/broker/topics/t/produce?partition=0", "wakes the poll")
	if answer, err := http.ReadResponse(bufio.NewReader(conn), nil); err == nil {
		answer.Body.Close()
	}
	if isMember() {
		t.Error("the consumer has joined again")
	}
}
