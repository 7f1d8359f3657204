package admin

import (
	"os"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"
)

// Load is the load of one node.
type Load struct {
	Connections int    // all persistent connections
	SDK         int    // persistent connections from SDKs
	Average     string // one-minute load average
	CPU         string // CPU utilization since the previous measurement, from 0 to 1
}

// Numbers returns CPU and Average as numbers.
func (l *Load) Numbers() (cpu, average float64) {
	cpu, _ = strconv.ParseFloat(l.CPU, 64)         // Service.Load always stores a number here
	average, _ = strconv.ParseFloat(l.Average, 64) // 0 if the system reported a nonnumeric value
	return cpu, average
}

// ProcessMemory returns the number of bytes that the Go runtime holds from the operating system.
func ProcessMemory() uint64 {
	s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64() - s[1].Value.Uint64()
}

// Load measures the load average and CPU utilization of this machine.
func (s *Service) Load() Load {
	l := Load{Average: "0.0", CPU: "0.0"}
	if b, err := os.ReadFile("/proc/loadavg"); err == nil { // Linux only; unknown elsewhere
		if f, _, ok := strings.Cut(string(b), " "); ok {
			l.Average = f
		}
	}
	if b, err := os.ReadFile("/proc/stat"); err == nil {
		l.CPU = strconv.FormatFloat(s.cpu.measureUtilization(string(b)), 'f', -1, 64)
	}
	return l
}

// cpuMeter computes CPU utilization from the counters in /proc/stat.
type cpuMeter struct {
	mu          sync.Mutex // guards the following fields
	busy, total uint64
}

// measureUtilization returns the fraction of time that the CPUs were busy since the previous call. The
// first line of stat is "cpu" followed by the ticks spent in user, nice, system, idle, iowait, irq,
// softirq and steal; see proc(5).
func (m *cpuMeter) measureUtilization(stat string) float64 {
	line, _, _ := strings.Cut(stat, "\n")
	var busy, total uint64
	for i, f := range strings.Fields(line) {
		n, err := strconv.ParseUint(f, 10, 64)
		if err != nil || i > 8 { // skip the "cpu" label, and guest time, which user time already includes
			continue
		}
		total += n
		if i != 4 && i != 5 { // fields 4 and 5 are idle and iowait
			busy += n
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	busyDelta, totalDelta := busy-m.busy, total-m.total
	m.busy, m.total = busy, total
	if totalDelta == 0 || total < totalDelta {
		return 0
	}
	return float64(busyDelta) / float64(totalDelta)
}

// Memory returns the machine's memory utilization from 0 to 1, or 0 if it is unknown.
func (s *Service) Memory() float64 {
	b, err := os.ReadFile("/proc/meminfo") // Linux only
	if err != nil {
		return 0
	}
	var total, free float64
	for line := range strings.Lines(string(b)) {
		f := strings.Fields(line)
		if len(f) < 2 {
			continue
		}
		n, err := strconv.ParseFloat(f[1], 64)
		switch {
		case err != nil:
		case f[0] == "MemTotal:":
			total = n
		case f[0] == "MemAvailable:":
			free = n
		}
	}
	if total == 0 {
		return 0
	}
	return (total - free) / total
}
