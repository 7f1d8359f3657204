package nodetest_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/service/config"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
	"github.com/pharos-registry/pharos/test/support/need"
)

const (
	autoRollout     = guardedKey + "&expect=any&content=2&seconds=30&betaIps=count:auto"
	guardedIncrease = "POST /v3/console/ext/config/gray/widen"
	autoResume      = guardedKey + "&seconds=30&betaIps=127.0.0.1,count:auto"
	requireApproval = "PUT /v3/admin/cs/draft/policy?namespaceId=shop&approvers="
	writePermission = " /v1/auth/permissions?role=bob&resource=shop:*:*&action=rw"
)

// newAutoLab returns a lab with two instances, and the token of a user who may write in its namespace.
func newAutoLab(t *testing.T, size int) (l *guardLab, developer string) {
	t.Helper()
	l = newGuardLab(t, size)
	developer = addReader(t, l.node, l.admin, "bob")
	l.send("POST" + writePermission)
	l.startApp(l.node, "127.0.0.1", 80)
	l.startApp(l.node, "127.0.0.2", 80)
	return l, developer
}

func (l *guardLab) otherFollower() *nodetest.Member {
	return l.Nodes[slices.IndexFunc(l.Nodes, func(m *nodetest.Member) bool { return m != l.leader && m != l.node })]
}

func (l *guardLab) contentAt(ip string) string {
	_, content := l.node.Get("/v1/cs/configs", query("tenant", "shop", "group", "G", "dataId", "orders.yaml"), "accessToken", l.admin, "X-Forwarded-For", ip)
	return content
}

func (l *guardLab) awaitPromotion(within time.Duration) {
	l.t.Helper()
	l.awaitStatus(within, `"state":"promoted"`)
	expectPhrases(l.t, l.send(guardedStatus), `"state":"none"`)
	st.Equal(l.t, "content of a new client", l.contentAt("127.0.0.9"), "2")
}

// sendWithApproval checks that the author's request is denied, and then proposes and approves it.
func (l *guardLab) sendWithApproval(author, request, params string) {
	l.t.Helper()
	if status, body := callAs(l.t, l.node, author, request+params); status != http.StatusForbidden {
		l.t.Fatalf("%s without approval: %d %s", request, status, body)
	}
	var response struct {
		Data struct{ DraftID string }
	}
	st.Must(l.t, json.Unmarshal([]byte(sendAs(l.t, l.node, author, request+"/propose"+params)), &response))
	faketime.Pass(35 * time.Second)
	st.Equal(l.t, "content before the approval", l.contentAt("127.0.0.2"), "1")
	expectPhrases(l.t, l.send("GET /v3/admin/cs/draft?draftId="+response.Data.DraftID), "promote without another approval")
	l.send("POST /v3/admin/cs/draft/approve?draftId=" + response.Data.DraftID)
}

func TestAutomaticRolloutSurvivesANodeFailure(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*guardLab){
		"the leader dies":            func(l *guardLab) { l.leader.Crash() },
		"a follower is unresponsive": func(l *guardLab) { isolate(l.Lab, l.otherFollower()) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, developer := newAutoLab(t, 3)
				sendAs(t, l.node, developer, guardedPublish+autoRollout)
				l.awaitStatus(20*time.Second, "share:50")
				fail(l)
				l.awaitPromotion(90 * time.Second)
			})
		})
	}
}

func TestFailingCanaryIsRolledBackWhileAFollowerIsUnresponsive(t *testing.T) {
	t.Parallel()
	for _, onFollower := range []bool{false, true} {
		t.Run(fmt.Sprint("connected to that follower=", onFollower), func(t *testing.T) {
			if !onFollower {
				need.Long(t)
			}
			var down atomic.Bool
			app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if down.Load() {
					w.WriteHeader(http.StatusServiceUnavailable)
				}
			}))
			defer app.Close()
			synctest.Test(t, func(t *testing.T) {
				l := newGuardLab(t, 3)
				home := l.node
				if onFollower {
					home = l.otherFollower()
				}
				l.startApp(home, "127.0.0.1", app.Listener.Addr().(*net.TCPAddr).Port)
				l.send(guardedPublish + strings.Replace(autoRollout, "seconds=30", "seconds=300", 1) + "&healthPath=/health")
				l.awaitStatus(15*time.Second, `"verdict":"healthy"`)
				isolate(l.Lab, l.otherFollower())
				faketime.Pass(5 * time.Second)
				down.Store(true)
				l.awaitStatus(15*time.Second, `"verdict":"failing"`)
				l.awaitStatus(20*time.Second, `"state":"rolledBack"`)
				expectPhrases(t, l.send(guardedStatus), `"recovery":{"addresses":"127.0.0.1"`)
			})
		})
	}
}

