package control

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"time"

	"leat/log/bus"
)

// obstaclePatience is how long a control loop has to fail before that is reported. A change of leaders makes single
// attempts fail, and is over by then.
const obstaclePatience = 2 * time.Second

// obstacleLife is how long a failure is listed after the last attempt. It is longer than any attempt takes.
const obstacleLife = time.Minute

// The tasks of the control loops, as the status names them.
const (
	taskReplicas = "change the replicas"
	taskPlace    = "distribute the shards over the nodes"
	taskMembers  = "complete a change of members"
	TaskFill     = "move data to a new shard"
	taskCleanUp  = "remove data that has moved"
)

// Obstacles records why the background loops of a node cannot proceed. Each loop reports the result of every attempt,
// and reports success when it has nothing to do. It is safe for concurrent use.
type Obstacles struct {
	Logger *slog.Logger

	mu  sync.Mutex
	all map[obstacleKey]*obstacle
}

type obstacleKey struct {
	task  string
	shard uint64 // 0 if the task is not about one shard
}

type obstacle struct {
	since  time.Time // of the first failed attempt in a row
	reason string    // of the last attempt
	last   time.Time
	logged time.Time
}

// Report records the result of an attempt. The first failure in a row is logged at the debug level, and a lasting one
// as a warning once a minute. task completes the sentence "cannot ... yet".
func (o *Obstacles) Report(task string, shard uint64, err error) {
	key, now := obstacleKey{task, shard}, time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	if err == nil {
		delete(o.all, key)
		return
	}
	one := o.all[key]
	if one == nil || now.Sub(one.last) > obstacleLife {
		if o.all == nil {
			o.all = make(map[obstacleKey]*obstacle)
		}
		one = &obstacle{since: now}
		o.all[key] = one
		o.Logger.Debug("an attempt to "+task+" has failed", "shard", shard, "error", err)
	}
	one.reason, one.last = err.Error(), now
	if now.Sub(one.since) >= obstaclePatience && now.Sub(one.logged) >= time.Minute {
		one.logged = now
		o.Logger.Warn("cannot "+task+" yet", "shard", shard, "error", err)
	}
}

// List returns the failures that have lasted for obstaclePatience, sorted by shard and task.
func (o *Obstacles) List() (all []bus.Obstacle) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for key, one := range o.all {
		if one.last.Sub(one.since) >= obstaclePatience && time.Since(one.last) <= obstacleLife {
			all = append(all, bus.Obstacle{Task: key.task, Shard: key.shard, Reason: one.reason})
		}
	}
	slices.SortFunc(all, func(a, b bus.Obstacle) int {
		return cmp.Or(cmp.Compare(a.Shard, b.Shard), cmp.Compare(a.Task, b.Task))
	})
	return all
}
