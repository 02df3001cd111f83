package snapshot

import (
	"context"
	"time"

	"leat/internal/tick"
	"leat/log/bus"
	"leat/queries/engine/monitor"
)

// mirrorCheck is the time between two looks at a mirror that is being filled.
const mirrorCheck = 50 * time.Millisecond

// awaitMirror waits for the first copy of the topic of a Kafka source, and adds a notice if that topic is stale.
func (w *waiting) awaitMirror(ctx context.Context, mirror bus.Topic) {
	for {
		cause, copying := w.mirrorCause(mirror)
		if !copying || w.patience.Past || !time.Now().Before(w.until) {
			w.noticeTable(mirror, cause)
			return
		}
		if tick.Sleep(ctx, mirrorCheck) != nil {
			return
		}
	}
}

// mirrorCause says why a mirror is stale. copying means that the only cause is a first copy that has begun recently.
func (w *waiting) mirrorCause(mirror bus.Topic) (cause monitor.Wait, copying bool) {
	progress, err := w.config.SourceProgress(mirror.Source())
	if err != nil {
		return monitor.UnreadableCause(err), false
	}
	age, err := w.config.Mirrors.Age(mirror)
	if err != nil {
		return monitor.UnreadableCause(err), false
	}
	cause = monitor.MirrorCause(w.config.Topics, mirror, &progress, age, w.config.Clock.Now())
	if cause.Reason == "" && age.Copying {
		return monitor.CopyingCause(mirror), true
	}
	return cause, false
}
