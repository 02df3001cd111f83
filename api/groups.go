package api

import (
	"leat/api/access"
	"leat/api/groups"
	"leat/api/node"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// groupHandler answers the requests about the offsets of consumer groups.
type groupHandler struct {
	node   *node.Node
	shared *groups.Groups
	dead   *groups.DeadLetters
	lags   *groups.Lags
}

type deletedGroup struct {
	OK    transport.OK `json:"ok"`
	Topic string       `json:"topic"`
	Group string       `json:"group"`
}

// delete answers DELETE /broker/topics/{topic}/groups/{group}.
func (h *groupHandler) delete(req *transport.Request) (a deletedGroup, err error) {
	t, err := h.node.LatestOf(req, access.Consume)
	if err != nil {
		return a, err
	}
	group, _ := req.Path("group")
	if err := h.node.CheckGroupOf(req, t, group); err != nil {
		return a, err
	}
	ctx := req.Deadline()
	shared, err := h.shared.Delete(ctx, t, group) // first, so that its members commit nothing after that
	if err != nil {
		return a, err
	}
	all := make([]int32, t.Partitions)
	for i := range all {
		all[i] = int32(i)
	}
	if err := h.dead.EndRuns(ctx, t, group, all...); err != nil {
		return a, err
	}
	known, err := h.node.DeleteGroup(ctx, t.Name, group)
	if err != nil {
		return a, err
	}
	if !known && !shared {
		return a, fault.New(fault.NotFound, "not_found", "Group %q has no committed offsets in topic %q", group, t.Name)
	}
	return deletedGroup{Topic: t.Name, Group: group}, nil
}

// maxGroups bounds a page of groups: each lists all partitions.
const maxGroups = 100

type groupsAnswer struct {
	OK        transport.OK  `json:"ok"`
	Topic     string        `json:"topic"`
	Groups    []listedGroup `json:"groups"`
	Count     int           `json:"count"`
	NextAfter *string       `json:"next_after"` // null on the last page
}

type listedGroup struct {
	Group      string             `json:"group"`
	Members    *[]string          `json:"members,omitempty"` // of a group that shares the partitions
	Queue      *bus.QueueSettings `json:"queue,omitempty"`   // of a work queue that has settings
	Partitions []groupPartition   `json:"partitions"`
}

// groupPartition is how far a group has read a partition.
type groupPartition struct {
	Partition int32       `json:"partition"`
	Committed *log.Offset `json:"committed_offset"` // null before the first commit
	Next      log.Offset  `json:"next_offset"`
	Lag       int64       `json:"lag"`
	HeldBy    *bus.Hold   `json:"held_by,omitempty"`
	*partitionOwner
	*partitionQueue
}

// partitionOwner is the member that reads a partition, null while none does.
type partitionOwner struct {
	Member *string `json:"member"`
}

// partitionQueue has the jobs of a work queue, see work.Status.
type partitionQueue struct {
	Leased   int   `json:"leased"`
	Attempts int   `json:"attempts"`
	Delayed  int   `json:"delayed"`
	Skipped  int64 `json:"skipped"`
}

// list answers GET /broker/topics/{topic}/groups.
func (h *groupHandler) list(req *transport.Request) (a groupsAnswer, err error) {
	t, ends, err := h.node.LatestWithPartitions(req, access.Consume)
	if err != nil {
		return a, err
	}
	limit, err := req.Params.Limit(maxGroups, maxGroups)
	if err != nil {
		return a, err
	}
	after, _ := req.Params.Get("after")
	ctx := req.Deadline()
	shared, err := h.shared.Names(ctx, t, after, limit+1)
	if err != nil {
		return a, err
	}
	names, err := h.node.Groups(t.Name, after, limit+1)
	if err != nil {
		return a, err
	}
	own, err := h.node.Settings(t.Name)
	if err != nil {
		return a, err
	}
	for name := range own.Queues {
		if name > after {
			names = append(names, name)
		}
	}
	names, next := transport.PageOf(append(names, shared...), limit)
	a = groupsAnswer{Topic: t.Name, Groups: []listedGroup{}, Count: len(names), NextAfter: transport.OrNull(next)}
	for _, name := range names {
		members, owners, err := h.shared.Members(ctx, t, name)
		if err != nil {
			return a, err
		}
		offsets, err := h.offsets(req.Grants, t.Name, name, ends, owners)
		if err != nil {
			return a, err
		}
		g := listedGroup{Group: name, Partitions: offsets}
		if s, stored := own.Queues[name]; stored {
			g.Queue = &s
		}
		if len(owners) > 0 {
			members = transport.NotNil(members)
			g.Members = &members
		}
		a.Groups = append(a.Groups, g)
	}
	return a, nil
}

// offsets returns the committed offset and the owner of each partition. owners has the member of each partition; it is
// empty if the group has no members.
func (h *groupHandler) offsets(
	grants access.Grants, topic, group string, ends []bus.Partition, owners []string,
) (all []groupPartition, err error) {
	all = make([]groupPartition, len(ends))
	for i, p := range ends {
		from, at := p.First, groupPartition{Partition: p.Partition, Next: p.Next, HeldBy: p.Hold().Shown(grants.Knows)}
		g := bus.GroupOffset{Group: group, Topic: topic, Partition: p.Partition}
		committed, ok, err := h.node.Committed(g)
		if err != nil {
			return nil, err
		}
		if ok && committed >= 0 {
			at.Committed, from = &committed, max(committed+1, p.First)
		}
		queue, err := h.node.QueueStatus(g)
		if err != nil {
			return nil, err
		}
		if at.Lag, err = h.node.Lag(topic, p, max(from, queue.Next)); err != nil {
			return nil, err
		}
		if queue.Begun {
			at.Lag += int64(queue.Jobs)
		}
		if i < len(owners) {
			at.partitionOwner = &partitionOwner{transport.OrNull(owners[i])}
		}
		if queue.Begun || queue.Jobs > 0 {
			at.partitionQueue = &partitionQueue{queue.Leased, queue.Attempts, queue.Delayed, queue.Skipped}
		}
		all[i] = at
	}
	return all, nil
}
