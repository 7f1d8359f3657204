package node

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/governance/rules"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// changeMethods lists the APIs that write change sets. Each function takes a node whose namespace
// shop has the configs a and b, and returns a request and the two configs that it changes. The Git
// mirror uses the "apply" endpoint.
var changeMethods = map[string]func(f *shopNode) (request, [2]config.Key){
	"apply": func(*shopNode) (request, [2]config.Key) { return applyRequest("new"), shopConfigKeys() },
	"import": func(f *shopNode) (request, [2]config.Key) {
		var b bytes.Buffer
		parts := multipart.NewWriter(&b)
		file, err := parts.CreateFormFile("file", "configs.zip")
		st.Must(f.t, err)
		archive := zip.NewWriter(file)
		for _, name := range []string{"G/a", "G/b"} {
			w, err := archive.Create(name)
			st.Must(f.t, err)
			_, _ = io.WriteString(w, "new")
		}
		st.Must(f.t, errors.Join(archive.Close(), parts.Close()))
		return request{"POST /v3/console/cs/config/import?namespaceId=shop&policy=OVERWRITE", parts.FormDataContentType(), b.Bytes()}, shopConfigKeys()
	},
	"clone": func(f *shopNode) (request, [2]config.Key) {
		var chosen []string
		for _, name := range []string{"a", "b"} {
			f.seedConfig("", name, "new")
			row, err := f.config.service.Detail(f.t.Context(), st.Config("", name))
			st.Must(f.t, err)
			chosen = append(chosen, fmt.Sprintf(`{"cfgId":%d}`, row.ID))
		}
		return request{"POST /v3/console/cs/config/clone?targetNamespaceId=shop&policy=OVERWRITE", "application/json", []byte("[" + strings.Join(chosen, ",") + "]")}, shopConfigKeys()
	},
	"bulk": func(f *shopNode) (request, [2]config.Key) {
		var plan struct{ PlanID string }
		f.mustSucceed("ann", formRequest("POST /v3/console/ext/bulk/plan", "namespaceId", "shop", "action", "config.delete", "selection", configSelection("a", "b")), &plan)
		return request{line: "POST /v3/console/ext/bulk/" + plan.PlanID + "/apply"}, shopConfigKeys()
	},
	"restore": func(f *shopNode) (request, [2]config.Key) {
		file, err := f.operations.backups.Create(f.t.Context())
		st.Must(f.t, err)
		f.mustSucceed("ann", applyRequest("bad"), nil)
		return request{line: "POST /v3/console/ext/timemachine/restore?namespaceId=shop&backup=" + file.Name}, shopConfigKeys()
	},
	"undo": func(f *shopNode) (request, [2]config.Key) {
		f.mustSucceed("ann", applyRequest("bad"), nil)
		return request{line: "POST /v3/console/ext/timeline/undo?ids=" + f.events("ann", "kinds=change+set")[0].ID}, shopConfigKeys()
	},
	"intentions": func(*shopNode) (request, [2]config.Key) {
		return request{line: "PUT /v3/admin/governance/intention?namespaceId=shop&serviceName=pay&mode=enforce&allow=app:web&dubbo=a,b"},
			[2]config.Key{rules.DubboAccess("shop", "a"), rules.DubboAccess("shop", "b")}
	},
	"rule": func(*shopNode) (request, [2]config.Key) { // a rule is a single config
		k := st.Config("shop", "pay-flow-rules")
		return formRequest("POST /v3/admin/governance/rule", "namespaceId", "shop", "groupName", "G", "dataId", k.DataID, "expect", "absent",
			"content", `[{"resource":"/pay","count":5}]`), [2]config.Key{k, k}
	},
}

func shopConfigKeys() [2]config.Key {
	return [2]config.Key{st.Config("shop", "a"), st.Config("shop", "b")}
}

func applyRequest(content string) request {
	return formRequest("POST /v3/console/ext/config/apply", "namespaceId", "shop", "content",
		fmt.Sprintf(`[{"groupName":"G","dataId":"a","expect":"any","content":%[1]q},{"groupName":"G","dataId":"b","expect":"any","content":%[1]q}]`, content))
}

