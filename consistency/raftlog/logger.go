package raftlog

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/hashicorp/go-hclog"
)

// newLogger returns a logger for the Raft library that writes to l.
func newLogger(l *slog.Logger) hclog.Logger {
	h := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard, Level: hclog.Info})
	h.RegisterSink(logSink{l})
	return h
}

type logSink struct{ l *slog.Logger }

// Accept implements hclog.SinkAdapter. It logs the library's unexpected errors as warnings, and
// everything else at debug level. The library's other messages describe routine events such as
// elections, and this package logs the important ones itself.
func (s logSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug
	if level == hclog.Error && !isRoutineError(msg) {
		to = slog.LevelWarn
	}
	if ctx := context.Background(); s.l.Enabled(ctx, to) {
		s.l.Log(ctx, to, "raft", "event", msg, "details", formatPairs(args))
	}
}

// isRoutineError reports whether a library error message describes a normal event, such as an
// unreachable or removed peer, or a follower that needs a snapshot.
func isRoutineError(msg string) bool {
	switch msg {
	case "failed to decode incoming command", "failed to get log", "failed to appendEntries to", "failed to heartbeat to",
		"failed to pipeline appendEntries", "failed to start pipeline replication to", "failed to make requestVote RPC", "failed to flush response",
		"peer has newer term, stopping replication":
		return true
	default:
		return false
	}
}

// formatPairs formats alternating keys and values as space-separated key=value pairs.
func formatPairs(args []any) string {
	var b strings.Builder
	for i := 0; i+1 < len(args); i += 2 {
		if i > 0 {
			b.WriteByte(' ')
		}
		v := args[i+1]
		if f, ok := v.(hclog.Format); ok && len(f) > 0 {
			v = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
		fmt.Fprintf(&b, "%v=%v", args[i], v)
	}
	return b.String()
}
