package doctor

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func describeFindings(all Findings) string {
	return st.Join(all, func(f Finding) string { return f.Node + "|" + f.Text })
}

// startDoctors starts a cluster. If configure returns false for a node, that node has no doctor, as
// in older releases.
func startDoctors(t *testing.T, configure func(i int, o *Options) bool) (c *st.Cluster, all []*Service) {
	t.Helper()
	c = st.New(t, 3)
	for i, n := range c.Nodes {
		o := Options{
			Self: n.Address, Peers: n.Peers, Version: "1", Now: time.Now, Local: func(context.Context) Findings { return nil },
			Auth: c.Auth, Naming: n.Naming, Members: n.Members, Peer: n.Peer,
			Dial: func(context.Context, string, string) (net.Conn, error) { return nil, &egress.RefusalError{} },
		}
		if configure(i, &o) {
			all = append(all, New(o))
		}
	}
	c.Start()
	return c, all
}

func TestClockSkewIsAttributedToTheOutlier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ahead, delay atomic.Int64
		_, all := startDoctors(t, func(i int, o *Options) bool {
			if i == 1 {
				o.Now = func() time.Time {
					time.Sleep(time.Duration(delay.Load()))
					return time.Now().Add(time.Duration(ahead.Load()))
				}
			}
			return true
		})
		for _, d := range []time.Duration{time.Minute, -time.Minute} {
			ahead.Store(int64(d))
			for _, s := range all {
				got := st.Join(s.Examine(t.Context(), auth.Viewer{}).Findings, func(f Finding) string { return f.Check + " " + f.Node + " " + f.Params["offset"] })
				st.Equal(t, "asked at "+s.o.Self, got, "clock_skew 10.0.0.1:8848 1m0s")
				source, run := s.WatchClock()
				st.RunFor(t, 2*clockCheckInterval, run)
				st.Equal(t, "alarm at "+s.o.Self, len(source()) == 1, s == all[1])
			}
		}
		source, run := all[1].WatchClock()
		st.RunFor(t, 2*clockCheckInterval, run)
		st.Equal(t, "alarms before the clock is corrected", len(source()), 1)
		ahead.Store(0)
		st.RunFor(t, 2*clockCheckInterval, run)
		st.Equal(t, "alarms after the clock is corrected", len(source()), 0)
		delay.Store(int64(2500 * time.Millisecond))
		st.Equal(t, "a slow node", describeFindings(all[0].Examine(t.Context(), auth.Viewer{}).Findings), "")
	})
}

func TestMixedVersionCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, all := startDoctors(t, func(i int, o *Options) bool {
			o.Version = []string{"3", "2", "2"}[i]
			return true
		})
		for ns, ip := range map[string]string{"dev": "10.1.0.1", "hidden": "10.1.0.2"} {
			c.Nodes[1].Naming.Subscribe(naming.Subscriber{Key: st.Service(ns, "s"), IP: ip, Port: 5000, Agent: "Nacos-Java-Client:v1.4.1\x1b{node}"})
		}
		st.Equal(t, "findings", describeFindings(all[0].Examine(t.Context(), c.User("r", "dev:*:*")).Findings),
			"|The nodes run different versions: 10.0.0.0:8848 (3) ≠ 10.0.0.1:8848 (2), 10.0.0.2:8848 (2)., "+
				"|These clients use the deprecated Nacos 1.x protocols: 10.1.0.1 (Nacos-Java-Client:v1.4.1 {node}).")
	})
}

func TestCgroupLimit(t *testing.T) {
	st.Equal(t, "limit", cgroupMemoryLimit(fstest.MapFS{
		"proc/self/cgroup":               {Data: []byte("0::/a/b/c\n")},
		"sys/fs/cgroup/a/b/c/memory.max": {Data: []byte("max\n")},
		"sys/fs/cgroup/a/b/memory.max":   {Data: []byte("200\n")},
		"sys/fs/cgroup/a/memory.max":     {Data: []byte("100\n")},
	}), 100)
}

func TestUsableMemory(t *testing.T) {
	root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal:       2 kB\nMemFree: 1 kB\n")}}
	st.Equal(t, "the machine's memory", usableMemory(root), 2048)
	root["proc/self/cgroup"] = &fstest.MapFile{Data: []byte("4:memory:/a/b\n1:cpu:/\n")}
	root["sys/fs/cgroup/memory/a/memory.limit_in_bytes"] = &fstest.MapFile{Data: []byte("100\n")}
	st.Equal(t, "the limit of cgroup v1", usableMemory(root), 100)
}

func TestForgottenRollout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := startDoctors(t, func(int, *Options) bool { return false })
		configs := c.Nodes[0].Config
		for _, p := range []config.Publish{
			{Key: st.Config("dev", "old"), BetaIPs: "10.1.0.1"}, {Key: st.Config("hidden", "old"), BetaIPs: "10.1.0.1"}, {Key: st.Config("dev", "tagged"), Tag: "east"},
		} {
			p.Content = "a"
			st.Must(t, configs.Publish(t.Context(), p))
		}
		viewer := c.User("r", "dev:*:*")
		for days, want := range map[int]string{6: "", 8: "|The rollouts of these configs have not changed for 7 days: dev/G/old."} {
			var found Findings
			New(Options{Peers: peers.Alone(""), Config: configs, Now: func() time.Time { return time.Now().AddDate(0, 0, days) }}).checkForgottenRollouts(&found, viewer)
			st.Equal(t, "findings", describeFindings(found), want)
		}
	})
}

func TestStoppedRolloutIsExplained(t *testing.T) {
	for _, c := range []struct{ stop, reason, instances, language, want string }{
		{"back", "unhealthy", "10.1.0.1", "en", "|The guard rolled back the rollout of a to 10.1.0.1 at 25%, because the new version's instances failed."},
		{"hold", "no_canary", "", "en", "|The guard paused the rollout of a, because no running client has the new version."},
		{"hold", "not_received", "10.1.0.1", "zh", "|自动保护暂停了 a 的灰度发布，原因：10.1.0.1 未获取新版本。"},
	} {
		f := alarm.Found(alarm.RolloutStopped, service.Subject{Kind: "config", Name: "a"}, "stop", c.stop, "reason", c.reason, "instances", c.instances, "percent", "25")
		var found Findings
		found.addAlarms([]alarm.View{{Finding: f}})
		found.Translate(c.language)
		st.Equal(t, c.reason, describeFindings(found), c.want)
	}
}
