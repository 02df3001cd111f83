package coordinator

import "context"

// SyncRequest asks for the share of a member. The leader sends the shares of all.
type SyncRequest struct {
	Member
	ProtocolType, Protocol string // "" = not checked
	Shares                 map[string][]byte
}

// SyncAnswer is the share of a member.
type SyncAnswer struct {
	Code                   Code
	ProtocolType, Protocol string
	Share                  []byte
}

// Sync returns the share of a member, once the leader has assigned the partitions and the assignment is saved.
func (s *Groups) Sync(ctx context.Context, r SyncRequest) SyncAnswer {
	answer := make(chan SyncAnswer, 1)
	if code := s.ask(ctx, r.Group, func(g *group) Code { return g.sync(&r, answer) }); code != OK {
		return SyncAnswer{Code: code}
	}
	select {
	case a := <-answer:
		return a
	case <-ctx.Done():
		return SyncAnswer{Code: NotAvailable}
	}
}

// sync sees to it that a request gets its answer, unless it returns a code other than OK.
func (g *group) sync(r *SyncRequest, answer chan SyncAnswer) Code {
	m, code := g.findCurrent(r.Member)
	switch {
	case code != OK:
		return code
	case g.state == preparing: // before the protocols, which a record from the start of a generation lacks
		return Rebalancing
	case r.ProtocolType != "" && r.ProtocolType != g.protocolType, r.Protocol != "" && r.Protocol != g.protocol:
		return InconsistentProtocol
	}
	m.answerSync(SyncAnswer{Code: Rebalancing}) // of a connection that was lost
	m.expiry.stop()
	m.syncing, m.synced = answer, true
	switch {
	case g.state == stable:
		g.answerShare(m)
	case m.ID == g.leader && !g.assigned:
		g.assign(r.Shares)
	}
	return OK
}

// assign saves the leader's assignment, and then gives the waiting members their shares.
func (g *group) assign(shares map[string][]byte) {
	for _, m := range g.members {
		m.Assignment = shares[m.ID]
	}
	g.assigned = true
	round := g.round
	g.save(func(code Code) {
		switch {
		case g.round != round:
		case code != OK:
			g.failSyncs(code)
			g.rebalance()
		default:
			g.state = stable
			for _, m := range g.members {
				if m.syncing != nil {
					g.answerShare(m)
				}
			}
		}
	})
}

func (g *group) answerShare(m *member) {
	m.answerSync(SyncAnswer{ProtocolType: g.protocolType, Protocol: g.protocol, Share: m.Assignment})
	g.renew(m)
}
