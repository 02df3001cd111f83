package oracle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/internal/loss"
	"leat/log/bus"
	"leat/queries/manage/change"
	"leat/queries/stored/catalogue"
)

// What a bubbleNode counts about changes.
const (
	refusedAtOnce      = "a refusal before the replacement"
	refusedInCall      = "a refusal by the replacement"
	refusedAfterCall   = "a refusal after the response"
	killedInDifference = "kills during a difference"
)

// responseTime is how long a PUT waits for its replacement.
const responseTime = 3 * time.Second

// sabotage plans the faults of one change. They begin when it has been stored, so the call has a known outcome.
type sabotage struct {
	isStored bool
	killAt   int // the number of writes until the node is killed; negative if it is not
	// differenceKills is how often the node may still be killed while it writes a difference.
	differenceKills int
}

// judgeChange is the part of judge for a change. It returns false if it leaves t to chance. The caller holds n.mu.
func (n *bubbleNode) judgeChange(t bus.Txn) (decided bool) {
	s := n.sabotage
	isEntry := func(d bus.Doc) bool { return strings.HasPrefix(d.Key, catalogue.EntryPrefix) }
	if !s.isStored {
		s.isStored = slices.ContainsFunc(t.Puts, isEntry)
		n.killed = s.isStored && s.killAt == 0
		return true
	}
	if s.killAt--; s.killAt == 0 {
		n.killed = true
	} else if s.differenceKills > 0 && writesDifference(t) && n.luck.IntN(2) == 0 {
		s.differenceKills--
		n.killed = true
		n.tally.add(killedInDifference)
	}
	return n.killed
}

// writesDifference reports whether a transaction appends to a difference, or publishes it.
func writesDifference(t bus.Txn) bool {
	return t.Fence != nil && strings.HasPrefix(t.Fence.Key, "difference/")
}

func (n *bubbleNode) change(name string, call changeCall, spec []byte) (method string, err error) {
	spec = withOnError(spec)
	s := &sabotage{killAt: pick(n.s, -1, -1, 0, n.s.IntN(8), n.s.IntN(30)), differenceKills: n.s.IntN(4)}
	if call.meanwhile != nil {
		s.killAt = n.s.IntN(12)
	}
	n.setSabotage(s, 4)
	defer n.restartIfKilled()
	defer n.setSabotage(nil, 0)
	meanwhile := func() {
		if f := call.meanwhile; f != nil {
			call.meanwhile = nil
			if err := f(); err != nil {
				n.t.Error(err)
			}
		}
	}
	var changed change.Changed
	changes, began := n.manager.Changes, time.Now()
	n.during(meanwhile, func() { changed, err = send(n.t.Context(), changes, call, spec) })
	refusal := refusedAtOnce
	if err == nil {
		refusal, err = refusedInCall, n.awaitReplacement(name, meanwhile)
		meanwhile()
	}
	if refusal == refusedInCall && time.Since(began) > responseTime {
		refusal = refusedAfterCall
	}
	if err = refusalOf(fault.CodeOf(err), err); !errors.Is(err, errLoss) {
		return string(changed.Method), err
	}
	n.tally.add(refusal)
	n.setSabotage(nil, 0)
	n.restartIfKilled()
	if _, again := send(n.t.Context(), n.manager.Changes, call, spec); fault.CodeOf(again) != "rows_lost" {
		return "", fmt.Errorf("after %q, the same call has the result %v", err, again) //nolint:errorlint // no refusal
	}
	return "", err
}

func send(ctx context.Context, changes *change.Service, call changeCall, spec []byte) (change.Changed, error) {
	how := map[string]change.Method{"": change.Cheapest, "keep": change.ByEdit, "replace": change.ByReplace}[call.state]
	return changes.Change(loss.WithConsent(ctx, call.allowLoss), how, spec)
}

// awaitReplacement returns the refusal of a replacement, or nil when it has taken over.
func (n *bubbleNode) awaitReplacement(name string, whileDown func()) (err error) {
	for range 120 {
		changes, rebuilding := n.manager.Changes, false
		ctx, cancel := context.WithTimeout(n.t.Context(), time.Second)
		n.during(whileDown, func() { rebuilding, err = changes.AwaitReplacement(ctx, name) })
		cancel()
		if !rebuilding || err != nil {
			return err
		}
	}
	return fmt.Errorf("the replacement neither takes over nor fails\n%s", n.describe())
}

// during runs a call, as another node would serve it. If the node is killed meanwhile, it calls whileDown, and starts
// the node again, sometimes only after the call has stopped waiting.
func (n *bubbleNode) during(whileDown, call func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		call()
	}()
	for isOver := false; !isOver; {
		select {
		case <-done:
			isOver = true
		case <-time.After(50 * time.Millisecond):
		}
		if n.isKilled() {
			n.stop()
			whileDown()
			time.Sleep(pick(n.s, 0, 0, 4*time.Second))
			n.start()
		}
	}
}

func (n *bubbleNode) setSabotage(s *sabotage, troubles int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sabotage, n.troubles = s, troubles
}
