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
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/review"
	"github.com/pharos-registry/pharos/service/rules"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/need"
	"github.com/pharos-registry/pharos/test/wait"
)

// changeMethods lists the APIs that write change sets. Each function takes a node whose namespace
// shop has the configs a and b, and returns a request and the two configs that it changes. The Git
// mirror uses the "apply" endpoint.
var ways = map[string]func(f *floor) (request, [2]config.Key){
	"apply": func(*floor) (request, [2]config.Key) { return applying("new"), both() },
	"import": func(f *floor) (request, [2]config.Key) {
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
		return request{"POST /v3/console/cs/config/import?namespaceId=shop&policy=OVERWRITE", parts.FormDataContentType(), b.Bytes()}, both()
	},
	"clone": func(f *floor) (request, [2]config.Key) {
		var chosen []string
		for _, name := range []string{"a", "b"} {
			f.place("", name, "new")
			row, err := f.config.service.Detail(f.t.Context(), st.Config("", name))
			st.Must(f.t, err)
			chosen = append(chosen, fmt.Sprintf(`{"cfgId":%d}`, row.ID))
		}
		return request{"POST /v3/console/cs/config/clone?targetNamespaceId=shop&policy=OVERWRITE", "application/json", []byte("[" + strings.Join(chosen, ",") + "]")}, both()
	},
	"bulk": func(f *floor) (request, [2]config.Key) {
		var plan struct{ PlanID string }
		f.done("ann", withForm("POST /v3/console/ext/bulk/plan", "namespaceId", "shop", "action", "config.delete", "selection", chosenIDs("a", "b")), &plan)
		return request{line: "POST /v3/console/ext/bulk/" + plan.PlanID + "/apply"}, both()
	},
	"restore": func(f *floor) (request, [2]config.Key) {
		file, err := f.operations.backups.Create(f.t.Context())
		st.Must(f.t, err)
		f.done("ann", applying("bad"), nil)
		return request{line: "POST /v3/console/ext/timemachine/restore?namespaceId=shop&backup=" + file.Name}, both()
	},
	"undo": func(f *floor) (request, [2]config.Key) {
		f.done("ann", applying("bad"), nil)
		return request{line: "POST /v3/console/ext/timeline/undo?ids=" + f.events("ann", "kinds=change+set")[0].ID}, both()
	},
	"intentions": func(*floor) (request, [2]config.Key) {
		return request{line: "PUT /v3/admin/governance/intention?namespaceId=shop&serviceName=pay&mode=enforce&allow=app:web&dubbo=a,b"},
			[2]config.Key{rules.DubboAccess("shop", "a"), rules.DubboAccess("shop", "b")}
	},
	"rule": func(*floor) (request, [2]config.Key) { // a rule is a single config
		k := st.Config("shop", "pay-flow-rules")
		return withForm("POST /v3/admin/governance/rule", "namespaceId", "shop", "groupName", "G", "dataId", k.DataID, "expect", "absent",
			"content", `[{"resource":"/pay","count":5}]`), [2]config.Key{k, k}
	},
}

func both() [2]config.Key { return [2]config.Key{st.Config("shop", "a"), st.Config("shop", "b")} }

func applying(content string) request {
	return withForm("POST /v3/console/ext/config/apply", "namespaceId", "shop", "content",
		fmt.Sprintf(`[{"groupName":"G","dataId":"a","expect":"any","content":%[1]q},{"groupName":"G","dataId":"b","expect":"any","content":%[1]q}]`, content))
}

// preparedChange is a request that has not been sent yet, with the keys and current MD5s of the
// configs that it will change.
type prepared struct {
	request

	Keys   [2]config.Key
	Before [2]string
}

func (f *floor) prepare(way string) *prepared {
	f.t.Helper()
	f.place("shop", "a", "old")
	f.place("shop", "b", "old")
	p := &prepared{}
	p.request, p.Keys = ways[way](f)
	p.Before = [2]string{f.config.service.MD5(p.Keys[0], ""), f.config.service.MD5(p.Keys[1], "")}
	return p
}

// changed reports, for each of the two configs, whether its MD5 differs from Before.
func (p *prepared) changed(f *floor) [2]bool {
	return [2]bool{f.config.service.MD5(p.Keys[0], "") != p.Before[0], f.config.service.MD5(p.Keys[1], "") != p.Before[1]}
}