func TestUnobservableRolloutStartsPaused(t *testing.T) {
	t.Parallel()
	var fixed atomic.Bool
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !fixed.Load() {
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer app.Close()
	synctest.Test(t, func(t *testing.T) {
		const start, resume = autoRollout + "&healthPath=/health", guardedKey + "&seconds=30&betaIps=count:auto,no-canary.invalid"
		l := newGuardLab(t, 3)
		l.startApp(l.node, "127.0.0.1", app.Listener.Addr().(*net.TCPAddr).Port)
		expectPhrases(t, l.send(guardedPublish+"/dry-run"+start), "rollout_unobservable", "does not serve this path", "context path", "!rollout_no_clients", `!"stages"`)
		l.send(guardedPublish + start)
		l.send(guardedIncrease + resume)
		expectPhrases(t, sendAs(t, l.otherFollower(), l.admin, guardedStatus), `"state":"paused"`, `"addresses":["no-canary.invalid"]`, "context path")
		st.Equal(t, "content while paused", l.contentAt("127.0.0.1"), "1")

		fixed.Store(true)
		expectPhrases(t, l.send(guardedIncrease+"/dry-run"+resume), `"after":"1/1, 1/1, 1/1"`, "first_stage_whole_service", "!share an address", "!rollout_unobservable", "!rollout_untried")
		l.send(guardedIncrease + resume)
		expectPhrases(t, l.send(guardedStatus), `"addresses":["127.0.0.1"]`)
		l.awaitPromotion(45 * time.Second)
	})
}

func TestOneApprovalCoversAnAutomaticRollout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, developer := newAutoLab(t, 1)
		l.send(requireApproval)
		l.sendWithApproval(developer, guardedPublish, autoRollout)
		l.awaitPromotion(45 * time.Second)
	})
}

// A pause lasts until a user resumes the rollout, which requires an approval like any other step.
func TestAutomaticRolloutPausesAndResumes(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ request, undo, message string }{
		"approvals are enabled":       {request: requireApproval, message: "approv"},
		"the author loses permission": {"DELETE" + writePermission, "POST" + writePermission, "no longer has write permission"},
		"a user pauses it":            {request: "POST /v3/console/ext/config/rollout/halt" + guardedKey, message: "a user paused it"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, developer := newAutoLab(t, 1)
				sendAs(t, l.node, developer, guardedPublish+autoRollout)
				l.send(tt.request)
				l.awaitStatus(20*time.Second, `"state":"paused"`)
				expectPhrases(t, l.send(guardedStatus), `"state":"held"`, `"share":0`, tt.message)
				if tt.undo != "" {
					l.send(tt.undo)
				}
				l.send(requireApproval)
				l.sendWithApproval(developer, guardedIncrease, autoResume)
				l.awaitPromotion(45 * time.Second)
			})
		})
	}
}

// The later rollout has the same content and clients, and comes from an API that does not reset a guard.
func TestRecreatedConfigInheritsNoAutomaticRollout(t *testing.T) {
	t.Parallel()
	for name, recreate := range map[string]func(*guardLab){
		"config": func(l *guardLab) {
			faketime.Pass(3 * time.Second)
			l.send(guardedPublish + guardedKey + "&expect=any&content=1")
		},
		"namespace": func(l *guardLab) {
			l.send("DELETE /v1/console/namespaces?namespaceId=shop")
			l.createShop()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newGuardLab(t, 1)
				l.send(guardedPublish + autoRollout + ",127.0.0.1")
				faketime.Pass(5 * time.Second)
				l.send("DELETE /v3/admin/cs/config" + guardedKey)
				recreate(l)
				l.startApp(l.node, "127.0.0.1", 80)
				l.node.Call(http.MethodPost, "/v1/cs/configs", query("tenant", "shop", "group", "G", "dataId", "orders.yaml", "content", "2"), "accessToken", l.admin, "betaIps", "127.0.0.1")
				faketime.Pass(45 * time.Second)
				st.Equal(t, "contents", []string{l.contentAt("127.0.0.1"), l.contentAt("127.0.0.2")}, []string{"2", "1"})
				st.Equal(t, "the status has progress", strings.Contains(l.send(guardedStatus), `"progress"`), false)
			})
		})
	}
}

// The undo comes before the leader has noticed the rollback.
func TestUndoneRollbackInheritsNoAutomaticRollout(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		running  time.Duration
		approval bool
	}{
		"the leader has seen the rollout": {running: 3 * time.Second},
		"the leader has not seen it":      {},
		"the undo is approved":            {approval: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, developer := newAutoLab(t, 1)
				l.send(guardedPublish + autoRollout + ",127.0.0.1")
				faketime.Pass(tt.running)
				l.send("DELETE /v3/console/ext/config/gray" + guardedKey + "&name=beta")
				params := "?ids=" + historyOf(t, l.Lab, l.admin, "config")[0].ID
				if tt.approval {
					l.send(requireApproval)
					var response struct {
						Data struct{ DraftID string }
					}
					st.Must(t, json.Unmarshal([]byte(sendAs(t, l.node, developer, "POST /v3/console/ext/timeline/undo/propose"+params)), &response))
					l.send("POST /v3/admin/cs/draft/approve?draftId=" + response.Data.DraftID)
				} else {
					l.send("POST /v3/console/ext/timeline/undo" + params)
				}
				faketime.Pass(45 * time.Second)
				st.Equal(t, "contents", []string{l.contentAt("127.0.0.1"), l.contentAt("127.0.0.2")}, []string{"2", "1"})
				expectPhrases(t, l.send(guardedStatus), `!"progress"`)
			})
		})
	}
}

