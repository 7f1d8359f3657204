//go:build linux

package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
)

// deployment is a way to install a cluster. The zero value has embedded storage, a cluster secret,
// and a member list with fixed addresses.
type deployment struct {
	database    database.Kind
	pods        bool // as in the Nacos chart: DNS discovery, pod host names, and a new address for each new pod
	secretless  bool
	lastRelease bool // the first nodes run the last release, and their replacements run this build
	standby     bool // the database URL has a second host, which replicates the first
	oldTables   bool // the tables come from a Nacos release before 2.5
	soak        bool // the nodes have soakSettings and detailed heap profiles
}

func (d deployment) fromLastRelease() deployment {
	d.lastRelease = true
	return d
}

func (d deployment) String() string {
	name := cmp.Or(string(d.database), "embedded")
	if d.pods {
		name += " pods"
	}
	if d.secretless {
		name += " without a secret"
	}
	if d.lastRelease {
		name += " from the last release"
	}
	if d.standby {
		name += " with a standby"
	}
	if d.oldTables {
		name += " with old tables"
	}
	return name
}

const (
	siteSize     = 3
	databaseName = "nacos"
)

// site is a deployed cluster behind a load balancer, with its clients. The nodes bypass the mesh,
// because the doctor checks all ports of an advertised address.
type site struct {
	deployment

	t          *recorder
	l          *harness
	w          *workload       // nil if the site has no clients
	db         database.Server // nil with embedded storage
	replica    database.Server // nil without a standby
	hosts      *hostsFile      // the pods' DNS records
	dir        string
	port       int
	settings   map[string]string
	addrs      map[int]string // by ordinal
	nodes      map[int]*node  // by ordinal
	restoreEnd time.Time      // when the last restore is complete on every node
	models     []*model
	probes     sync.WaitGroup
}

// newIdleSite starts a cluster without clients.
func newIdleSite(t *testing.T, d deployment, seed uint64) *site {
	t.Helper()
	binary := ""
	l := newEmptyHarness(t, seed)
	s := &site{deployment: d, t: l.t, l: l, dir: t.TempDir(), port: server.FreePort(t), addrs: map[int]string{}, nodes: map[int]*node{}}
	s.l.balanced, s.l.pollPause = true, probeInterval
	t.Cleanup(s.probes.Wait)
	if releases := server.Releases(); d.lastRelease {
		binary = server.Release(t, releases[len(releases)-1])
	}
	s.configure()
	for i := range siteSize {
		s.create(i).Change(func(o *server.Options) { o.Binary = binary })
	}
	t.Cleanup(s.l.shutdown)
	s.start(s.l.all()...)
	s.awaitMembers()
	s.l.login(t.Context())
	return s
}

// newSite starts a cluster and its clients.
func newSite(t *testing.T, d deployment) *site {
	t.Helper()
	seed := randomSeed(t)
	s := newIdleSite(t, d, seed)
	s.w = newWorkload(s.l, seed, workloadOptions{services: 2, stable: 2, moving: 1, writers: 2, rivals: 1, pace: 500 * time.Millisecond, rivalPace: 5, extended: true})
	rollouts := &scenario{workload: s.w}
	rollouts.startProviders()
	s.w.checks = []check{{"the rollouts are unchanged", rollouts.changedRollout}}
	s.l.must(s.nodes[0], http.MethodPost, "/v1/cs/configs", values("dataId", probeConfig, "group", group, "content", "first"))
	s.w.verify()
	return s
}

// configure starts the database, and chooses the settings that all nodes share.
func (s *site) configure() {
	s.settings = map[string]string{
		"pharos.mode": "cluster",
		// These checks are about the machine that runs the test.
		"pharos.doctor.skip": "open_files,network_disk", "pharos.doctor.min-free-disk": "0",
	}
	if !s.secretless {
		s.settings["pharos.cluster.secret"] = "only the nodes of this site know it"
	}
	if s.pods {
		s.hosts = newHostsFile(s.t)
	} else {
		var members []string
		for i := range siteSize {
			s.addrs[i], _ = s.l.allocateAddresses()
			members = append(members, fmt.Sprint(s.addrs[i], ":", s.port))
		}
		s.settings["nacos.member.list"] = strings.Join(members, ",")
	}
	if s.database != "" {
		maps.Copy(s.settings, s.startDatabase())
	}
}

// create returns an unstarted node with an empty disk, which takes the place of the given ordinal.
func (s *site) create(ordinal int) *node {
	if s.pods || s.addrs[ordinal] == "" {
		s.addrs[ordinal], _ = s.l.allocateAddresses()
	}
	o := server.Options{Host: s.addrs[ordinal], Port: s.port, Dir: filepath.Join(s.dir, strconv.Itoa(ordinal)), Settings: maps.Clone(s.settings)}
	noError(s.t, os.RemoveAll(o.Dir))
	o.Settings["nacos.inetutils.ip-address"] = o.Host
	if s.pods {
		name := fmt.Sprint("nacos-", ordinal)
		o.Start, o.Env = s.hosts.startAs(name), []string{"HOSTNAME=" + name, "SERVICE_NAME=nacos-hs", "POD_NAMESPACE=shop", "DOMAIN_NAME=pharos.test"}
	} else if ordinal >= siteSize {
		o.Settings["pharos.cluster.join"] = o.Settings["nacos.member.list"]
		delete(o.Settings, "nacos.member.list")
	}
	if s.soak {
		maps.Copy(o.Settings, soakSettings())
		o.Env = append(o.Env, "GODEBUG=memprofilerate=65536") // shows a leak of a megabyte
	}
	s.updateDNS()
	n := s.l.add(server.New(s.t, o), o.Host, o.Host)
	s.nodes[ordinal] = n
	s.l.logf("node %d has ordinal %d and address %s", n.number, ordinal, o.Host)
	if s.w != nil {
		s.w.attachClients(n)
		s.t.Cleanup(s.w.stop) // the clients must stop before the node's own cleanup
	}
	return n
}

// updateDNS lists every pod, as a headless Service with publishNotReadyAddresses does.
func (s *site) updateDNS() {
	if !s.pods {
		return
	}
	var lines []string
	for ordinal, addr := range s.addrs {
		lines = append(lines, fmt.Sprintf("%s nacos-%d nacos-hs.shop.svc.pharos.test", addr, ordinal))
	}
	s.hosts.write(lines)
}

// launch starts the nodes that are not running.
func (s *site) launch(nodes ...*node) {
	for _, n := range nodes {
		if n.pid.Load() == 0 {
			s.l.launch(n)
			pid := n.pid.Load()
			s.probes.Go(func() { s.l.probeReadiness(s.t.Context(), n, pid) })
		}
	}
}

// start launches nodes together, and waits until the load balancer uses them.
func (s *site) start(nodes ...*node) {
	s.launch(nodes...)
	s.l.waitUntil("the started nodes are ready", func() string {
		for _, n := range nodes {
			if !n.Running() {
				s.t.Fatalf("node %d has exited: %s", n.number, lastLine(n.Log()))
			}
			if !s.l.isBackend(n) {
				return fmt.Sprintf("node %d is not ready", n.number)
			}
		}
		return ""
	})
}

// stop shuts the running nodes down together.
func (s *site) stop(nodes ...*node) {
	var wg sync.WaitGroup
	for _, n := range nodes {
		if n.pid.Load() != 0 {
			wg.Go(func() { s.l.stop(n) })
		}
	}
	wg.Wait()
}

func (s *site) awaitMembers() {
	s.l.waitUntil("every node sees all members as up", func() string { return s.l.findIncompleteView(len(s.nodes)) })
}
