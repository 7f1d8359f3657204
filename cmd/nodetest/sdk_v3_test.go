package nodetest_test

import (
	"encoding/json"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func expectContains(t *testing.T, p message.Payload, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if all := p.Type + " " + string(p.Body); !strings.Contains(all, text) {
			t.Errorf("%s lacks %s", all, text)
		}
	}
}

func (s *sdk) lock(operation, owner string) message.Payload {
	s.t.Helper()
	return s.request("LockOperationRequest", `{"lockOperationEnum":"`+operation+`","lockInstance":{"key":"job","lockType":"REENTRANT","owner":"`+owner+
		`","expiredTime":600000,"waitTime":9223372036854775807}}`)
}

// fencingToken returns the fencing token in a lock response, or 0 if the lock was not granted.
func fencingToken(t *testing.T, p message.Payload) int64 {
	t.Helper()
	var a struct {
		Success    bool
		LockResult struct{ FencingToken int64 }
	}
	if err := json.Unmarshal(p.Body, &a); err != nil || !a.Success {
		t.Errorf("%s: %v", p.Body, err)
	}
	return a.LockResult.FencingToken
}

func (s *sdk) fuzzyWatch(of, pattern, known string) message.Payload {
	s.t.Helper()
	return s.request(of+"FuzzyWatchRequest", `{"watchType":"WATCH","groupKeyPattern":"`+pattern+`","receivedGroupKeys":[`+known+`]}`)
}

func TestAbilitiesByVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 1)
		for _, c := range []struct{ setup, more, flag string }{
			{`"clientVersion":"Nacos-Java-Client:v3.0.3","abilityTable":{}`, `,"fuzzyWatch":true,"lock":true,"mcp":true`, `"allIps"`},
			{`"clientVersion":"repackaged","abilityTable":{"lock":true}`, `,"fuzzyWatch":true,"lock":true,"mcp":true`, `"allIps"`},
			{`"clientVersion":"Nacos-Java-Client:v2.5.1","abilityTable":{}`, ``, `"allIPs"`},
		} {
			s, ack := dialAs(t, l, l.Nodes[0], "naming", c.setup)
			expectContains(t, ack, `{"supportPersistentInstanceByGrpc":true`+c.more+`}`)
			expectContains(t, s.request("SubscribeServiceRequest", serviceRequest("s", `"subscribe":true`)), c.flag)
			expectContains(t, s.nextPush(), c.flag)
			expectContains(t, s.request("QueryAgentCardRequest", `{}`), `"errorCode":302`, "not supported")
			s.close()
		}
	})
}

// Three clients on three nodes race for a lock, and the losers are notified of its release.
func TestLockHasOneHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		var clients [3]*sdk
		for i, m := range l.Nodes {
			clients[i] = dial(t, l, m, "lock")
			defer clients[i].close()
		}
		var last int64
		for range 5 {
			var tokens [3]int64
			var race sync.WaitGroup
			for i, s := range clients {
				race.Go(func() { tokens[i] = fencingToken(t, s.lock("ACQUIRE", strconv.Itoa(i))) })
			}
			race.Wait()
			won := max(tokens[0], tokens[1], tokens[2])
			if won <= last || won != tokens[0]+tokens[1]+tokens[2] {
				t.Fatalf("tokens %v after %d", tokens, last)
			}
			last = won
			for i, s := range clients {
				expectContains(t, s.lock("RELEASE", strconv.Itoa(i)), `"result":`+strconv.FormatBool(tokens[i] == won))
			}
			for i, s := range clients {
				if tokens[i] != won {
					s.waitForPush(`"lockKey":"job","lockType":"REENTRANT","owner":"` + strconv.Itoa(i) + `","notificationType":"AVAILABLE"`)
				}
			}
		}
	})
}

func TestLockOutlivesNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 3)
		on := func(m *nodetest.Member, operation, owner string) message.Payload {
			s := dial(t, l, m, "lock")
			defer s.close()
			return s.lock(operation, owner)
		}
		first := l.Nodes[0]
		first.Tune(func(s *settings.Settings) { s.Cluster.Standalone = true })
		first.Start()
		synctest.Wait()
		token := fencingToken(t, on(first, "ACQUIRE", "a"))
		first.Tune(nil)
		held := func(when string) {
			for _, m := range l.Nodes {
				if m.Node != nil && (fencingToken(t, on(m, "ACQUIRE", "b")) != 0 || fencingToken(t, on(m, "RENEW", "a")) != token) {
					t.Fatalf("%s: the lock is lost on %s", when, m.Addr())
				}
			}
		}
		// The data of a standalone server reaches the other members as a snapshot.
		for _, when := range []string{"after a snapshot", "after a restart"} {
			for _, m := range l.Nodes {
				m.Stop()
			}
			for _, m := range l.Nodes {
				m.Start()
			}
			l.Ready()
			held(when)
			l.Nodes[waitForLeader(t, l)].Crash()
			waitForLeader(t, l)
			faketime.Pass(time.Second)
			held(when + " and a change of leader")
		}
		m := l.Nodes[waitForLeader(t, l)]
		on(m, "RELEASE", "a")
		if next := fencingToken(t, on(m, "ACQUIRE", "b")); next <= token {
			t.Errorf("token %d after %d", next, token)
		}
		for _, other := range l.Nodes {
			if other != m && other.Node != nil {
				other.Crash()
			}
		}
		faketime.Pass(10 * time.Second)
		expectContains(t, on(m, "RENEW", "b"), "ErrorResponse", "no leader")
	})
}

func TestFuzzyWatchResumesOnAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		old, next, w := dial(t, l, l.Nodes[0], "naming"), dial(t, l, l.Nodes[0], "naming"), dial(t, l, l.Nodes[1], "naming")
		defer next.close()
		w.fuzzyWatch("Naming", "public>>*>>*", "")
		old.register("old", "10.2.0.1")
		expectContains(t, w.nextPush(), `"ADD_SERVICE"`, `"public@@DEFAULT_GROUP@@old"`)
		w.close()
		old.close()
		next.register("next", "10.2.0.2")
		l.Eventually(time.Minute, func() bool { return countHosts(t, l.Nodes[2], "old") == 0 && countHosts(t, l.Nodes[2], "next") == 1 })

		w = dial(t, l, l.Nodes[2], "naming")
		defer w.close()
		w.fuzzyWatch("Naming", "public>>*>>*", `"public@@DEFAULT_GROUP@@old"`)
		expectContains(t, w.nextPush(), "DIFF_SYNC", `"ADD_SERVICE","serviceKey":"public@@DEFAULT_GROUP@@next"`, `"DELETE_SERVICE","serviceKey":"public@@DEFAULT_GROUP@@old"`)
		expectContains(t, w.nextPush(), "NamingFuzzyWatchChangeNotifyRequest", "DELETE_SERVICE", "@@old")
	})
}

func TestPermissionsAndLimitsOfWatchesAndLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 1)
		m := l.Nodes[0]
		m.Tune(func(s *settings.Settings) {
			s.Auth.Enabled, s.Auth.AdminPassword, s.Config.FuzzyPatterns, s.Config.FuzzyMatches = settings.Yes, "the-first-one", 1, 1
		})
		m.Start()
		l.Ready()
		token := login(t, m, "nacos", "the-first-one")
		post(t, m, "/v1/auth/users", token, url.Values{"username": {"ann"}, "password": {"password-ann"}})
		post(t, m, "/v1/auth/roles", token, url.Values{"username": {"ann"}, "role": {"R"}})
		post(t, m, "/v1/auth/permissions", token, url.Values{"role": {"R"}, "resource": {":g:config/mine"}, "action": {"r"}})
		ann, admin := dial(t, l, m, "config"), dial(t, l, m, "config")
		defer admin.close()
		ann.header, admin.header = map[string]string{"accessToken": login(t, m, "ann", "password-ann")}, map[string]string{"accessToken": token}

		expectContains(t, ann.fuzzyWatch("Config", "dev>>*>>*", ""), `"errorCode":403`)
		expectContains(t, ann.fuzzyWatch("Config", "public>>*>>*", ""), `"errorCode":0`)
		for _, id := range []string{"hidden", "mine"} {
			admin.mustRequest("ConfigPublishRequest", `{"dataId":"`+id+`","group":"g","content":"x"}`)
		}
		expectContains(t, ann.nextPush(), `"mine+g+public"`)

		expectContains(t, ann.lock("ACQUIRE", "a"), "LockOperationResponse", `"errorCode":403`)
		post(t, m, "/v1/auth/permissions", token, url.Values{"role": {"R"}, "resource": {"public:*:lock/job*"}, "action": {"w"}})
		expectContains(t, ann.lock("ACQUIRE", "a"), `"result":true`)
		expectContains(t, admin.lock("RELEASE", "a"), `"result":false`)

		expectContains(t, admin.fuzzyWatch("Config", "public>>g>>*", ""), "ConfigFuzzyWatchResponse", `"errorCode":50310`)
		ann.close()
		faketime.Pass(time.Second)
		expectContains(t, admin.fuzzyWatch("Config", "public>>g>>*", ""), "ConfigFuzzyWatchResponse", `"errorCode":50311`)
	})
}