// Until its next check, the leader cannot tell an undone step from a step that it has yet to perform.
func TestUndoneStepMakesTheRolloutManual(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, _ := newAutoLab(t, 1)
		l.send(guardedPublish + autoRollout + ",127.0.0.1")
		for deadline := time.Now().Add(time.Minute); !strings.Contains(l.send(guardedStatus), "share:50") && time.Now().Before(deadline); {
			faketime.Pass(250 * time.Millisecond)
		}
		l.send("POST /v3/console/ext/timeline/undo?ids=" + historyOf(t, l.Lab, l.admin, "config")[0].ID)
		faketime.Pass(45 * time.Second)
		expectPhrases(t, l.send(guardedStatus), `"addresses":["127.0.0.1"]`, `"guard":{"action":"back"}`, `!"progress"`)
		st.Equal(t, "contents", []string{l.contentAt("127.0.0.1"), l.contentAt("127.0.0.2")}, []string{"2", "1"})
	})
}

// A 1.x client is not listed as a listener while it handles a change to another config.
func TestCanarySelectionWaitsForTheNextLongPoll(t *testing.T) {
	t.Parallel()
	const start = guardedPublish + guardedKey + "&expect=any&content=2&betaIps="
	for name, tt := range map[string]struct {
		request, want     string
		running, hasOther bool
	}{
		"start by count":       {request: start + "count:1", want: `["127.0.0.1"]`},
		"start with two":       {request: start + "count:2", hasOther: true, want: `"127.0.0.1"`},
		"start with a canary":  {request: guardedPublish + autoRollout, want: `["127.0.0.1"]`},
		"keep the same count":  {request: guardedIncrease + guardedKey + "&betaIps=count:1", running: true, hasOther: true, want: `["127.0.0.1"]`},
		"resume with a canary": {request: guardedIncrease + autoResume, running: true, hasOther: true, want: `["127.0.0.1"]`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, content := newGuardLab(t, 1), "1"
				l.send("POST /v1/ns/instance?namespaceId=shop&groupName=G&serviceName=orders&ip=127.0.0.1&port=80")
				if tt.hasOther {
					l.startApp(l.node, "127.0.0.2", 80)
				}
				if tt.running {
					l.send(guardedPublish + guardedCanary + "&guard=back")
					content = "2"
				}
				var poll sync.WaitGroup
				defer poll.Wait()
				poll.Go(func() {
					time.Sleep(2 * time.Second)
					l.node.Call(http.MethodPost, "/v1/cs/configs/listener", query("Listening-Configs", "orders.yaml\x02G\x02"+config.Digest(content)+"\x02shop\x01"),
						"accessToken", l.admin, "X-Forwarded-For", "127.0.0.1", "Long-Pulling-Timeout", "10000")
				})
				l.send(tt.request)
				expectPhrases(t, l.send(guardedStatus), tt.want)
				st.Equal(t, "content of the 1.x client", l.contentAt("127.0.0.1"), "2")
			})
		})
	}
}

func TestRepairReachesALongPollOnAFollower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const content, changed = "pool: 20", "orders.yaml%02G%02shop%01"
		l := newGuardLab(t, 3)
		poll := func(ip, agent, has string) <-chan string {
			result := make(chan string, 1)
			go func() {
				_, body := l.node.Call(http.MethodPost, "/v1/cs/configs/listener", query("Listening-Configs", "orders.yaml\x02G\x02"+config.Digest(has)+"\x02shop\x01"),
					"accessToken", l.admin, "X-Forwarded-For", ip, "User-Agent", agent, "Long-Pulling-Timeout", "30000")
				result <- strings.TrimSpace(body)
			}()
			faketime.Pass(time.Second)
			return result
		}
		l.send(guardedPublish + guardedKey + "&expect=any&content=" + content)
		java, other := poll("127.0.0.1", "Java/17", content), poll("127.0.0.2", "Nacos-Go-Client:v1.1.4", content)
		expectPhrases(t, sendAs(t, l.leader, l.admin, "POST /v3/console/ext/config/repair"+guardedKey), `"clients":1`)
		st.Equal(t, "poll at the start of the repair", <-java, changed)
		st.Equal(t, "contents", []string{l.contentAt("127.0.0.1"), l.contentAt("127.0.0.2")}, []string{content + "\n", content})
		st.Equal(t, "poll at the end of the repair", <-poll("127.0.0.1", "Java/17", content+"\n"), changed)
		st.Equal(t, "final content", l.contentAt("127.0.0.1"), content)
		st.Equal(t, "poll of another SDK", <-other, "")
	})
}
