package config_test

import (
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/persistence/tracker"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/mariadb"
)

func targetMatches(s *config.Service, k config.Key, list string, v config.Viewer) bool {
	named, _ := s.Trial(k, "", list)(v)
	return named
}

func TestRolloutSelectors(t *testing.T) {
	s := newServiceOn(t, openEmbeddedDB(t))
	for _, c := range []struct {
		list, ip string
		want     bool
	}{
		{"net:10.1.0.0/16", "10.1.2.3", true},
		{"net:10.1.0.0/16", "10.2.2.3", false},
		{"net:10.1.0.0/16", "::ffff:10.1.2.3", true},
		{"net:10.1.0.0/16", "10.1.2.3:50000", true},
		{"net:::ffff:10.1.0.0/112", "10.1.2.3", true},
		{"net:fe80::/64", "[FE80:0::1%eth0]:80", true},
		{"net:0.0.0.0/0", "host", false},
		{"10.0.0.1, net:10.1.0.0/16", "10.0.0.1", true},
		{"fd00:0:0:0:0:0:0:5", "fd00::5", true},
		{"10.0.0.1,fd00::5", "[fd00:0:0:0:0:0:0:5]", true},
		{"fd00:0:0:0:0:0:0:5", "fd00::6", false},
		{"share:100", "", true},
		{"share:99.99", "", false},
		{"label:ring=canary", "10.0.0.1", true},
		{"label:ring=other", "10.0.0.1", false},
		{"zone:a", "10.0.0.1", true},
		{"share:x,net:10.0.0.0/8", "10.0.0.1", true}, // Nacos endpoints accept malformed selectors
		{"share:101", "10.0.0.1", false},
	} {
		v := config.Viewer{IP: c.ip, Labels: config.LabelsOf(map[string]string{"app_ring": "canary", "app_zone": "a"}, "")}
		st.Equal(t, c.list+" for "+c.ip, targetMatches(s, app, c.list, v), c.want)
	}
}

func TestMalformedRolloutTargets(t *testing.T) {
	s := newServiceOn(t, openEmbeddedDB(t))
	var zones, addresses []string
	for i := range 120 {
		zones, addresses = append(zones, "zone:"+strconv.Itoa(i)), append(addresses, "10.0.0."+strconv.Itoa(i))
	}
	long := strings.Join(addresses, ",")
	for _, list := range []string{
		"share:", "share:0", "share:-1", "share:101", "share:10%", "share:1e1", "share:NaN", "share:0.001", "10%", "percent:10", "label:a", "label:=b", "label:a=b c",
		"zone:", "net:10.0.0.1", "10.0.0.0/8", "a=b", ",", strings.Join(zones[:17], ","), long + ",share:1",
		"10.0.0.1，10.0.0.2", "10.0.0.1;10.0.0.2", "10.0.0.1 10.0.0.2", "10.0.0.*", "10.0.0.x", "10.0.0", "10.0.0.256", "10.0.0.1-9", "10.0.0.1:8080", "[::1]:80",
		"zone:a，zone:b",
	} {
		p := config.Publish{Key: app, Content: "b", BetaIPs: list}
		_, err := s.PublishExpecting(t.Context(), p, config.ExpectAny)
		st.Refused(t, list, err, service.BadParam)
		publish(t, s, p)
	}
	for _, list := range []string{"share:0.01", "host-1, ::1,", "label:app.kubernetes.io/version=1.2", long} {
		st.Must(t, config.CheckBetaIPs(list))
	}
}

func TestCountSelectsListenersAndKeepsEarlierOnes(t *testing.T) {
	s := newServiceOn(t, openEmbeddedDB(t))
	var listeners []config.Viewer
	resolve := func(list string) (string, error) {
		return s.ResolveCount(app, list, func() []config.Viewer { return listeners })
	}
	_, err := resolve("count:1")
	st.Refused(t, "without listeners", err, service.BadParam)
	var selected []string
	for n := 1; n <= 5; n++ {
		for i := range 10 {
			v := config.Viewer{IP: "10.0." + strconv.Itoa(n) + "." + strconv.Itoa(i)}
			listeners = append(listeners, v, v)
		}
		list, err := resolve("count:" + strconv.Itoa(n))
		st.Must(t, err)
		next := slices.Compact(slices.Sorted(strings.SplitSeq(list, ",")))
		if len(next) != n || slices.ContainsFunc(selected, func(ip string) bool { return !slices.Contains(next, ip) }) {
			t.Fatalf("count:%d selects %v after %v", n, next, selected)
		}
		selected = next
		publish(t, s, config.Publish{Key: app, Content: "b", BetaIPs: list})
	}
	for _, list := range []string{"count:51", "count:0", "count:x", "count:1,share:5", "10.0.0.1, count:1"} {
		_, err := resolve(list)
		st.Refused(t, list, err, service.BadParam)
	}
}

