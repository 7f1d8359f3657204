package machinemetrics

import (
	"maps"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestMachineMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		proc, reg := fstest.MapFS{}, prometheus.NewRegistry()
		reg.MustRegister(New(proc))
		check := func(want map[string]float64) {
			t.Helper()
			families, err := reg.Gather()
			got := map[string]float64{}
			for _, f := range families {
				got[f.GetName()] = f.GetMetric()[0].GetGauge().GetValue()
			}
			if err != nil || !maps.Equal(got, want) {
				t.Errorf("got %v, %v; want %v", got, err, want)
			}
		}
		check(nil) // not Linux

		proc["loadavg"] = &fstest.MapFile{Data: []byte("1.50 0.20 0.10 1/100 42\n")}
		for _, step := range []struct {
			after time.Duration
			ticks string
			usage float64
		}{
			{0, "20 0 5 70 5 0 0 0 0 0", 0.25},
			{15 * time.Second, "90 0 10 95 5 0 0 0 0 0", 0.75},
			{time.Millisecond, "90 0 10 96 5 0 0 0 0 0", 0.75}, // a second Prometheus server
		} {
			time.Sleep(step.after)
			proc["stat"] = &fstest.MapFile{Data: []byte("cpu  " + step.ticks + "\ncpu0 1 2 3\n")}
			check(map[string]float64{"system_cpu_usage": step.usage, "system_load_average_1m": 1.5})
		}
	})
}
