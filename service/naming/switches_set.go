package naming

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// setter parses value and stores it in sw. It returns the name of the database row: "" means the
// switch's own name, and "-" means that nothing is stored.
type setter func(sw *Switches, value string) (row string, err error)

func badParam(format string, args ...any) *service.Error {
	return service.Errorf(service.BadParam, format, args...).At("value")
}

func notNumberError(s string) error { return badParam("For input string: %q", s).Because("not_number") }

// flagSetter returns the setter for a boolean switch that only "true", in any letter case, turns
// on.
func flagSetter(f func(*Switches) *bool) setter {
	return func(sw *Switches, v string) (string, error) {
		*f(sw) = strings.EqualFold(v, "true")
		return "", nil
	}
}

// truthyFlagSetter returns the setter for a boolean switch that "true", "t", "yes", "y" or "on", in
// any letter case, turns on.
func truthyFlagSetter(f func(*Switches) *bool) setter {
	return func(sw *Switches, v string) (string, error) {
		*f(sw) = isTruthy(v)
		return "", nil
	}
}

// int64Setter returns the setter for an integer switch. If tooSmall is not empty, it is the error
// message for a value below minValue.
func int64Setter(f func(*Switches) *int64, minValue int64, tooSmall string) setter {
	return func(sw *Switches, v string) (string, error) {
		n, err := strconv.ParseInt(v, 10, 64)
		switch {
		case err != nil:
			return "", notNumberError(v)
		case tooSmall != "" && n < minValue:
			return "", badParam("%s", tooSmall).Because("too_small", "min", minValue)
		}
		*f(sw) = n
		return "", nil
	}
}

// healthParamsSetter returns the setter for the HealthParams of one check type. check enables range
// validation.
func healthParamsSetter(f func(*Switches) *HealthParams, check bool) setter {
	return func(sw *Switches, v string) (string, error) {
		p := f(defaultSwitches()) // omitted fields keep their defaults
		if err := json.Unmarshal([]byte(v), &p); err != nil || p == nil {
			return "", badParam("json param invalid.").Because("not_json")
		}
		switch {
		case !check:
		case p.Min < 500:
			return "", badParam("min check time for http or tcp is too small(<500)").Because("check_time", "name", "min", "min", 500)
		case p.Max < 3000:
			return "", badParam("max check time for http or tcp is too small(<3000)").Because("check_time", "name", "max", "min", 3000)
		case !(p.Factor >= 0 && p.Factor <= 1):
			return "", badParam("malformed factor").Because("check_timing")
		}
		*f(sw) = *p
		return "", nil
	}
}

// ignoreSwitch is the setter for a switch that has no effect.
func ignoreSwitch(*Switches, string) (string, error) { return "", nil }

// setters is the table of the switches that can be set.
//
//nolint:gochecknoglobals // a read-only table
var setters = map[string]setter{
	"distroThreshold":    setDistroThreshold,
	"clientBeatInterval": int64Setter(func(s *Switches) *int64 { return &s.BeatInterval }, 0, ""),
	"pushVersion":        setPushVersion,
	"pushCacheMillis": int64Setter(func(s *Switches) *int64 { return &s.PushCacheMillis }, 10_000,
		"min cache time for http or tcp is too small(<10000)"),
	"defaultCacheMillis": int64Setter(func(s *Switches) *int64 { return &s.CacheMillis }, 1_000,
		"min default cache time  is too small(<1000)"),
	"masters":     setMasters,
	"distro":      flagSetter(func(s *Switches) *bool { return &s.Distro }),
	"check":       flagSetter(func(s *Switches) *bool { return &s.Check }),
	"pushEnabled": flagSetter(func(s *Switches) *bool { return &s.Push }),
	"serviceStatusSynchronizationPeriodMillis": int64Setter(func(s *Switches) *int64 { return &s.ServiceStatusSync }, 5_000,
		"serviceStatusSynchronizationPeriodMillis is too small(<5000)"),
	"serverStatusSynchronizationPeriodMillis": int64Setter(func(s *Switches) *int64 { return &s.ServerStatusSync }, 1_000,
		"serverStatusSynchronizationPeriodMillis is too small(<15000)"),
	"healthCheckTimes":             setCheckTimes,
	"disableAddIP":                 flagSetter(func(s *Switches) *bool { return &s.DisableAddIP }),
	"sendBeatOnly":                 flagSetter(func(s *Switches) *bool { return &s.SendBeatOnly }),
	"limitedUrlMap":                setLimitedURLs,
	"enableStandalone":             ignoreSwitch,
	"overriddenServerStatus":       setStatus,
	"defaultInstanceEphemeral":     flagSetter(func(s *Switches) *bool { return &s.DefaultEphemeral }),
	"distroServerExpiredMillis":    int64Setter(func(s *Switches) *int64 { return &s.DistroExpired }, 0, ""),
	"lightBeatEnabled":             truthyFlagSetter(func(s *Switches) *bool { return &s.LightBeat }),
	"autoChangeHealthCheckEnabled": truthyFlagSetter(func(s *Switches) *bool { return &s.AutoChangeHealthCheck }),
	"httpHealthParams":             healthParamsSetter(func(s *Switches) *HealthParams { return &s.HTTPHealth }, true),
	"tcpHealthParams":              healthParamsSetter(func(s *Switches) *HealthParams { return &s.TCPHealth }, true),
	"mysqlHealthParams":            healthParamsSetter(func(s *Switches) *HealthParams { return &s.MySQLHealth }, false),
}

