package logtime

import (
	"cmp"
	"slices"
	"time"
)

// Report has the clocks of a node at one moment, in Unix ms.
type Report struct {
	WallMs int64
	NodeMs int64
	IsSet  bool // false if NodeMs is only the wall clock
}

// Sample is the last Report of another member. It was made between two uptimes of this node.
type Sample struct {
	Report
	Asked, Arrived time.Duration
}

// Survey is what a node knows about the time, apart from its own clocks. The zero value describes a new lone node.
type Survey struct {
	Others    int      // the number of other members
	Samples   []Sample // of those that are reachable
	LogTimeMs int64    // the highest log time of the node's replicas
	HasLeader bool     // a shard has a leader, and so needs a time
}

// estimate bounds how far a clock is ahead of the node's time.
type estimate struct{ least, most time.Duration }

func (v *Survey) isLone() bool  { return v.Others == 0 }
func (v *Survey) majority() int { return (v.Others+1)/2 + 1 }

// askedAfter returns the survey without the samples that were requested until an uptime.
func (v *Survey) askedAfter(uptime time.Duration) *Survey {
	recent := *v
	recent.Samples = slices.DeleteFunc(slices.Clone(v.Samples), func(s Sample) bool { return s.Asked <= uptime })
	return &recent
}

// estimate extrapolates a time of the sample's Report to the moment of now.
func (s *Sample) estimate(ms int64, now *state) estimate {
	distance := time.UnixMilli(ms).Sub(now.wall) - now.correction
	return estimate{distance + now.uptime - s.Arrived, distance + time.Millisecond + now.uptime - s.Asked}
}

// walls returns the wall clocks of this node and of the reachable members.
func (v *Survey) walls(now *state) []estimate {
	all := []estimate{{-now.correction, -now.correction}}
	for _, s := range v.Samples {
		all = append(all, s.estimate(s.WallMs, now))
	}
	return all
}

// isPlausible reports whether a clock at this distance from the node's time has reached the log time.
func (v *Survey) isPlausible(now *state, distance time.Duration) bool {
	return now.wall.Add(now.correction+distance+tolerance).UnixMilli() >= v.LogTimeMs
}

// startDistance returns how far a starting node has to move its time, or false if it has to wait for more answers.
// waited is the time since the first answer. The node takes the first of these that exists:
//
//  1. the time on which the wall clocks of a majority agree
//  2. the median of the times of the members that are running already
//  3. the median of the wall clocks, once a majority has answered or a shard has a leader
//
// A median ignores clocks that are before the log time, because they are slow. Of two clocks in the middle, it is the
// earlier one, because that deletes nothing.
func (v *Survey) startDistance(now *state, waited time.Duration) (time.Duration, bool) {
	walls := v.walls(now)
	if agree(walls, v.majority()) {
		return sharedDistance(walls, v.majority()), true
	}
	if len(v.Samples) < v.Others && waited < startWait {
		return 0, false
	}
	var running []estimate
	for _, s := range v.Samples {
		if s.IsSet {
			running = append(running, s.estimate(s.NodeMs, now))
		}
	}
	if distance, ok := v.median(now, running); ok {
		return distance, true
	}
	if len(walls) < v.majority() && !v.HasLeader {
		return 0, false
	}
	if distance, ok := v.median(now, walls); ok {
		return distance, true
	}
	return slices.MaxFunc(walls, byLeast).least, true
}

// median returns the lower median of the plausible clocks, or false if there is none.
func (v *Survey) median(now *state, clocks []estimate) (time.Duration, bool) {
	clocks = slices.DeleteFunc(slices.Clone(clocks), func(e estimate) bool { return !v.isPlausible(now, e.most) })
	if len(clocks) == 0 {
		return 0, false
	}
	slices.SortFunc(clocks, byLeast)
	return clocks[(len(clocks)-1)/2].least, true
}

// agree reports whether quorum of the clocks are within the tolerance of each other. It sorts the clocks.
func agree(clocks []estimate, quorum int) bool {
	slices.SortFunc(clocks, byLeast)
	for i := range len(clocks) - quorum + 1 {
		if clocks[i+quorum-1].least-clocks[i].least <= tolerance {
			return true
		}
	}
	return false
}

// sharedDistance returns the distance by which quorum of the clocks are certainly ahead of the node's time, or, as a
// negative number, behind it. It is 0 if neither is the case. quorum has to exceed half of the clocks, which it sorts.
func sharedDistance(clocks []estimate, quorum int) time.Duration {
	if len(clocks) < quorum {
		return 0
	}
	slices.SortFunc(clocks, byLeast)
	if ahead := clocks[len(clocks)-quorum].least; ahead > 0 {
		return ahead
	}
	slices.SortFunc(clocks, func(a, b estimate) int { return cmp.Compare(a.most, b.most) })
	return min(0, clocks[quorum-1].most)
}

func byLeast(a, b estimate) int { return cmp.Compare(a.least, b.least) }
