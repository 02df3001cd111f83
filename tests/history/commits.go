package history

import (
	"errors"
	"fmt"
	"math"
	"sync"

	"github.com/anishathalye/porcupine"
)

// committed is a commit or a read of a group's offset.
type committed struct {
	call, ret int64
	offset    int64 // -1 for a read
	stands    int64 // the group's offset according to the answer, -1 = none
	outcome   Outcome
}

// Commits is the history of the offsets that groups commit for partition 0 of a topic. It is safe for concurrent use.
type Commits struct {
	topic string
	clock clock

	mu     sync.Mutex
	groups map[string][]committed
	count  int64
}

// commitsPerGroup is the number of operations after which another group is begun. It bounds the search of Check.
const commitsPerGroup = 40

// NewCommits returns the history of a topic without commits.
func NewCommits(topic string) *Commits {
	return &Commits{topic: topic, clock: newClock(), groups: make(map[string][]committed)}
}

// Step moves a group forward, tries to move it back, or reads its offset.
func (h *Commits) Step(c *Client) error {
	h.mu.Lock()
	h.count++
	count := h.count
	h.mu.Unlock()
	group := fmt.Sprint("g", count/commitsPerGroup+c.Rand.Int64N(2))
	if c.Rand.IntN(4) == 0 {
		return h.do(c, group, -1)
	}
	return h.do(c, group, count+c.Rand.Int64N(10))
}

// do commits an offset, or reads the group's offset if it is -1.
func (h *Commits) do(c *Client, group string, offset int64) (err error) {
	o := committed{call: h.clock.now(), offset: offset}
	answer := struct {
		Offset int64 `json:"committed_offset"`
	}{-1}
	if offset < 0 {
		o.outcome, err = c.Do("GET", fmt.Sprintf("/broker/consume/%s/%s/0?limit=1", h.topic, group), "", &answer)
	} else {
		body := fmt.Sprintf(`{"topic":%q,"group":%q,"partition":0,"offset":%d}`, h.topic, group, offset)
		o.outcome, err = c.Do("POST", "/broker/commit", body, &answer)
	}
	o.ret, o.stands = h.clock.now(), answer.Offset
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil || offset >= 0 {
		h.groups[group] = append(h.groups[group], o)
	}
	return err
}

// ReadAll reads the offset of each group. No Step may be running.
func (h *Commits) ReadAll(c *Client) error {
	for group := range h.count/commitsPerGroup + 2 {
		if err := h.do(c, fmt.Sprint("g", group), -1); err != nil {
			return err
		}
	}
	return nil
}

// Check checks that each group behaves as a register that keeps the largest offset. No Step may be running.
func (h *Commits) Check() (operations int, err error) {
	for group, history := range h.groups {
		operations += len(history)
		if wrong := checkCommits(history); wrong != nil {
			err = errors.Join(err, fmt.Errorf("group %s: %w", group, wrong))
		}
	}
	return operations, err
}

func checkCommits(history []committed) error {
	seen := make(map[int64]bool)
	for _, c := range history {
		seen[c.stands] = seen[c.stands] || c.outcome == Done
	}
	operations := make([]porcupine.Operation, 0, len(history))
	for _, c := range history {
		switch {
		case c.outcome == Rejected, c.outcome == Unknown && !seen[c.offset]: // it fits after all others
			continue
		case c.outcome == Unknown:
			c.ret = math.MaxInt64
		}
		operations = append(operations, porcupine.Operation{Input: c, Call: c.call, Return: c.ret})
	}
	return Linearizable(porcupine.Model{
		Init: func() any { return int64(-1) },
		Step: func(state, input, _ any) (bool, any) {
			c := input.(committed)
			stands := max(state.(int64), c.offset)
			return c.outcome == Unknown || c.stands == stands, stands
		},
		DescribeOperation: func(input, _ any) string { return fmt.Sprintf("%+v", input) },
	}, operations)
}