func setDistroThreshold(sw *Switches, v string) (string, error) {
	n, err := strconv.ParseFloat(v, 32)
	switch {
	case err != nil:
		return "", notNumberError(v)
	case !(n > 0):
		return "", badParam("distroThreshold can not be zero or negative: %s", service.AppendDouble(nil, n)).Because("not_positive")
	case n > 1e9: // JSON has no infinity
		return "", badParam("distroThreshold is too large: %s", v).Because("too_big", "max", 1_000_000_000)
	}
	sw.DistroThreshold = float32(n)
	return "", nil
}

var versionPattern = regexp.MustCompile(`^[0-9]+\.[0-9]+\.[0-9]+$`)

func setPushVersion(sw *Switches, v string) (string, error) {
	kind, version, _ := strings.Cut(v, ":")
	if !versionPattern.MatchString(version) || len(version) > 32 {
		return "", badParam(`illegal version, must match: [0-9]+\.[0-9]+\.[0-9]+`).Because("format", "example", "java:1.0.0")
	}
	field := map[string]*string{"java": &sw.PushJava, "python": &sw.PushPython, "c": &sw.PushC, "go": &sw.PushGo, "csharp": &sw.PushCSharp}[kind]
	if field == nil {
		return "", badParam("unsupported client type: %s", kind).Because("format", "example", "java:1.0.0")
	}
	*field = version
	return "pushVersion:" + kind, nil
}

func setMasters(sw *Switches, v string) (string, error) {
	sw.Masters = strings.Split(v, ",")
	return "", nil
}

func setCheckTimes(sw *Switches, v string) (string, error) {
	n, err := strconv.ParseInt(v, 10, 32)
	if err != nil {
		return "", notNumberError(v)
	}
	sw.CheckTimes = int(n)
	return "", nil
}

func setLimitedURLs(sw *Switches, v string) (string, error) {
	if v == "" {
		return "-", nil // no change, so store nothing
	}
	limited := map[string]int{}
	for rule := range strings.SplitSeq(v, ",") {
		url, status, ok := strings.Cut(rule, ":")
		if !ok {
			return "", badParam("invalid input for limited urls").Because("format", "example", "/nacos/v1/ns/instance:503")
		}
		if url == "" {
			return "", badParam("url can not be empty, url: ").Because("format", "example", "/nacos/v1/ns/instance:503")
		}
		n, err := strconv.ParseInt(status, 10, 32)
		switch {
		case err != nil:
			return "", notNumberError(status)
		case n < 100 || n > 999: // net/http accepts only this range
			return "", badParam("illegal normal status code: %d", n).Because("status_code")
		}
		limited[url] = int(n)
	}
	sw.LimitedURLs = limited
	return "", nil
}

func setStatus(sw *Switches, v string) (string, error) {
	if v == "null" {
		v = ""
	}
	sw.OverriddenStatus = &v
	return "", nil
}

