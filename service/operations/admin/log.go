package admin

import (
	"log/slog"
	"slices"
	"strings"
)

// loggerNames returns the Nacos logger names whose level can be set. Pharos has a single log level,
// which all of these names control.
func loggerNames() []string {
	return []string{
		"core-auth", "core", "core-raft", "core-distro", "core-cluster",
		"naming-push", "naming-rt", "naming-server", "naming-event", "naming-raft", "naming-distro", "naming-performance",
		"config-server", "config-fatal", "config-pull", "config-pull-check", "config-dump", "config-memory",
		"config-client-request", "config-trace", "config-notify",
	}
}

// SetLogLevel sets the server's single log level, whichever Nacos logger is named. As in Nacos, a
// call with an unknown logger name or level is ignored.
func (s *Service) SetLogLevel(name, level string) {
	if !slices.Contains(loggerNames(), name) {
		return
	}
	switch strings.ToUpper(level) {
	case "TRACE", "DEBUG", "ALL":
		s.level.Set(slog.LevelDebug)
	case "INFO":
		s.level.Set(slog.LevelInfo)
	case "WARN":
		s.level.Set(slog.LevelWarn)
	case "ERROR", "OFF":
		s.level.Set(slog.LevelError)
	}
}