// Nodes of different releases serve the same clients, so client ranks must never change.
func TestPercentageRanksAreStable(t *testing.T) {
	s := newServiceOn(t, openEmbeddedDB(t))
	for want, forms := range map[int][]string{
		48:  {"10.0.0.1", "::ffff:10.0.0.1", "10.0.0.1:4711"},
		100: {"2001:db8::1", "2001:DB8:0:0:0:0:0:1", "[2001:db8::1]", "2001:db8::1%eth0"},
	} {
		for _, ip := range forms {
			first := 1
			for !targetMatches(s, st.Config("", "a"), "share:"+strconv.Itoa(first), config.Viewer{IP: ip}) {
				first++
			}
			st.Equal(t, "the first share with "+ip, first, want)
		}
	}
}

func TestPercentageIsEvenAndMonotonic(t *testing.T) {
	const clients = 4000
	s, random := newServiceOn(t, openEmbeddedDB(t)), rand.New(rand.NewPCG(1, 2))
	for round := range 20 {
		k, had := st.Config("", "k"+strconv.Itoa(random.Int())), map[netip.Addr]bool{}
		first := netip.AddrFrom4([4]byte{10, byte(random.Uint32()), 0, 0})
		if round%2 == 1 {
			first = netip.AddrFrom16([16]byte{0xfd, byte(random.Uint32())})
		}
		for share := 1; share <= 100; share += 1 + random.IntN(30) {
			trial, ip := s.Trial(k, "", "share:"+strconv.Itoa(share)), first
			for range clients {
				if has, _ := trial(config.Viewer{IP: ip.String()}); has {
					had[ip] = true
				} else if had[ip] {
					t.Fatalf("%s loses %v at %d %%", ip, k, share)
				}
				ip = ip.Next()
			}
			p := float64(share) / 100
			if math.Abs(float64(len(had))-p*clients) > 4*math.Sqrt(clients*p*(1-p)) {
				t.Errorf("%d of %d get %v at %d %%", len(had), clients, k, share)
			}
		}
	}
}

// testIncrease changes the target of a rollout, and reads it on a newly started node.
func testIncrease(t *testing.T, db *persistence.DB) {
	t.Helper()
	s, ctx := newServiceOn(t, db), t.Context()
	_, err := s.IncreaseRollout(ctx, config.Increase{Key: app, To: "share:1"})
	st.Refused(t, "without a rollout", err, service.NotFound)
	publish(t, s, config.Publish{Key: app, Content: "a"})
	_, err = s.PublishExpecting(ctx, config.Publish{Key: app, Content: "b", BetaIPs: "share:1", BaseMD5: md5B}, config.ExpectAbsent)
	st.Refused(t, "from an earlier version", err, service.Conflict)
	_, err = s.PublishExpecting(ctx, config.Publish{Key: app, Content: "b", BetaIPs: "10.0.0.1", BaseMD5: md5A}, config.ExpectAbsent)
	st.Must(t, err)
	publish(t, s, config.Publish{Key: app, Content: "later"})
	var clients []*addressListener
	for _, ip := range []string{"10.0.0.1", "10.1.0.1", "10.2.0.1"} {
		clients = append(clients, listenAt(s, ip))
	}
	for _, w := range []config.Increase{{From: "share:5"}, {MD5: md5A}} {
		w.Key, w.To = app, "share:100"
		_, err = s.IncreaseRollout(ctx, w)
		st.Refused(t, "overtaken", err, service.Conflict)
	}
	to := "10.0.0.1,net:10.1.0.0/16,label:k="
	to += strings.Repeat("v", 1024-len(to))
	_, err = s.IncreaseRollout(ctx, config.Increase{Key: app, To: to, From: "10.0.0.1", MD5: md5B})
	st.Must(t, err)
	other := newServiceOn(t, db)
	for i, want := range []string{"b 0", "b 1", "later 0"} {
		st.Equal(t, clients[i].ip, clients[i].state(t, other), want)
	}
	st.Equal(t, "running", slices.Contains(other.Cache().Grayed(), app), true)
	_, err = other.Promote(ctx, app, "beta", "", config.ExpectAny, config.Author{})
	st.Refused(t, "the promotion over a later publish", err, service.Conflict)
	st.Equal(t, "stored", strings.Join(other.Cache().Get(app).Grays()[0].IPs, ","), to)
	st.Must(t, other.RemoveBeta(ctx, app, config.Author{}))
	st.Equal(t, "running at the end", slices.Contains(other.Cache().Grayed(), app), false)
}