// checkUsable returns an error if the switch entry has a value that Nacos accepts but that cannot
// work. The setters do not check this, because they also apply the values that are already stored.
func (s *Switches) checkUsable(entry string) error {
	numbers := map[string]int64{"clientBeatInterval": s.BeatInterval, "healthCheckTimes": int64(s.CheckTimes), "distroServerExpiredMillis": s.DistroExpired}
	if n, ok := numbers[entry]; ok && n < 1 {
		return badParam("%s must be at least 1", entry).Because("too_small", "min", 1)
	}
	timings := map[string]HealthParams{"httpHealthParams": s.HTTPHealth, "tcpHealthParams": s.TCPHealth, "mysqlHealthParams": s.MySQLHealth}
	if p, ok := timings[entry]; ok && (p.Min < 1 || p.Min > p.Max || p.Factor < 0 || p.Factor > 1) {
		return badParam("%s must have a min from 1 to max, and a factor from 0 to 1", entry).Because("check_timing")
	}
	if entry == "overriddenServerStatus" && *s.OverriddenStatus != "" && !slices.Contains(statuses, *s.OverriddenStatus) {
		known := strings.Join(statuses, ", ")
		return badParam("%s must be one of %s, or null to clear it", entry, known).Because("one_of", "values", known+", null")
	}
	return nil
}

// maxSwitchValueBytes limits the size of a switch value, in bytes.
const maxSwitchValueBytes = 64 << 10

func (s *settingsService) SetSwitch(ctx context.Context, entry, value string, debug bool) error {
	set, ok := setters[entry]
	if !ok {
		return nil
	}
	if len(value) > maxSwitchValueBytes {
		return badParam("value of %s is limited to %d bytes", entry, maxSwitchValueBytes).Because("too_many_bytes", "limit", maxSwitchValueBytes)
	}
	trial := *s.switches.load()
	row, err := set(&trial, value)
	switch {
	case err != nil || row == "-":
		return err
	case row == "":
		row = entry
	}
	if err := trial.checkUsable(entry); err != nil {
		return err
	}
	if debug {
		if err := service.PlanOf(ctx).CheckWrite(); err != nil {
			return err
		}
		s.updateSwitch(set, strings.Clone(value))
		return nil
	}
	err = s.writer.write(ctx, persistence.SetSwitch{Entry: strings.Clone(row), Value: strings.Clone(value)})
	return err
}

// updateSwitch changes one switch on this node, and logs an invalid value.
func (s *settingsService) updateSwitch(set setter, value string) {
	if err := s.switches.update(set, value); err != nil {
		s.log.Error("failed to apply stored naming switch", "value", value, "error", err)
	}
}

// applySwitch applies a committed switch row to memory.
func (s *settingsService) applySwitch(op persistence.SetSwitch) {
	entry, _, _ := strings.Cut(op.Entry, ":")
	if set, ok := setters[entry]; ok {
		s.updateSwitch(set, op.Value)
	}
}

// statuses lists the server states that an operator can force.
var statuses = []string{"UP", "DOWN", "STARTING", "PAUSED", "WRITE_ONLY", "READ_ONLY"} //nolint:gochecknoglobals // a read-only table

// Status returns the server state that an operator has forced, if any. Otherwise it returns DOWN
// during the initial load, and UP after the load.
func (s *Service) Status() string {
	if o := s.switches.load().OverriddenStatus; o != nil {
		for _, st := range statuses {
			if *o == st {
				return st
			}
		}
	}
	if !s.Ready() {
		return "DOWN"
	}
	return "UP"
}

// Gate returns the error message if the server state rejects a v1 request, and "" otherwise. write
// is true for any method except GET and HEAD.
func (s *Service) Gate(write bool) string {
	st := s.Status()
	if st == "UP" || (st == "WRITE_ONLY" && write) || (st == "READ_ONLY" && !write) {
		return ""
	}
	return "server is " + st + "now, please try again later!"
}

// Limited returns the HTTP status that an operator has configured for a v1 request, or 0. uri
// includes the query string.
func (s *Switches) Limited(uri string) int {
	for prefix, status := range s.LimitedURLs {
		if strings.HasPrefix(uri, prefix) {
			return status
		}
	}
	return 0
}
