package workload

import (
	"context"
	"sync/atomic"
)

// Account is a part of the memory of a task. It is safe for concurrent use. A nil Account counts nothing.
type Account struct {
	task  *Task
	bytes atomic.Int64
}

// NewAccount returns an account that lasts until the task ends.
func (t *Task) NewAccount() *Account {
	if t == nil {
		return nil
	}
	return &Account{task: t}
}

// NewAccount returns an account that is emptied at the end of the attempt to which ctx belongs. It is nil if there is
// no such attempt.
func NewAccount(ctx context.Context) *Account {
	t := From(ctx)
	if t == nil {
		return nil
	}
	t.scheduler.mu.Lock()
	defer t.scheduler.mu.Unlock()
	if t.attempt == nil {
		return nil
	}
	a := t.NewAccount()
	t.attempt.accounts = append(t.attempt.accounts, a)
	return a
}

// Set changes the size of the account, and waits until the task may hold that. It includes a Task.Step, and has the
// same errors.
func (a *Account) Set(bytes int64) error {
	if a == nil {
		return nil
	}
	t, more := a.task, bytes-a.bytes.Swap(bytes)
	switch spare := t.reserved.Load() - t.used.Add(more); {
	case spare < 0:
		return t.proceed()
	case more < 0 && spare > smallBytes:
		t.trim()
	}
	return t.Step()
}

// Estimate is like Set for a size that is too rough to refuse work for, so it is capped at half of the limit. That
// still keeps a small node from running two such tasks at once.
func (a *Account) Estimate(bytes int64) error {
	if a == nil {
		return nil
	}
	return a.Set(min(bytes, a.task.scheduler.Load().Limit/2))
}

// Release empties the account. It does not wait.
func (a *Account) Release() {
	if a == nil {
		return
	}
	if bytes := a.bytes.Swap(0); bytes > 0 {
		a.task.used.Add(-bytes)
		a.task.trim()
	}
}

// trim returns the memory that the task no longer needs.
func (t *Task) trim() {
	t.scheduler.mu.Lock()
	defer t.scheduler.mu.Unlock()
	t.reserve(min(t.reserved.Load(), t.need()))
	t.scheduler.grantWaiting()
}
