package node

import (
	"context"
	"encoding/base64"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// failWrites makes the writes of a config fail until resume is called.
func (s *shopNode) failWrites(key config.Key) (resume func()) {
	var resumed atomic.Bool
	s.interceptWrites(func(k config.Key, write func() error) error {
		if k != key || resumed.Load() {
			return write()
		}
		time.Sleep(time.Second) // lets the change set's other writes finish
		return persistence.ErrUnavailable
	})
	return func() { resumed.Store(true) }
}

func TestRetriedChangeSetHasOneEvent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newShopNode(t)
		var failed atomic.Bool
		f.observeWrites(func(ctx context.Context, op persistence.Op, next store.Next) (persistence.Result, error) {
			if put, ok := op.(persistence.PutDocument); ok && put.Kind == "change set" && put.Body == "" && !failed.Swap(true) {
				return persistence.Result{}, persistence.ErrUnavailable // simulates the loss of the leader
			}
			return next.Write(ctx, op)
		})
		f.wantError("bob", applyRequest("new"), "the server will complete them")
		f.run(f.config.journal.Run)
		time.Sleep(time.Minute)
		st.Equal(t, "sets in the journal", f.pendingChangeSets(), 0)
		st.Equal(t, "events", describeEvents(f.events("ann", "kinds=change+set")), "bob update change set shop/apply")
		f.stop()
	})
}

// An interrupted change set has written rules that the stored intentions do not list. Saving the
// intentions would make the change set fail and orphan these rules.
func TestIntentionsWaitForAnInterruptedSet(t *testing.T) {
	t.Parallel()
	const intentions = "PUT /v3/admin/governance/intention?namespaceId=shop&allow=app:other&serviceName="
	for name, begin := range map[string]func(*shopNode, *preparedChange){
		"draft": func(f *shopNode, p *preparedChange) {
			f.failWrites(p.Keys[1])
			f.mustSucceed("bob", f.submit(p), nil)
		},
		"restore": func(f *shopNode, p *preparedChange) {
			f.mustSucceed("ann", p.request, nil)
			file, err := f.operations.backups.Create(f.t.Context())
			st.Must(f.t, err)
			f.mustDo("DELETE /v3/admin/governance/intention?namespaceId=shop&serviceName=pay")
			f.failWrites(p.Keys[1])
			f.wantError("ann", request{line: "POST /v3/console/ext/timemachine/restore?namespaceId=shop&backup=" + file.Name}, "the server will complete them")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newShopNode(t)
				p := f.prepare("intentions")
				begin(f, p)
				f = f.restart()
				st.Equal(t, "rules after the interruption", p.changed(f), [2]bool{true, false})
				f.wantError("ann", request{line: intentions + "pay"}, "other changes are being applied")
				f.mustDo(intentions + "unrelated")
				f.run(f.config.journal.Run)
				time.Sleep(time.Minute)
				st.Equal(t, "rules", p.changed(f), [2]bool{true, true})
				st.Equal(t, "intentions", f.hasIntentions(), true)
				f.stop()
			})
		})
	}
}

func TestChangeRequestWaitsForInterruptedIntentionSave(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newShopNode(t)
		p := f.prepare("intentions")
		var d changerequest.Request
		f.mustSucceed("ann", request{line: strings.Replace(p.line, "dubbo=a,b", "dubbo=c", 1)}.proposed(), &d)
		resume := f.failWrites(p.Keys[1])
		f.wantError("ann", p.request, "the server will complete them")
		f.run(f.governance.changeRequests.Run)
		f.mustSucceed("bob", request{line: "POST /v3/admin/cs/draft/approve?draftId=" + d.ID}, nil)
		resume()
		f.run(f.config.journal.Run)
		time.Sleep(time.Minute)
		st.Equal(t, "rules of the save", p.changed(f), [2]bool{true, true})
		f.mustSucceed("ann", request{line: "GET /v3/admin/cs/draft?draftId=" + d.ID}, &d)
		st.Equal(t, "state of the draft", d.State, changerequest.Outdated)
		f.stop()
	})
}

func TestInterruptedChangeRequestReportsMissingKey(t *testing.T) {
	t.Parallel()
	oldKey, newKey := []byte(strings.Repeat("1", 32)), []byte(strings.Repeat("2", 32))
	set := shopSettings(t.TempDir())
	set.Config.EncryptionKey = base64.StdEncoding.EncodeToString(oldKey)
	synctest.Test(t, func(t *testing.T) {
		f := openShopNode(t, set)
		p := f.prepare("apply")
		f.failWrites(p.Keys[1])
		f.mustSucceed("bob", f.submit(p), nil)
		f.stop()

		set.Config.EncryptionKey = base64.StdEncoding.EncodeToString(newKey)
		f = openShopNode(t, set)
		f.run(f.config.journal.Run, f.governance.changeRequests.Run, f.alarms.service.Run)
		time.Sleep(3 * time.Minute)
		reason := "encrypted with the key " + seal.KeyOf(oldKey).ID + ", which this node lacks; add that key to pharos.config.encryption.old-keys"
		for _, line := range []string{"GET /v3/admin/governance/alarm/list", "GET /v3/admin/core/doctor"} {
			if _, body := f.sendAs("ann", request{line: line}); !strings.Contains(body, "change_set_stuck") || !strings.Contains(body, reason) {
				t.Errorf("%s does not name the key: %s", line, body)
			}
		}
		var later changerequest.Request
		f.mustSucceed("ann", formRequest("POST /v3/console/ext/config/apply", "namespaceId", "shop", "content", `[{"groupName":"G","dataId":"c","expect":"any","content":"new"}]`).proposed(), &later)
		f.wantError("bob", request{line: "POST /v3/admin/cs/draft/approve?draftId=" + later.ID}, reason)
		f.wantError("ann", request{line: "PUT /v3/admin/governance/intention?namespaceId=shop&serviceName=pay&allow=app:web"}, reason)
		f.stop()

		set.Config.EncryptionOldKeys = []string{base64.StdEncoding.EncodeToString(oldKey)}
		f = openShopNode(t, set)
		f.run(f.config.journal.Run, f.governance.changeRequests.Run, f.alarms.service.Run)
		time.Sleep(3 * time.Minute)
		_, firing := f.sendAs("ann", request{line: "GET /v3/admin/governance/alarm/list"})
		st.Equal(t, "still stuck: "+firing, strings.Contains(firing, "change_set_stuck"), false)
		st.Equal(t, "the interrupted draft", p.changed(f), [2]bool{true, true})
		st.Equal(t, "the later draft", f.config.service.MD5(st.Config("shop", "c"), ""), config.Digest("new"))
		f.stop()
	})
}
