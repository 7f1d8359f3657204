package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// jobRecords returns the records of jobs that a search of the audit log finds, newest first.
func (s *shopNode) jobRecords(text string) []audit.Record {
	s.t.Helper()
	var page struct{ Items []audit.Record }
	s.mustSucceed("ann", request{line: "GET /v3/console/ext/audit?limit=100&contains=" + text}, &page)
	return slices.DeleteFunc(page.Items, func(r audit.Record) bool { return r.Method != "JOB" })
}

// In fake time, all records have the same time, as the records of one request do.
func TestAuditPagesReturnEachRecordOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newShopNode(t)
		defer func() { f.stop() }()
		for i := range 12 {
			f.mustSucceed("ann", request{line: fmt.Sprintf("POST /v3/admin/core/namespace?namespaceId=paged%d&namespaceName=paged%[1]d", i)}, nil)
		}
		var whole, page struct {
			Items []audit.Record
			Next  string
		}
		f.mustSucceed("ann", request{line: "GET /v3/console/ext/audit?limit=500&contains=paged"}, &whole)
		st.Equal(t, "records", len(whole.Items), 12)
		var paged []audit.Record
		for range 3 {
			page.Items = nil
			f.mustSucceed("ann", request{line: "GET /v3/console/ext/audit?limit=5&contains=paged&cursor=" + page.Next}, &page)
			paged = append(paged, page.Items...)
		}
		st.Equal(t, "pages", paged, whole.Items)
		st.Equal(t, "cursor after the last page", page.Next, "")
	})
}

func TestAuditSearchFindsIndirectConfigWrites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newShopNode(t)
		defer func() { f.stop() }()
		expectOne := func(name, user, job string) map[string]string {
			t.Helper()
			found := f.jobRecords(name)
			if len(found) != 1 || found[0].User != user || found[0].Path != job || found[0].Resource != "config" {
				t.Fatalf("%s: got %+v, want one record of %s by %q", name, found, job, user)
			}
			return found[0].Params
		}
		for name, step := range map[string]string{"deleted.txt": "delete", "described.txt": "describe text"} {
			f.seedConfig("shop", name, "old")
			f.mustSucceed("ann", configStep(name, step), nil)
		}
		f.mustSucceed("bob", undoRequest(f.events("ann", "name=deleted.txt")[0]), nil)
		st.Equal(t, "the undo", expectOne("deleted.txt", "bob", "undo")["G/deleted.txt"], "absent to "+config.Digest("old"))
		f.mustSucceed("bob", undoRequest(f.events("ann", "kinds=description")...), nil)
		expectOne("described.txt", "bob", "undo")

		f.seedConfig("shop", "guarded.txt", "old")
		f.mustSucceed("ann", configStep("guarded.txt", "start share:10 new"), nil)
		guard := audit.With(t.Context(), &audit.Act{Job: "config guard", Protective: true})
		for range 2 { // the second call removes nothing
			_ = f.config.service.RemoveGray(guard, st.Config("shop", "guarded.txt"), "beta", config.Digest("new"), config.Author{})
		}
		expectOne("guarded.txt", "", "config guard")

		changes := make([]string, 102)
		for i := range changes {
			changes[i] = fmt.Sprintf(`{"groupName":"G","dataId":"many-%03d","expect":"any","content":"x"}`, i)
		}
		f.mustSucceed("ann", formRequest("POST /v3/console/ext/config/apply", "namespaceId", "shop", "content", "["+strings.Join(changes, ",")+"]"), nil)
		expectOne("many-101", "ann", "apply")
		st.Equal(t, "records of a large set", len(f.jobRecords("many-")), 2)

		var d changerequest.Request
		f.mustSucceed("bob", f.submit(&preparedChange{request: configStep("approved.txt", "publish new")}), &d)
		synctest.Wait()
		st.Equal(t, "the approver", expectOne("approved.txt", "ann", "draft")["approver"], "bob")
		st.Equal(t, "the approval", f.lastAuditRecord(t, "/draft/approve").Params["dataId"], "approved.txt")
		st.Equal(t, "records of the write and the outcome", len(f.jobRecords(d.ID)), 2)
	})
}
