package config

import (
	"cmp"
	"strconv"
	"strings"
	"time"
)

// switchDataID is the data ID of the switch config, which sets the Switches. It can be in any group
// and namespace.
const switchDataID = "com.alibaba.nacos.meta.switch"

// Switches are long-polling settings that an operator can change at runtime.
type Switches struct {
	Delay         time.Duration // fixedDelayTime: how long before the client's timeout the server responds
	MinTimeout    time.Duration // MIN_LONG_POOLING_TIMEOUT
	Fixed         bool          // isFixedPolling: polls wait a fixed time and ignore changes (Nacos 1.x)
	FixedInterval time.Duration // fixedPollingInertval (Nacos's spelling)
}

func defaultSwitches() *Switches {
	return &Switches{Delay: 500 * time.Millisecond, MinTimeout: 10 * time.Second, FixedInterval: 10 * time.Second}
}

// parseSwitches parses key=value lines. It ignores unknown keys and invalid values.
func parseSwitches(s string) *Switches {
	w := defaultSwitches()
	for line := range strings.Lines(s) {
		line = strings.TrimSpace(line)
		key, value, ok := strings.Cut(line, "=")
		if !ok || strings.HasPrefix(line, "#") {
			continue
		}
		value = strings.TrimSpace(value)
		switch strings.TrimSpace(key) {
		case "fixedDelayTime":
			parseMillis(value, &w.Delay)
		case "MIN_LONG_POOLING_TIMEOUT":
			parseMillis(value, &w.MinTimeout)
		case "fixedPollingInertval":
			parseMillis(value, &w.FixedInterval)
		case "isFixedPolling":
			w.Fixed = strings.EqualFold(value, "true")
		}
	}
	return w
}

// maxSwitchDuration limits the durations that a switch can set, and the wait of a long poll.
const maxSwitchDuration = time.Hour

func parseMillis(s string, to *time.Duration) {
	if n, err := strconv.Atoi(s); err == nil && n >= 0 && time.Duration(n) <= maxSwitchDuration/time.Millisecond {
		*to = time.Duration(n) * time.Millisecond
	}
}

// Switches returns the switches currently in effect.
func (s *Service) Switches() *Switches { return s.cache.switches.Load() }

// updateSwitches applies a change of the switch config. Removing the config restores the defaults.
func (c *Cache) updateSwitches(old, now *Item) {
	switch {
	case old == now:
	case now == nil || now.Formal == nil:
		c.switches.Store(defaultSwitches())
	case old == nil || old.Formal != now.Formal:
		c.switches.Store(cmp.Or(now.Formal.switches, defaultSwitches()))
	}
}

// Wait returns how long the server holds a long poll that has the given client timeout.
func (s *Switches) Wait(timeout time.Duration) time.Duration {
	if s.Fixed {
		return max(10*time.Second, s.FixedInterval)
	}
	return min(max(s.MinTimeout, timeout-s.Delay), maxSwitchDuration)
}
