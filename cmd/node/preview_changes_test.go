package node

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"slices"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/changes"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// randomChange returns a kind of change and a request for it. The request can be invalid in the
// current state, such as the promotion of a rollout that does not exist.
func (s *changeSchedule) randomChange() (kind string, r request) {
	switch s.rand.IntN(10) {
	case 0, 1:
		undoable := slices.DeleteFunc(s.events("ann", "namespaceId=shop&limit=12"), func(e *changes.Event) bool {
			_, known := s.changes[e.ID]
			return !e.Undoable || !known
		})
		if len(undoable) > 0 {
			return "undo", undoRequest(undoable[s.rand.IntN(len(undoable))])
		}
	case 2:
		return s.randomServiceChange()
	case 3, 4:
		return s.randomBulkChange()
	}
	return s.randomConfigChange()
}

func (s *changeSchedule) randomConfigChange() (kind string, r request) {
	const ext = " /v3/console/ext/config"
	name, stored := s.pick(scheduleConfigs...), s.stored()
	key := "?namespaceId=shop&groupName=G&expect=any&dataId=" + name
	stable, rollout := stored[[2]string{name, ""}].content, s.pick("beta", "beta", "tag_t")
	target := s.pick("share:10", "share:50", "share:100", "count:1", "count:3", "127.0.1.1,127.0.1.2", "127.0.1.3", "net:127.0.1.0/30")
	kind = s.pick("publish", "publish", "publish", "canary", "canary", "tag", "retarget", "retarget", "promote", "abort", "restore", "delete")
	switch kind {
	case "canary":
		return kind, formRequest("POST"+ext+"/publish"+key, "betaIps", target, "content", s.randomContent(cmp.Or(stored[[2]string{name, "beta"}].content, stable)))
	case "tag":
		return kind, formRequest("POST"+ext+"/publish"+key, "tag", "t", "content", s.randomContent(stable))
	case "retarget":
		return kind, formRequest("POST"+ext+"/gray/widen"+key, "betaIps", target)
	case "promote":
		return kind, formRequest("POST"+ext+"/gray/promote"+key, "name", rollout)
	case "abort":
		return kind, request{line: "DELETE" + ext + "/gray" + key + "&name=" + rollout}
	case "restore":
		_, versions, err := s.config.service.Releases(s.t.Context(), st.Config("shop", name), 1, 8)
		st.Must(s.t, err)
		return kind, formRequest("POST"+ext+"/restore"+key, "nid", versions[s.rand.IntN(len(versions))].NID)
	case "delete":
		return kind, request{line: "DELETE" + ext + key}
	}
	return kind, formRequest("POST"+ext+"/publish"+key, "type", "yaml", "desc", s.pick("one", "two"), "content", s.randomContent(stable))
}

func (s *changeSchedule) randomBulkChange() (kind string, r request) {
	const ext = "POST /v3/console/ext"
	name, stored := s.pick(scheduleConfigs...), s.stored()
	stable := stored[[2]string{name, ""}].content
	source, err := s.config.service.Detail(s.t.Context(), st.Config("", name))
	st.Must(s.t, err)
	var items []map[string]any
	encode := func() string {
		b, err := json.Marshal(items)
		st.Must(s.t, err)
		return string(b)
	}
	kind = s.pick("apply", "apply", "replace", "replace", "copy", "clone", "import", "restore-namespace", "bulk")
	switch kind {
	case "apply":
		for _, name := range scheduleConfigs {
			items = append(items, map[string]any{"groupName": "G", "dataId": name, "expect": "any", "content": s.randomContent(stored[[2]string{name, ""}].content)})
		}
		return kind, formRequest(ext+"/config/apply", "namespaceId", "shop", "content", encode())
	case "replace":
		for _, rollout := range []string{"", "beta", "tag_t"} {
			if c, ok := stored[[2]string{name, rollout}]; ok {
				items = append(items, map[string]any{"namespaceId": "shop", "groupName": "G", "dataId": name, "grayName": rollout, "md5": config.Digest(c.content), "hits": []int{0}})
			}
		}
		return kind, formRequest(ext+"/keys/replace", "namespaceId", "shop", "key", s.pick("key0", "key1", "key2"), "secretReplacement", s.pick("v5", "v6"), "selection", encode())
	case "copy":
		return kind, formRequest(ext+"/keys/copy", "namespaceId", "shop", "groupName", "G", "dataId", name, "sourceNamespaceId", "public",
			"sourceMd5", source.MD5, "targetMd5", config.Digest(stable), "keys", s.pick(`["key0"]`, `["key1"]`, `["key3"]`))
	case "clone":
		return kind, request{"POST /v3/console/cs/config/clone?targetNamespaceId=shop&policy=OVERWRITE", "application/json", fmt.Appendf(nil, `[{"cfgId":%d}]`, source.ID)}
	case "import":
		return kind, s.importRequest(name, s.randomContent(stable))
	case "restore-namespace":
		return kind, request{line: ext + "/timemachine/restore?namespaceId=shop&prune=" + s.pick("true", "false") + "&backup=" + s.backup}
	}
	var plan struct{ PlanID string }
	s.mustSucceed("ann", formRequest(ext+"/bulk/plan", "namespaceId", "shop", "action", "config.delete", "selection", configSelection(name)), &plan)
	return kind, request{line: ext + "/bulk/" + plan.PlanID + "/apply"}
}

func (s *changeSchedule) importRequest(name, content string) request {
	var b bytes.Buffer
	parts := multipart.NewWriter(&b)
	file, err := parts.CreateFormFile("file", "configs.zip")
	st.Must(s.t, err)
	archive := zip.NewWriter(file)
	w, err := archive.Create("G/" + name)
	st.Must(s.t, err)
	_, err = io.WriteString(w, content)
	st.Must(s.t, errors.Join(err, archive.Close(), parts.Close()))
	return request{"POST /v3/console/cs/config/import?namespaceId=shop&policy=OVERWRITE", parts.FormDataContentType(), b.Bytes()}
}

func (s *changeSchedule) randomServiceChange() (kind string, r request) {
	const split, key = " /v3/admin/governance/split", "?namespaceId=shop&serviceName=pay"
	kind = s.pick("service-set", "service-set", "service-set", "service-pause", "service-abort", "service-end")
	switch kind {
	case "service-pause":
		return kind, request{line: "POST" + split + "/hold" + key}
	case "service-abort":
		return kind, request{line: "POST" + split + "/back" + key}
	case "service-end":
		return kind, request{line: "DELETE" + split + key + "&force=" + s.pick("true", "false")}
	}
	return kind, formRequest("PUT"+split+key, "instances", "version=2", "share", s.pick("1", "10", "33.3", "50", "100"))
}