// preparedChange is a request that has not been sent yet, with the keys and current MD5s of the
// configs that it will change.
type preparedChange struct {
	request

	Keys   [2]config.Key
	Before [2]string
}

func (s *shopNode) prepare(changeMethod string) *preparedChange {
	s.t.Helper()
	s.seedConfig("shop", "a", "old")
	s.seedConfig("shop", "b", "old")
	p := &preparedChange{}
	p.request, p.Keys = changeMethods[changeMethod](s)
	p.Before = [2]string{s.config.service.MD5(p.Keys[0], ""), s.config.service.MD5(p.Keys[1], "")}
	return p
}

// changed reports, for each of the two configs, whether its MD5 differs from Before.
func (p *preparedChange) changed(f *shopNode) [2]bool {
	return [2]bool{f.config.service.MD5(p.Keys[0], "") != p.Before[0], f.config.service.MD5(p.Keys[1], "") != p.Before[1]}
}

// submit enables approvals in shop, submits p as a change request, and returns the request that
// approves it.
func (s *shopNode) submit(p *preparedChange) request {
	s.t.Helper()
	s.mustDo("PUT /v3/admin/cs/draft/policy?namespaceId=shop&approvers=")
	var d changerequest.Request
	s.mustSucceed("ann", p.proposed(), &d)
	s.run(s.governance.changeRequests.Run)
	return request{line: "POST /v3/admin/cs/draft/approve?draftId=" + d.ID}
}

// observeWrites passes all writes through fn, instead of through the function of an earlier call.
func (s *shopNode) observeWrites(fn storetest.Observer) {
	s.writeObserver = &fn
	latestOnly := storetest.Observer(func(ctx context.Context, op persistence.Op, next store.Next) (persistence.Result, error) {
		if s.writeObserver != &fn {
			return next.Write(ctx, op)
		}
		return fn(ctx, op, next)
	})
	s.store.Embedded.Observe(latestOnly)
	if s.store.Main != s.store.Embedded {
		s.store.Main.Observe(latestOnly)
	}
}

// interceptWrites routes every config publish and delete through fn, which calls write to perform
// the operation.
func (s *shopNode) interceptWrites(fn func(k config.Key, write func() error) error) {
	s.observeWrites(func(ctx context.Context, op persistence.Op, next store.Next) (r persistence.Result, err error) {
		var k config.Key
		switch o := op.(type) {
		case persistence.PublishConfig:
			k = o.ConfigKey
		case persistence.RemoveConfig:
			k = o.ConfigKey
		default:
			return next.Write(ctx, op)
		}
		err = fn(k, func() (err error) {
			r, err = next.Write(ctx, op)
			return err
		})
		return r, err
	})
}

func (s *shopNode) pendingChangeSets() int {
	open, err := s.store.embeddedDB.Documents(s.t.Context(), "change set")
	st.Must(s.t, err)
	return len(open)
}

func (s *shopNode) hasIntentions() bool {
	return s.naming.intentions.Covers(naming.Key{Namespace: "shop", Group: naming.DefaultGroup, Service: "pay"})
}

func forEachChangeMethod(t *testing.T, test func(t *testing.T, changeMethod string)) {
	t.Helper()
	t.Parallel()
	for changeMethod := range changeMethods {
		t.Run(changeMethod, func(t *testing.T) {
			t.Parallel()
			test(t, changeMethod)
		})
	}
}

func TestEveryChangeMethodRequiresApproval(t *testing.T) {
	forEachChangeMethod(t, func(t *testing.T, changeMethod string) {
		t.Helper()
		f := newShopNode(t)
		p := f.prepare(changeMethod)
		approval := f.submit(p)
		if _, resp := f.sendAs("ann", p.request); !strings.Contains(resp, "require approval") {
			t.Errorf("without a draft: %s", resp)
		}
		st.Equal(t, "changed before the approval", p.changed(f), [2]bool{})
		st.Equal(t, "intentions before the approval", f.hasIntentions(), false)
		f.mustSucceed("bob", approval, nil)
		st.Equal(t, "changed", p.changed(f), [2]bool{true, true})
		st.Equal(t, "intentions", f.hasIntentions(), changeMethod == "intentions")
	})
}