// submit enables approvals in shop, submits p as a change request, and returns the request that
// approves it.
func (f *floor) submit(p *prepared) request {
	f.t.Helper()
	f.do("PUT /v3/admin/cs/draft/policy?namespaceId=shop")
	var d review.Draft
	f.done("ann", p.proposed(), &d)
	f.run(f.config.changeRequests.Run)
	return request{line: "POST /v3/admin/cs/draft/approve?draftId=" + d.ID}
}

// interceptWrites routes every config publish and delete through fn, which calls write to perform
// the operation.
func (f *floor) intercept(fn func(k config.Key, write func() error) error) {
	watched := f.store.recordWrite
	f.store.recordWrite = func(ctx context.Context, op persistence.Op, write config.Writer) (r persistence.Result, err error) {
		var k config.Key
		switch o := op.(type) {
		case persistence.PublishConfig:
			k = o.ConfigKey
		case persistence.RemoveConfig:
			k = o.ConfigKey
		default:
			return watched(ctx, op, write)
		}
		err = fn(k, func() (err error) {
			r, err = watched(ctx, op, write)
			return err
		})
		return r, err
	}
}

func (f *floor) unfinished() int {
	open, err := f.store.embeddedDB.Documents(f.t.Context(), "change set")
	st.Must(f.t, err)
	return len(open)
}

func (f *floor) hasIntentions() bool {
	return f.naming.intentions.Covers(naming.Key{Namespace: "shop", Group: naming.DefaultGroup, Service: "pay"})
}

func eachWay(t *testing.T, test func(t *testing.T, way string)) {
	t.Helper()
	t.Parallel()
	for way := range ways {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			test(t, way)
		})
	}
}

func TestEveryWayGoesThroughAReview(t *testing.T) {
	eachWay(t, func(t *testing.T, way string) {
		t.Helper()
		f := newFloor(t)
		p := f.prepare(way)
		approval := f.submit(p)
		if _, answer := f.try("ann", p.request); !strings.Contains(answer, "require approval") {
			t.Errorf("without a draft: %s", answer)
		}
		st.Equal(t, "changed before the approval", p.changed(f), [2]bool{})
		st.Equal(t, "intentions before the approval", f.hasIntentions(), false)
		f.done("bob", approval, nil)
		st.Equal(t, "changed", p.changed(f), [2]bool{true, true})
		st.Equal(t, "intentions", f.hasIntentions(), way == "intentions")
	})
}

