package fault

import (
	"cmp"
	"log/slog"
	"runtime/debug"
)

// LogPanic logs a result of recover with the stack of the panic, and reports whether there was a panic. It has to be
// called by the deferred function, while that stack still exists. A nil logger means slog.Default.
func LogPanic(logger *slog.Logger, in string, cause any) bool {
	if cause != nil {
		cmp.Or(logger, slog.Default()).Error("recovered from a panic", "in", in, "cause", cause,
			"stack", string(debug.Stack()))
	}
	return cause != nil
}
