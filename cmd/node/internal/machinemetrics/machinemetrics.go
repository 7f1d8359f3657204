// Package machinemetrics exports the CPU usage and load of the machine to Prometheus.
package machinemetrics

import (
	"fmt"
	"io/fs"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// minCPUInterval is the shortest time over which CPU usage is measured. Scrapes that follow each
// other more closely get the same value.
const minCPUInterval = time.Second

// Collector exports the machine's CPU usage and load under the names that Nacos dashboards
// query. It exports nothing on a system without the Linux /proc files.
type Collector struct {
	proc        fs.FS
	usage, load *prometheus.Desc

	mu       sync.Mutex // guards the following fields
	last     cpuTicks   // zero before the first scrape, which thus covers the time since boot
	lastTime time.Time
	ratio    float64
}

// cpuTicks is the time that all CPUs have spent since boot.
type cpuTicks struct{ busy, idle float64 }

// New returns a collector that reads proc, the /proc file system.
func New(proc fs.FS) *Collector {
	return &Collector{
		proc:  proc,
		usage: prometheus.NewDesc("system_cpu_usage", "CPU usage of the whole machine since the previous scrape, from 0 to 1. Linux only.", nil, nil),
		load:  prometheus.NewDesc("system_load_average_1m", "Load average of the whole machine over one minute. Linux only.", nil, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(ch chan<- *prometheus.Desc) {
	ch <- c.usage
	ch <- c.load
}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	var user, nice, system, idle, iowait, irq, softirq, steal, load float64
	if c.scan("stat", new(string), &user, &nice, &system, &idle, &iowait, &irq, &softirq, &steal) {
		now := cpuTicks{busy: user + nice + system + irq + softirq + steal, idle: idle + iowait}
		ch <- prometheus.MustNewConstMetric(c.usage, prometheus.GaugeValue, c.advance(now))
	}
	if c.scan("loadavg", &load) {
		ch <- prometheus.MustNewConstMetric(c.load, prometheus.GaugeValue, load)
	}
}

// scan reads the first fields of a file, and reports whether it succeeded.
func (c *Collector) scan(name string, fields ...any) bool {
	text, err := fs.ReadFile(c.proc, name)
	if err == nil {
		_, err = fmt.Sscan(string(text), fields...)
	}
	return err == nil
}

// advance returns the CPU usage between the previous reading and now.
func (c *Collector) advance(now cpuTicks) float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	busy, idle := max(0, now.busy-c.last.busy), max(0, now.idle-c.last.idle) // iowait can decrease
	if busy+idle > 0 && time.Since(c.lastTime) >= minCPUInterval {
		c.last, c.lastTime, c.ratio = now, time.Now(), busy/(busy+idle)
	}
	return c.ratio
}
