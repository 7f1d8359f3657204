package settings

import (
	"log/slog"
	"time"
)

// Values of Log.Format.
const (
	LogAuto = "auto" // text on a terminal, JSON otherwise
	LogText = "text"
	LogJSON = "json"
)

// Log holds the logging settings.
type Log struct {
	Level    slog.Level // pharos.log.level
	Format   string     // pharos.log.format: LogAuto, LogText or LogJSON
	File     string     // pharos.log.file; empty means standard error
	MaxSize  int64      // pharos.log.max-size: bytes before a file is rotated
	MaxTotal int64      // pharos.log.max-total: bytes of a log and all its rotated files
	Access   bool       // pharos.log.access: a line for each request
	AccessTo string     // pharos.log.access.file: path of the access log; defaults to access.log in the data directory

	Slow time.Duration // pharos.log.slow: slow request threshold; 0 disables it
}

func defaultLog() Log {
	return Log{Level: slog.LevelInfo, Format: LogAuto, MaxSize: 100 << 20, MaxTotal: 1 << 30}
}

func (l *Log) keys() []settingDef {
	return []settingDef{
		{name: "pharos.log.level", flag: "log-level", usage: "log level: debug, info, warn or error", doc: "Minimum severity of the messages to log.", value: logLevel(&l.Level)},
		{name: "pharos.log.format", doc: "Log format. `auto` selects `text` on a terminal and `json` otherwise.", value: oneOf(&l.Format, LogAuto, LogText, LogJSON)},
		{name: "pharos.log.file", doc: "Path of the log file. If empty, Pharos logs to standard error.", value: text(&l.File)},
		{name: "pharos.log.max-size", doc: "Size at which a log file is rotated.", value: size(&l.MaxSize, 1<<20, 1<<40)},
		{name: "pharos.log.max-total", doc: "Maximum total size of a log file and its rotated files. The oldest files are deleted first.", value: size(&l.MaxTotal, 1<<20, 1<<50)},
		{name: "pharos.log.access", env: []string{"TOMCAT_ACCESSLOG_ENABLED"}, doc: "Enable the access log, which records one line per request.", value: boolean(&l.Access)},
		{name: "pharos.log.access.file", doc: "Path of the access log. Defaults to `access.log` in the data directory.", value: text(&l.AccessTo)},
		{name: "pharos.log.slow", doc: "Log HTTP and gRPC requests that take at least this many milliseconds. 0 disables slow request logging.", value: millis(&l.Slow, 0, time.Hour)},
	}
}

// Metrics holds the monitoring settings.
type Metrics struct {
	Enabled   bool // pharos.metrics.enabled: /actuator/prometheus
	Discovery bool // nacos.prometheus.metrics.enabled: /prometheus, targets for Prometheus
}

func defaultMetrics() Metrics { return Metrics{Enabled: true} }

func (m *Metrics) keys() []settingDef {
	return []settingDef{
		{name: "pharos.metrics.enabled", doc: "Serve Prometheus metrics at `/actuator/prometheus`.", value: boolean(&m.Enabled)},
		{name: "nacos.prometheus.metrics.enabled", doc: "Serve Prometheus HTTP service discovery at `/prometheus`, which lists registered instances as scrape targets.", value: boolean(&m.Discovery)},
	}
}
