package nodetest_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// listOnly gives the nodes a member list that omits all other nodes, from their next start.
func listOnly(nodes ...*nodetest.Member) {
	var list []string
	for _, m := range nodes {
		list = append(list, m.Addr())
	}
	for _, m := range nodes {
		m.Tune(func(s *settings.Settings) { s.Cluster.MemberList = list })
	}
}

func TestEmptyNodesWaitForTheNodeWithData(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const read = "GET /v1/cs/configs?dataId=a&group=G"
		l := nodetest.Cluster(t, 3)
		survivor, empty := l.Nodes[2], l.Nodes[:2]
		publish(t, survivor, "a", "1")
		survivor.Stop()
		eraseEach(t, empty...)
		startEach(empty...)
		faketime.Pass(time.Minute)
		for _, m := range empty {
			expectStatusOf(t, m, read, http.StatusServiceUnavailable)
			expectStatusOf(t, m, "GET "+listPath+"x", http.StatusServiceUnavailable)
			expectStatusOf(t, m, "GET "+probePath, http.StatusInternalServerError)
		}

		survivor.Start()
		faketime.Pass(30 * time.Second)
		for _, m := range l.Nodes {
			expectStatusOf(t, m, read, http.StatusServiceUnavailable)
			waitForText(l, m, 0, doctorPath, true, "1 of 3 voting nodes are reachable and have their Raft log")
		}
	})
}

func TestFirstStartWithALateMember(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 3)
		startEach(l.Nodes[1:]...)
		faketime.Pass(time.Minute)
		expectStatusOf(t, l.Nodes[1], "GET "+probePath, http.StatusInternalServerError)
		l.Nodes[0].Start()
		l.Ready()
		publish(t, l.Nodes[0], "a", "1")
		expectConfig(t, l.Nodes[2], "a", "1")
	})
}

// The test follows the advice in the log.
func TestFirstStartWithoutAMember(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.New(t, 3)
		present, absent := l.Nodes[:2], l.Nodes[2]
		file, err := os.Create(filepath.Join(t.TempDir(), "log"))
		st.Must(t, err)
		t.Cleanup(func() { st.Must(t, file.Close()) })
		present[1].LogTo(file)
		startEach(present...)
		faketime.Pass(time.Minute)
		log, err := os.ReadFile(file.Name())
		st.Must(t, err)
		st.Equal(t, "messages that name the missing member", strings.Count(string(log), `new cluster" missing=`+absent.Addr()+" "), 1)

		listOnly(present...)
		for _, m := range present {
			m.Stop()
			m.Start()
		}
		l.Ready()
		publish(t, present[0], "a", "1")

		absent.Tune(func(s *settings.Settings) { s.Cluster.Join = []string{present[0].Addr()} })
		absent.Start()
		l.Ready()
		expectConfig(t, absent, "a", "1")
	})
}
