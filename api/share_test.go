package api

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// TestGroupMembers: members share the partitions, a silent one loses its own, and only the owner of a partition commits it
// in its name.
func TestGroupMembers(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	const path = "/broker/consume/t/g?limit=10&member="
	for p := range 4 {
		s.want(200, "", "POST", fmt.Sprintf("/broker/topics/t/produce?partition=%d", p), fmt.Sprint("r", p))
	}
	commit := func(member string, partition int) answer {
		body := fmt.Sprintf(`{"topic":"t","group":"g","partition":%d,"offset":0,"member":%q}`, partition, member)
		return s.do("POST", "/broker/commit", strings.NewReader(body))
	}
	assigned := func(member, parameters string, want string, count int) {
		t.Helper()
		m := s.do("GET", path+member+parameters, http.NoBody).json(t)
		if got := fmt.Sprint(m["assigned"]); got != want || m["count"] != float64(count) {
			t.Errorf("%s has %s and %v records, want %s and %d: %v", member, got, m["count"], want, count, m)
		}
	}
	assigned("a", "", "[0 1 2 3]", 4)
	assigned("b", "&member_timeout_ms=1000", "[]", 0) // a works on all of them
	if got := commit("a", 3); got.status != 200 {
		t.Errorf("commit of the member that works on the partition: %s", got.body)
	}
	assigned("b", "&member_timeout_ms=1000", "[3]", 0)
	checkError(t, commit("a", 3), 409, "not_assigned", "commit of the former owner")
	assigned("a", "", "[0 1]", 2)
	s.want(200, "", "POST", "/broker/topics/t/produce?partition=3", "more")
	s.wantPart("/broker/topics/t/groups", `{"group":"g","members":["a","b"],"partitions":[`+
		`{"partition":0,"committed_offset":null,"next_offset":1,"lag":1,"member":"a"},`)
	assigned("b", "", "[2 3]", 2)
	s.want(200, `{"ok":true,"committed_offset":1}`, "POST", "/broker/commit",
		`{"topic":"t","group":"g","partition":3,"offset":1,"member":"b"}`)
	assigned("b", "&member_timeout_ms=1000", "[2 3]", 1)
	s.node.pass(1000)
	s.wantPart("/broker/topics/t/groups", `"members":["a"]`)
	s.wantPart("/broker/topics/t/groups", `{"partition":3,"committed_offset":1,"next_offset":2,"lag":0,"member":null}`)
	checkError(t, commit("b", 2), 409, "not_assigned", "commit of a silent member")
	assigned("a", "", "[0 1 2 3]", 3)
	assigned("c", "", "[3]", 0)
	assigned("a", "", "[0 1]", 2)
	assigned("c", "", "[2 3]", 1)
	s.want(200, `{"ok":true,"left":true}`, "DELETE", "/broker/consume/t/g?member=c", "")
	s.want(200, `{"ok":true,"left":false}`, "DELETE", "/broker/consume/t/g?member=c", "")
	checkError(t, commit("c", 2), 409, "not_assigned", "commit of a member that has left")
	assigned("a", "", "[0 1 2 3]", 3)
	for path, parameter := range map[string]string{
		"/broker/consume/t/g": "member", "/broker/consume/t/g?member=a/b": "member",
		"/broker/consume/t/g?member=a&member_timeout_ms=99": "member_timeout_ms",
	} {
		if m := s.wantError(400, "invalid_parameter", "GET", path, ""); m["parameter"] != parameter {
			t.Errorf("%s: %v", path, m)
		}
	}
}

// TestGroupMemberWaits: a member that waits gets records as they come, also those of partitions that it is assigned
// meanwhile.
func TestGroupMemberWaits(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.want(200, "", "GET", "/broker/consume/t/g?member=a", "")
	s.want(200, "", "GET", "/broker/consume/t/g?member=b", "")
	for _, leaves := range []bool{false, true} {
		came := make(chan answer)
		go func() { came <- s.do("GET", "/broker/consume/t/g?member=a&wait_ms=20000", http.NoBody) }()
		time.Sleep(50 * time.Millisecond)
		partition := 0
		if leaves {
			partition = 3
			s.want(200, `{"ok":true,"left":true}`, "DELETE", "/broker/consume/t/g?member=b", "")
		}
		s.want(200, "", "POST", fmt.Sprintf("/broker/topics/t/produce?partition=%d", partition), "x")
		if m := (<-came).json(t); m["count"] != 1.0 {
			t.Errorf("b leaves: %t: %v", leaves, m)
		}
		s.want(200, "", "POST", "/broker/commit",
			fmt.Sprintf(`{"topic":"t","group":"g","partition":%d,"offset":0,"member":"a"}`, partition))
	}
	s.want(200, `{"messages":[],"count":0,"assigned":[0,1,2,3],"truncated":false}`, "GET",
		"/broker/consume/t/g?member=a&wait_ms=30", "")
}

