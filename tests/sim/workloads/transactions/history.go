package transactions

import (
	"fmt"
	"slices"
	"sync"
)

// posting is a record of a transfer.
type posting struct {
	Transfer int `json:"transfer"` // its ID
	Teller   int `json:"teller"`
	Amount   int `json:"amount"`
	// Note makes some batches so large that they are stored compressed.
	Note string `json:"note"`
}

// state says how far the commit of a transfer has got.
type state int

const (
	uncommitted state = iota // not requested, or only by a producer that was known to be fenced
	requested
	acknowledged
)

// transfer is a transaction as its teller has seen it.
type transfer struct {
	teller int
	order  int64
	amount int
	state  state
}

// history has the transfers of all tellers. It is safe for concurrent use.
type history struct {
	mu        sync.Mutex
	transfers []transfer // by ID
}

func (h *history) add(x transfer) (id int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.transfers = append(h.transfers, x)
	return len(h.transfers) - 1
}

func (h *history) set(id int, s state) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.transfers[id].state = s
}

func (h *history) all() []transfer {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.transfers)
}

// ledger has the amounts that a reader has got, by the ID of their transfer.
type ledger map[int][]int

// check compares a complete ledger with the history, and with the group offsets of the tellers.
func (l ledger) check(transfers []transfer, offsets [tellers]int64) error {
	var next [tellers]int64
	for id, x := range transfers {
		switch amounts := slices.Sorted(slices.Values(l[id])); {
		case len(amounts) == 0 && x.state != acknowledged:
			continue
		case x.state == uncommitted:
			return fmt.Errorf("transfer %d was aborted, but has the postings %v: %+v", id, amounts, x)
		case !slices.Equal(amounts, []int{-x.amount, x.amount}):
			return fmt.Errorf("transfer %d has the postings %v: %+v", id, amounts, x)
		case x.order != next[x.teller]:
			return fmt.Errorf("transfer %d is committed where order %d is due: %+v", id, next[x.teller], x)
		}
		next[x.teller]++
	}
	if next != offsets {
		return fmt.Errorf("the tellers have executed %v orders, and their offsets are %v", next, offsets)
	}
	return nil
}