func TestIncrease(t *testing.T) { testIncrease(t, openEmbeddedDB(t)) }

func TestIncreaseOnMySQL(t *testing.T) {
	m := mariadb.Start(t)
	for _, version := range []string{"2.0.3", "3.0.3"} {
		t.Run(version, func(t *testing.T) {
			name := m.Create("nacos")
			m.Load(name, "../../persistence/testdata/mysql/nacos-"+version+".sql")
			set := m.Settings(name)
			db, _, err := tracker.Open(t.Context(), persistence.ExternalOptions{
				Sources: []jdbc.Source{{URL: set["db.url.0"], User: set["db.user.0"], Password: set["db.password.0"]}},
			})
			st.Must(t, err)
			t.Cleanup(func() { st.Must(t, db.Close()) })
			testIncrease(t, db.DB)
		})
	}
}

// addressListener is a listener at an IP address that counts its notifications.
type addressListener struct {
	ip       string
	notified atomic.Int64
}

func (l *addressListener) Changed(*config.Key)   { l.notified.Add(1) }
func (l *addressListener) Viewer() config.Viewer { return config.Viewer{IP: l.ip} }

func listenAt(s *config.Service, ip string) *addressListener {
	l := &addressListener{ip: ip}
	s.Cache().WatchAny(&config.Waiter{}, app, l)
	return l
}

// state returns what the listener reads, and how often it was notified.
func (l *addressListener) state(t *testing.T, s *config.Service) string {
	t.Helper()
	return string(read(t, s, app, l.ip, "", "").Content) + " " + strconv.FormatInt(l.notified.Load(), 10)
}

// versionMetadata is instance metadata with only a "version" key.
type versionMetadata string

func (v versionMetadata) Get(key string) (string, bool) {
	if key != "version" {
		return "", false
	}
	return string(v), true
}

func TestRolloutFollowsInstances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var instances sync.Map
		var looks atomic.Int64
		var changed func()
		s := newServiceOn(t, openEmbeddedDB(t), func(o *config.Options) {
			o.Places = config.Places{Observe: func(fn func()) { changed = fn }, Instances: func(_ string, each func(string, string, config.Metadata)) {
				looks.Add(1)
				for ip, v := range instances.Range {
					address, _ := ip.(string)
					metadata, _ := v.(versionMetadata)
					each(address, "DEFAULT", metadata)
				}
			}}
		})
		defer st.Go(t, s.FollowPlaces)()
		instances.Store("10.0.0.1", versionMetadata("2"))
		publish(t, s, config.Publish{Key: app, Content: "a"})
		one, two := listenAt(s, "10.0.0.1"), listenAt(s, "10.0.0.2")
		after := func(what string, d time.Duration, want string) {
			t.Helper()
			changed()
			time.Sleep(d)
			st.Equal(t, what, one.state(t, s)+", "+two.state(t, s), want)
		}
		publish(t, s, config.Publish{Key: app, Content: "b", BetaIPs: "label:version=2"})
		after("at once", 0, "b 1, a 0")
		instances.Store("10.0.0.2", versionMetadata("2"))
		after("registered", time.Second, "b 1, b 1")
		instances.Store("10.0.0.2", versionMetadata("1"))
		after("relabelled", time.Second, "b 1, a 2")
		instances.Delete("10.0.0.1")
		after("restarting", 30*time.Second, "b 1, a 2")
		after("gone", time.Minute, "a 2, a 2")
		st.Must(t, s.RemoveBeta(t.Context(), app, config.Author{}))
		time.Sleep(time.Second)
		looks.Store(0)
		after("ended", time.Minute, "a 2, a 2")
		st.Equal(t, "looks without a rollout", looks.Load(), 0)
	})
}
