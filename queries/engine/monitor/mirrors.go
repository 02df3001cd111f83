package monitor

import (
	"fmt"
	"time"

	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/source"
	"leat/queries/source/mirrors"
)

// MirrorCause says why the topic of a Kafka source is not up to date. It returns the zero Wait if it is.
func MirrorCause(topics bus.TopicReader, mirror bus.Topic, p *source.Progress, age mirrors.Age, now time.Time) Wait {
	name := mirror.Source()
	isOld := func(ms int64) bool { return now.Sub(time.UnixMilli(ms)) >= StaleAfter }
	if cause := SourceCause(name, p, now); cause.Reason != "" {
		return cause
	}
	show := howto.ShowSource.For(name)
	if reason := p.StopReason(mirror.Name); reason != "" {
		return Wait{staleStopped, fmt.Sprintf("topic %q of source %q has stopped%s", mirror.Name, name, detail(reason)),
			show + " says how to resume it"}
	}
	if !isOld(age.AsOfMs) {
		return Wait{}
	}
	at, _ := topics.Partition(mirror.Name, age.Partition) // after an error, it has no last record
	lastMs, _ := output.TimeAt(topics, mirror.Name, age.Partition, max(at.First, at.Next-1))
	if !isOld(lastMs) {
		return CopyingCause(mirror)
	}
	return Wait{staleSilent,
		fmt.Sprintf("source %q cannot follow partition %d of topic %q in Kafka%s", name, age.Partition, mirror.Name,
			detail(p.Waiting)),
		show + " says whether a broker or the registry is down"}
}

// MirrorEffect returns what a result of MirrorCause means for a job. A stopped table holds back the cut of its source,
// but a stopped mirror only gets no records.
func MirrorEffect(cause Wait) Wait {
	if cause.Reason == staleStopped {
		return cause.because(staleSilent)
	}
	return cause
}

// CopyingCause describes a mirror with a backlog in Kafka.
func CopyingCause(mirror bus.Topic) Wait {
	name := mirror.Source()
	return Wait{staleSourceBehind, fmt.Sprintf("source %q has yet to catch up with topic %q in Kafka", name, mirror.Name),
		"it continues by itself; " + howto.ShowSource.For(name) + " shows its lag"}
}

// AwaitsMirror records that the job starts when a mirror has caught up; the zero Topic if that is over.
func (m *Monitor) AwaitsMirror(mirror bus.Topic) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mirror = mirror
}

// mirrorWait describes the wait that AwaitsMirror has recorded.
func mirrorWait(mirror bus.Topic) Wait {
	cause := CopyingCause(mirror)
	return Wait{waitStart, "the query has not begun, because " + cause.Message, cause.Advice}
}