func TestEveryWayReportsARefusedStep(t *testing.T) {
	eachWay(t, func(t *testing.T, way string) {
		t.Helper()
		for _, reviewed := range []bool{false, true} {
			f := newFloor(t)
			p := f.prepare(way)
			first := make(chan struct{})
			f.intercept(func(k config.Key, write func() error) error {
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
			if _, answer := f.try(user, r); !strings.Contains(answer, "is too long") {
				t.Errorf("reviewed %t: the answer does not tell of it: %s", reviewed, answer)
			}
			st.Equal(t, "changed", p.changed(f), [2]bool{way != "rule", false})
			st.Equal(t, "intentions without their rules", f.hasIntentions(), false)
			wait.Equal(t, "sets in the journal", 0, f.unfinished)
		}
	})
}

// crashEnv is the environment variable that passes the data directory, change method and approval
// flag to a child process.
const dying = "PHAROS_TEST_DYING"

// crashAfterFirstWrite starts a change set and kills the current process after the first write.
func dieHalfway(t *testing.T, dir, way string, reviewed bool) {
	t.Helper()
	f := openFloor(t, floorSettings(dir))
	p := f.prepare(way)
	text, err := json.Marshal(p)
	st.Must(t, errors.Join(err, os.WriteFile(filepath.Join(dir, "prepared.json"), text, 0o600)))
	self, err := os.FindProcess(os.Getpid())
	st.Must(t, err)
	f.intercept(func(k config.Key, write func() error) error {
		if k == p.Keys[0] {
			st.Must(t, errors.Join(write(), self.Kill()))
		}
		select {}
	})
	if reviewed {
		f.done("bob", f.submit(p), nil)
	}
	f.done("ann", p.request, nil)
}

func TestEveryWayIsCompletedAfterAKill(t *testing.T) {
	need.Process(t)
	if task := strings.Split(os.Getenv(dying), "\n"); len(task) == 3 {
		dieHalfway(t, task[0], task[1], task[2] == "true")
		return
	}
	self, err := os.Executable()
	st.Must(t, err)
	eachWay(t, func(t *testing.T, way string) {
		t.Helper()
		for _, reviewed := range []bool{false, true} {
			dir := t.TempDir()
			child := exec.CommandContext(t.Context(), self, "-test.run=^TestEveryWayIsCompletedAfterAKill$")
			child.Env = append(os.Environ(), fmt.Sprint(dying, "=", dir, "\n", way, "\n", reviewed))
			if out, err := child.CombinedOutput(); err == nil || len(out) > 0 {
				t.Fatalf("the process was not killed: %v\n%s", err, out)
			}
			var p prepared
			text, err := os.ReadFile(filepath.Join(dir, "prepared.json"))
			st.Must(t, errors.Join(err, json.Unmarshal(text, &p)))
			f := openFloor(t, floorSettings(dir))
			st.Equal(t, "changed before the kill", p.changed(f), [2]bool{true, way == "rule"})
			f.run(f.config.journal.Run, f.config.changeRequests.Run)
			wait.Equal(t, "sets in the journal", 0, f.unfinished)
			st.Equal(t, "changed", p.changed(f), [2]bool{true, true})
			st.Equal(t, "intentions", f.hasIntentions(), way == "intentions")
			for _, d := range f.config.changeRequests.List(review.Actor{}, "shop", true) {
				st.Equal(t, "the draft", d.State, review.Applied)
			}
		}
	})
}

// A second save must wait. Otherwise, the rules that the interrupted save wrote would belong to no
// policy.
func TestIntentionsWaitForAnInterruptedSave(t *testing.T) {
	t.Parallel()
	f := newFloor(t)
	p := f.prepare("intentions")
	var mended atomic.Bool
	f.intercept(func(k config.Key, write func() error) error {
		if k == p.Keys[1] && !mended.Load() {
			return persistence.ErrUnavailable
		}
		return write()
	})
	f.refused("ann", p.request, "the server will complete them")
	withoutRules := request{line: strings.TrimSuffix(p.line, "&dubbo=a,b")}
	f.refused("ann", withoutRules, "other changes are being applied")
	mended.Store(true)
	f.run(f.config.journal.Run)
	wait.Equal(t, "sets in the journal", 0, f.unfinished)
	st.Equal(t, "rules and intentions", []any{p.changed(f), f.hasIntentions()}, []any{[2]bool{true, true}, true})
	f.done("ann", withoutRules, nil)
}

func TestJournalsOf66254baAreCompleted(t *testing.T) {
	t.Parallel()
	f := newFloor(t)
	f.place("shop", "a", "old")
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
	st.Equal(t, "contents", []string{f.config.service.MD5(both()[0], ""), f.config.service.MD5(both()[1], "")}, []string{config.Digest("new"), config.Digest("back")})
}

func TestApplyChecksContents(t *testing.T) {
	t.Parallel()
	f := newFloor(t)
	steps := `[{"groupName":"G","dataId":"app.yaml","expect":"absent","content":"a: 1\nb: [\n"},
		{"groupName":"G","dataId":"pay-flow-rules","expect":"absent","content":"[{\"resource\":\"/pay\",\n\"count\":-1}]"}]`
	for _, path := range []string{"apply", "apply/check", "apply/propose"} {
		r := withForm("POST /v3/console/ext/config/"+path, "namespaceId", "shop", "content", steps)
		f.refused("ann", r, "G/app.yaml:2: invalid YAML")
		f.refused("ann", r, "G/pay-flow-rules:2: invalid rules: /0/count must be at least 0")
	}
	f.done("ann", withForm("POST /v3/console/ext/config/apply/check", "namespaceId", "shop", "content", steps, "skipCheck", "true"), nil)
	st.Equal(t, "configs after a dry run", f.config.service.Cache().Len(), 0)
	f.done("ann", withForm("POST /v3/console/ext/config/apply", "namespaceId", "shop", "content", steps, "skipCheck", "true"), nil)
	f.done("ann", withForm("POST /v1/cs/configs", "dataId", "app.json", "group", "G", "content", "{"), nil)
	st.Equal(t, "configs", f.config.service.Cache().Len(), 3)
}
