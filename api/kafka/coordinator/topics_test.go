package coordinator

import (
	"fmt"
	"testing"
	"time"

	"leat/api/kafka/assignment"
)

func TestRecreatedTopicRebalancesClassicGroup(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		scenario(t, fmt.Sprint("restarts ", restarts), func(f *fixture) {
			a, b := f.pair("", "")
			assignedIn := func() assignment.TopicID {
				p := assignment.Partition{Topic: "t"}
				permit, _ := f.Committing(f.t.Context(), a.request.Member, p)
				return permit.Topics[p]
			}
			f.topics.create("t", 5)
			time.Sleep(lookUpEvery)
			f.want("heartbeat after the topic has grown", a.heartbeat(), OK)
			f.topics.byName.Store("t", assignment.Topic{Name: "t", ID: assignment.TopicID{2}, Partitions: 5})
			if restarts {
				f.restart()
			}
			time.Sleep(lookUpEvery)
			f.want("heartbeat after it has been replaced", a.heartbeat(), Rebalancing)
			f.want("the topic of commits during the rebalance", assignedIn(), assignment.TopicID{'t'})
			f.settle(a, b)
			f.want("the topic of later commits", assignedIn(), assignment.TopicID{2})
		})
	}
}