// TestGroupMemberFinishes: a member that waits for its share gets it as soon as the one before has finished its records,
// or is silent for too long.
func TestGroupMemberFinishes(t *testing.T) {
	t.Parallel()
	for how, finish := range map[string]func(s *testServer){
		"commits": func(s *testServer) {
			for p := range 4 {
				s.want(200, "", "POST", "/broker/commit", fmt.Sprintf(`{"topic":"t","group":"g","partition":%d,"offset":0,"member":"a"}`, p))
			}
			s.want(200, "", "POST", "/broker/topics/t/produce?partition=3", "new")
		},
		"asks again": func(s *testServer) { s.want(200, "", "GET", "/broker/consume/t/g?member=a", "") },
		"leaves":     func(s *testServer) { s.want(200, "", "DELETE", "/broker/consume/t/g?member=a", "") },
		"dies":       func(s *testServer) { s.node.pass(31_000) },
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			s := withTopic(t, nil)
			for p := range 4 {
				s.want(200, "", "POST", fmt.Sprintf("/broker/topics/t/produce?partition=%d", p), "old")
			}
			s.want(200, "", "GET", "/broker/consume/t/g?member=a", "")
			s.want(200, `{"messages":[],"count":0,"assigned":[],"truncated":false}`, "GET", "/broker/consume/t/g?member=b", "")
			came := make(chan answer)
			go func() {
				came <- s.do("GET", "/broker/consume/t/g?member=b&member_timeout_ms=3600000&wait_ms=20000", http.NoBody)
			}()
			finish(s)
			if m := (<-came).json(t); m["count"] == 0.0 {
				t.Errorf("%v", m)
			}
		})
	}
}

// TestGroupMemberReplaced: of two consumers with one name, the later one is the member.
func TestGroupMemberReplaced(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	const path, commit = "/broker/consume/t/g?member=a", `{"topic":"t","group":"g","partition":0,"offset":0,"member":"a"}`
	s.want(200, "", "POST", "/broker/topics/t/produce?partition=0", "x")
	first, second := "Leat-Instance: 1", "Leat-Instance: 2"
	s.want(200, "", "GET", path, "", first)
	s.want(200, "", "GET", path, "", first)
	s.want(200, "", "GET", path, "", second)
	s.wantError(409, "member_replaced", "GET", path, "", first)
	s.wantError(409, "not_assigned", "POST", "/broker/commit", commit, first)
	s.want(200, `{"ok":true,"left":false}`, "DELETE", path, "", first)
	s.want(200, `{"ok":true,"committed_offset":0}`, "POST", "/broker/commit", commit, second)
	s.want(200, "", "GET", path, "") // it does not say which one it is
	s.want(200, `{"ok":true,"left":true}`, "DELETE", path, "", second)
	s.want(200, "", "GET", path, "", first)
	s.wantError(400, "invalid_header", "GET", path, "", "Leat-Instance: a b")
}

// TestTurns: every client begins with every partition now and then, also if several clients take turns.
func TestTurns(t *testing.T) {
	t.Parallel()
	for partitions := 1; partitions <= 16; partitions++ {
		for clients := 1; clients <= 16; clients++ {
			var begin turns
			seen := make([]map[int]bool, clients)
			for i := range clients * partitions * 10 {
				if seen[i%clients] == nil {
					seen[i%clients] = make(map[int]bool)
				}
				seen[i%clients][begin.next(partitions)] = true
			}
			for i, all := range seen {
				if len(all) != partitions {
					t.Errorf("%d of %d clients begins with %d of %d partitions", i, clients, len(all), partitions)
				}
			}
		}
	}
}

// TestDeleteGroupWithMembers: a group that is deleted is gone with its members, and they can join it again.
func TestDeleteGroupWithMembers(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.want(200, "", "GET", "/broker/consume/t/g?member=a", "")
	s.want(200, `{"ok":true,"topic":"t","group":"g"}`, "DELETE", "/broker/topics/t/groups/g", "")
	s.wantPart("/broker/topics/t/groups", `"groups":[]`)
	s.wantError(404, "not_found", "DELETE", "/broker/topics/t/groups/g", "")
	s.wantError(409, "not_assigned", "POST", "/broker/commit",
		`{"topic":"t","group":"g","partition":0,"offset":0,"member":"a"}`)
	s.wantPart("/broker/consume/t/g?member=a", `"assigned":[0,1,2,3]`)
}