func TestEveryChangeMethodReportsFailedStep(t *testing.T) {
	forEachChangeMethod(t, func(t *testing.T, changeMethod string) {
		t.Helper()
		for _, reviewed := range []bool{false, true} {
			f := newShopNode(t)
			p := f.prepare(changeMethod)
			first := make(chan struct{})
			f.interceptWrites(func(k config.Key, write func() error) error {
				if k != p.Keys[1] {
					defer close(first)
					return write()
				}
				if p.Keys[0] != k { // after a failure, an import starts no more writes
					<-first
				}
				return persistence.ErrValue
			})
			user, r := "ann", p.request
			if reviewed {
				user, r = "bob", f.submit(p)
			}
			if _, resp := f.sendAs(user, r); !strings.Contains(resp, "is too long") {
				t.Errorf("reviewed %t: the answer does not tell of it: %s", reviewed, resp)
			}
			st.Equal(t, "changed", p.changed(f), [2]bool{changeMethod != "rule", false})
			st.Equal(t, "intentions without their rules", f.hasIntentions(), false)
			wait.Equal(t, "sets in the journal", 0, f.pendingChangeSets)
		}
	})
}

// crashEnv is the environment variable that passes the data directory, change method and approval
// flag to a child process.
const crashEnv = "PHAROS_TEST_DYING"

// crashAfterFirstWrite starts a change set and kills the current process after the first write.
func crashAfterFirstWrite(t *testing.T, dir, changeMethod string, reviewed bool) {
	t.Helper()
	f := openShopNode(t, shopSettings(dir))
	p := f.prepare(changeMethod)
	text, err := json.Marshal(p)
	st.Must(t, errors.Join(err, os.WriteFile(filepath.Join(dir, "prepared.json"), text, 0o600)))
	self, err := os.FindProcess(os.Getpid())
	st.Must(t, err)
	f.interceptWrites(func(k config.Key, write func() error) error {
		if k == p.Keys[0] {
			st.Must(t, errors.Join(write(), self.Kill()))
		}
		select {}
	})
	if reviewed {
		f.mustSucceed("bob", f.submit(p), nil)
	}
	f.mustSucceed("ann", p.request, nil)
}

func TestChangeSetCompletesAfterCrash(t *testing.T) {
	need.Process(t)
	if task := strings.Split(os.Getenv(crashEnv), "\n"); len(task) == 3 {
		crashAfterFirstWrite(t, task[0], task[1], task[2] == "true")
		return
	}
	self, err := os.Executable()
	st.Must(t, err)
	forEachChangeMethod(t, func(t *testing.T, changeMethod string) {
		t.Helper()
		for _, reviewed := range []bool{false, true} {
			dir := t.TempDir()
			child := exec.CommandContext(t.Context(), self, "-test.run=^TestChangeSetCompletesAfterCrash$")
			child.Env = append(os.Environ(), fmt.Sprint(crashEnv, "=", dir, "\n", changeMethod, "\n", reviewed))
			if out, err := child.CombinedOutput(); err == nil || len(out) > 0 {
				t.Fatalf("the process was not killed: %v\n%s", err, out)
			}
			var p preparedChange
			text, err := os.ReadFile(filepath.Join(dir, "prepared.json"))
			st.Must(t, errors.Join(err, json.Unmarshal(text, &p)))
			f := openShopNode(t, shopSettings(dir))
			st.Equal(t, "changed before the kill", p.changed(f), [2]bool{true, changeMethod == "rule"})
			f.run(f.config.journal.Run, f.governance.changeRequests.Run)
			wait.Equal(t, "sets in the journal", 0, f.pendingChangeSets)
			st.Equal(t, "changed", p.changed(f), [2]bool{true, true})
			st.Equal(t, "intentions", f.hasIntentions(), changeMethod == "intentions")
			for _, d := range f.governance.changeRequests.List(changerequest.Actor{}, "shop", true) {
				st.Equal(t, "the draft", d.State, changerequest.Applied)
			}
		}
	})
}

