package host

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"

	"github.com/lni/dragonboat/v4/logger"

	"leat/cluster/disk"
	"leat/internal/fault"
)

// bridge ensures that dragonboat's messages are redirected to slog only once. Dragonboat's logger factory is global and
// panics if it is set twice, so all nodes of a process use the logger of the first one.
var bridge sync.Once

// Log sends dragonboat's messages to a logger. abort has to end the process; it is called for the first error of the
// disk, while other goroutines that report one block. nil = panic instead.
func Log(to *slog.Logger, abort func(error)) {
	bridge.Do(func() {
		abort := once(abort)
		logger.SetLoggerFactory(func(pkg string) logger.ILogger {
			return &bridgeLogger{to: to.With("component", pkg), abort: abort}
		})
	})
}

func once(abort func(error)) func(error) {
	var first sync.Once
	return func(err error) {
		if abort != nil {
			first.Do(func() { abort(err) })
		}
	}
}

// bridgeLogger logs errors of dragonboat at the error level, but information and warnings at the debug level, because
// dragonboat logs every election as a warning.
type bridgeLogger struct {
	to    *slog.Logger
	abort func(error)
}

// SetLevel does nothing: the slog handler determines the level.
func (l *bridgeLogger) SetLevel(logger.LogLevel) {}

// Debugf drops the message.
func (l *bridgeLogger) Debugf(string, ...any) {}

// Infof logs at the debug level.
func (l *bridgeLogger) Infof(format string, args ...any) { l.log(slog.LevelDebug, format, args) }

// Warningf logs at the debug level.
func (l *bridgeLogger) Warningf(format string, args ...any) { l.log(slog.LevelDebug, format, args) }

// Errorf logs at the error level.
func (l *bridgeLogger) Errorf(format string, args ...any) { l.log(slog.LevelError, format, args) }

// Panicf aborts the process on a disk error or damaged data; otherwise it logs the message and panics. Dragonboat
// relies on Panicf not returning, because an entry that could not be stored must not be acknowledged.
func (l *bridgeLogger) Panicf(format string, args ...any) {
	for _, a := range args {
		if err, ok := a.(error); ok && (disk.Remedy(err) != "" || fault.KindOf(err) == fault.Corrupt) {
			l.abort(err)
		}
	}
	l.log(slog.LevelError, format, args)
	panic(fmt.Sprintf(format, args...))
}

func (l *bridgeLogger) log(level slog.Level, format string, args []any) {
	if l.to.Enabled(context.Background(), level) {
		l.to.Log(context.Background(), level, strings.TrimSpace(fmt.Sprintf(format, args...)))
	}
}
