package api

import (
	"strings"

	"leat/api/access"
	"leat/api/transport"
	"leat/log/bus"
)

// allGroupsAnswer has the groups of all topics that the token may consume, the one that is furthest behind first.
type allGroupsAnswer struct {
	OK     transport.OK  `json:"ok"`
	Groups []behindGroup `json:"groups"`
}

type behindGroup struct {
	Topic    string   `json:"topic"`
	Group    string   `json:"group"`
	Lag      int64    `json:"lag"`       // in records
	LastHour []int64  `json:"last_hour"` // the lag, once a minute, the newest last
	Members  []string `json:"members"`
}

// all answers GET /broker/groups.
func (h *groupHandler) all(req *transport.Request) (a allGroupsAnswer, err error) {
	h.node.Settle(req.Deadline(), bus.MetaShard)
	limit, err := req.Params.Limit(maxGroups, maxGroups)
	if err != nil {
		return a, err
	}
	search, _ := req.Params.Get("search")
	search = strings.ToLower(search)
	ctx := req.Deadline()
	a.Groups = []behindGroup{}
	lags, err := h.node.GroupLags(limit, func(topic, group string) bool {
		return req.Grants.Allow(access.Consume, topic) &&
			(strings.Contains(strings.ToLower(topic), search) || strings.Contains(strings.ToLower(group), search))
	})
	if err != nil {
		return a, err
	}
	for _, g := range lags {
		t, known := h.node.Topic(g.Topic)
		if !known {
			continue // it has been deleted meanwhile
		}
		members, _, err := h.shared.Members(ctx, t, g.Group)
		if err != nil {
			return a, err
		}
		a.Groups = append(a.Groups, behindGroup{
			Topic: g.Topic, Group: g.Group, Lag: g.Records, Members: transport.NotNil(members),
			LastHour: transport.NotNil(h.lags.LastHour(g.Topic, g.Group)),
		})
	}
	return a, nil
}