// A second save must wait. Otherwise, the rules that the interrupted save wrote would belong to no
// policy.
func TestIntentionsWaitForAnInterruptedSave(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	p := f.prepare("intentions")
	var resumed atomic.Bool
	f.interceptWrites(func(k config.Key, write func() error) error {
		if k == p.Keys[1] && !resumed.Load() {
			return persistence.ErrUnavailable
		}
		return write()
	})
	f.wantError("ann", p.request, "the server will complete them")
	withoutRules := request{line: strings.TrimSuffix(p.line, "&dubbo=a,b")}
	f.wantError("ann", withoutRules, "other changes are being applied")
	resumed.Store(true)
	f.run(f.config.journal.Run)
	wait.Equal(t, "sets in the journal", 0, f.pendingChangeSets)
	st.Equal(t, "rules and intentions", []any{p.changed(f), f.hasIntentions()}, []any{[2]bool{true, true}, true})
	f.mustSucceed("ann", withoutRules, nil)
}

func TestLegacyJournalsAreCompleted(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.seedConfig("shop", "a", "old")
	op, err := persistence.Marshal(persistence.PublishConfig{ConfigKey: st.Config("shop", "b"), Content: "back", MD5: config.Digest("back"), InsertOnly: true})
	st.Must(t, err)
	var restore bytes.Buffer
	z := gzip.NewWriter(&restore)
	_, err = fmt.Fprintf(z, `{"Tenant":"shop","Steps":[{"Key":{"kind":"config","groupName":"G","name":"b"},"To":"x","Op":%q}]}`, base64.StdEncoding.EncodeToString(op))
	st.Must(t, errors.Join(err, z.Close()))
	for _, d := range []persistence.Document{
		{Kind: "changeset", Key: "shop", Body: `{"Tenant":"shop","Steps":[{"groupName":"G","dataId":"a","expect":"` + config.Digest("old") + `","content":"new"}]}`},
		{Kind: "restore", Body: base64.StdEncoding.EncodeToString(restore.Bytes())},
	} {
		_, err := f.store.embeddedDB.Apply(t.Context(), persistence.PutDocument{Document: d, Rows: 1})
		st.Must(t, err)
	}
	f = f.restart()
	f.run(f.config.journal.Run)
	for _, kind := range []string{"changeset", "restore"} {
		wait.True(t, "the end of the "+kind, func() bool {
			open, err := f.store.embeddedDB.Documents(t.Context(), kind)
			return err == nil && len(open) == 0
		})
	}
	st.Equal(t, "contents", []string{f.config.service.MD5(shopConfigKeys()[0], ""), f.config.service.MD5(shopConfigKeys()[1], "")}, []string{config.Digest("new"), config.Digest("back")})
}

func TestApplyValidatesContent(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	steps := `[{"groupName":"G","dataId":"app.yaml","expect":"absent","content":"a: 1\nb: [\n"},
		{"groupName":"G","dataId":"pay-flow-rules","expect":"absent","content":"[{\"resource\":\"/pay\",\n\"count\":-1}]"}]`
	for _, path := range []string{"apply", "apply/check", "apply/propose"} {
		r := formRequest("POST /v3/console/ext/config/"+path, "namespaceId", "shop", "content", steps)
		f.wantError("ann", r, "G/app.yaml:2: invalid YAML")
		f.wantError("ann", r, "G/pay-flow-rules:2: invalid rules: /0/count must be at least 0")
	}
	f.mustSucceed("ann", formRequest("POST /v3/console/ext/config/apply/check", "namespaceId", "shop", "content", steps, "skipCheck", "true"), nil)
	st.Equal(t, "configs after a dry run", f.config.service.Cache().Len(), 0)
	f.mustSucceed("ann", formRequest("POST /v3/console/ext/config/apply", "namespaceId", "shop", "content", steps, "skipCheck", "true"), nil)
	f.mustSucceed("ann", formRequest("POST /v1/cs/configs", "dataId", "app.json", "group", "G", "content", "{"), nil)
	st.Equal(t, "configs", f.config.service.Cache().Len(), 3)
}
