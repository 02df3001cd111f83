package sim

import (
	"context"
	"log/slog"
	"os"
	"sync/atomic"

	"leat/tests/sim/child"
)

// logHandler prints logs as LEAT_SIM_LOG selects them, and fails the simulation if one reports a recovered panic.
// Those have the attribute "stack", see fault.LogPanic.
type logHandler struct {
	text slog.Handler
	// crashed discards all logs, because the goroutines of a real process would have ended.
	crashed *atomic.Bool
}

func newLogger(crashed *atomic.Bool) *slog.Logger {
	var level slog.Level
	if level.UnmarshalText([]byte(os.Getenv(child.LogVariable))) != nil {
		level = slog.LevelError + 1
	}
	return slog.New(logHandler{slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{Level: level}), crashed})
}

func (h logHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return !h.crashed.Load() && (level >= slog.LevelError || h.text.Enabled(ctx, level))
}

func (h logHandler) Handle(ctx context.Context, record slog.Record) error {
	for attr := range record.Attrs {
		if attr.Key == "stack" {
			_ = h.text.Handle(ctx, record) // it names the node and the cause
			fatalf("%s\n%s", record.Message, attr.Value)
		}
	}
	if !h.text.Enabled(ctx, record.Level) {
		return nil
	}
	return h.text.Handle(ctx, record)
}

func (h logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return logHandler{h.text.WithAttrs(attrs), h.crashed}
}

func (h logHandler) WithGroup(name string) slog.Handler {
	return logHandler{h.text.WithGroup(name), h.crashed}
}
