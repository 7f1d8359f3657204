package node

import (
	"cmp"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/console/replace"
	"github.com/pharos-registry/pharos/service/operations/backup"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

const secretsQuery = "?namespaceId=shop&groupName=G&dataId="

func setSecretRequest(name, key, value string) request {
	return formRequest("POST /v3/console/ext/keys/secret"+secretsQuery+name, "key", key, "secretValue", value)
}

func restoreRequest(name, nid string, choice config.SecretsChoice) request {
	return formRequest("POST /v3/console/ext/config/restore"+secretsQuery+name, "nid", nid, "expect", "any", "secrets", string(choice))
}

// newMaskingShop returns a node whose user carl may write the configs of shop, but not reveal their secrets.
func newMaskingShop(t *testing.T) *shopNode {
	t.Helper()
	set := shopSettings(t.TempDir())
	set.Console.Mask = true
	f := openShopNode(t, set)
	f.addMember("carl", "shop")
	f.run(f.governance.changeRequests.Run)
	return f
}

func (s *shopNode) newestVersion(name string) string {
	s.t.Helper()
	_, all, err := s.config.service.Releases(s.t.Context(), st.Config("shop", name), 1, 1)
	st.Must(s.t, err)
	return all[0].NID
}

func TestRestoreKeepsNewerSecrets(t *testing.T) {
	t.Parallel()
	f := newMaskingShop(t)
	const name = "db.properties"
	f.mustSucceed("ann", configStep(name, "publish password=hush1;pool=5"), nil)
	first := f.newestVersion(name)
	f.mustSucceed("ann", configStep(name, "publish password=hush2;pool=0"), nil)

	status, body := f.sendAs("carl", restoreRequest(name, first, ""))
	if status != http.StatusConflict || strings.Contains(body, "hush") || !strings.Contains(body, "earlier_secrets") || !strings.Contains(body, "G/db.properties (password)") {
		t.Errorf("without a choice: %d %s", status, body)
	}
	f.wantError("carl", restoreRequest(name, first, "").proposed(), "earlier_secrets")
	f.wantError("carl", restoreRequest(name, first, "yes"), "keep or restore")
	st.Equal(t, "the preview", f.preview("carl", restoreRequest(name, first, "")).EarlierSecrets[0].String(), "G/db.properties (password)")
	st.Equal(t, "after the rejections", configState(f, name), "password=hush2;pool=0")

	var proposed changerequest.Request
	f.mustSucceed("ann", restoreRequest(name, first, config.SecretsKeep).proposed(), &proposed)
	f.mustSucceed("carl", setSecretRequest(name, "password", "hush3"), nil)
	f.wantError("bob", approvalRequest("approve", proposed), "resubmit")

	f.mustSucceed("carl", restoreRequest(name, first, config.SecretsKeep), nil)
	st.Equal(t, "kept", configState(f, name), "password=hush3;pool=5")
	f.mustSucceed("carl", restoreRequest(name, first, config.SecretsRestore), nil)
	st.Equal(t, "restored", configState(f, name), "password=hush1;pool=5")

	f.mustSucceed("ann", configStep(name, "publish password=hush4;pool=0"), nil)
	undo := undoRequest(f.events("ann", "kinds=config&name="+name)[0])
	undo.line += "&secrets=keep"
	f.mustSucceed("carl", undo, nil)
	st.Equal(t, "undone, but for the secret", configState(f, name), "password=hush4;pool=5")

	f.mustSucceed("ann", configStep(name, "delete"), nil)
	deletion := f.events("ann", "kinds=config&name="+name)[0]
	f.wantError("carl", restoreRequest(name, first, ""), "earlier_secrets")
	f.mustSucceed("carl", restoreRequest(name, f.newestVersion(name), ""), nil)
	st.Equal(t, "the last version of a deleted config", configState(f, name), "password=hush4;pool=5")

	f.mustSucceed("carl", setSecretRequest(name, "password", "hush5"), nil)
	f.mustSucceed("ann", configStep(name, "delete"), nil)
	f.wantError("carl", undoRequest(deletion), "earlier_secrets")
	st.Equal(t, "the preview", *f.preview("carl", restoreRequest(name, first, config.SecretsKeep)).Effects[0].After, "password=___MASKED___\npool=5")
	f.mustSucceed("carl", undoRequest(f.events("ann", "kinds=config&name="+name)[0]), nil)
	st.Equal(t, "the last deletion is undone", configState(f, name), "password=hush5;pool=5")
}

func TestRestoreFindsEachSecretInItsLastVersion(t *testing.T) {
	t.Parallel()
	f := newMaskingShop(t)
	const name = "db.properties"
	f.mustSucceed("ann", configStep(name, "publish a.password=hush1;b.password=hush1;c.password=hush1;d.password=hush1"), nil)
	first := f.newestVersion(name)
	for _, content := range []string{
		"a.password=hush2;b.password=hush2;c.password=hush2;d.password=hush2",
		"a.password=hush3;b.password=longer-hush3;renamed.password=hush2;d.password=hush3",
		"a.password=much-longer-hush4;d.password=hush1",
	} {
		f.mustSucceed("ann", configStep(name, "publish "+content), nil)
	}
	f.wantError("carl", restoreRequest(name, first, ""), "(a.password, b.password, c.password)")
	f.mustSucceed("carl", restoreRequest(name, first, config.SecretsKeep), nil)
	st.Equal(t, "kept", configState(f, name), "a.password=much-longer-hush4;b.password=longer-hush3;c.password=hush2;d.password=hush1")
}

func TestMaskedVersionMarksChangedSecrets(t *testing.T) {
	t.Parallel()
	f := newMaskingShop(t)
	const name = "db.properties"
	f.mustSucceed("ann", configStep(name, "publish password=hush1;token=hush1"), nil)
	f.mustSucceed("carl", setSecretRequest(name, "password", "hush2"), nil)
	rotation := f.newestVersion(name)
	f.mustSucceed("carl", setSecretRequest(name, "token", "hush3"), nil)
	var got config.ReleaseText
	f.mustSucceed("carl", request{line: "GET /v3/console/ext/config/version" + secretsQuery + name + "&nid=" + rotation}, &got)
	st.Equal(t, "the change", got.Marked, "password=___MASKED___(new)\ntoken=___MASKED___")
	st.Equal(t, "the changes since", got.MarkedCurrent, "password=___MASKED___\ntoken=___MASKED___(new)")
}

func TestKeepingSecretsLosesNoConcurrentRotation(t *testing.T) {
	t.Parallel()
	f := newMaskingShop(t)
	const name = "db.properties"
	f.mustSucceed("ann", configStep(name, "publish password=hush1;pool=5"), nil)
	first := f.newestVersion(name)
	f.mustSucceed("ann", configStep(name, "publish password=hush2;pool=0"), nil)
	f.interceptWrites(func(k config.Key, write func() error) error {
		const rotated = "password=hush3\npool=0"
		_, err := f.store.mainDB.Apply(t.Context(), persistence.PublishConfig{ConfigKey: k, Time: time.Now(), Content: rotated, MD5: config.Digest(rotated), Keep: true})
		return cmp.Or(err, write())
	})
	f.wantError("carl", restoreRequest(name, first, config.SecretsKeep), "conflict")
	st.Equal(t, "the config", configState(f, name), "password=hush3;pool=0")
}

func TestBackupRestoreComparesRolloutsWithMainVersion(t *testing.T) {
	t.Parallel()
	f := newMaskingShop(t)
	const name = "db.properties"
	f.mustSucceed("ann", configStep(name, "publish password=hush1;pool=5"), nil)
	f.mustSucceed("ann", configStep(name, "start share:10 password=hush1;pool=6"), nil)
	var file backup.File
	f.mustSucceed("ann", request{line: "POST /v3/console/ext/backups"}, &file)
	f.mustSucceed("ann", setSecretRequest(name, "password", "hush2"), nil)
	f.mustSucceed("ann", configStep(name, "abort"), nil)
	restore := request{line: "POST /v3/console/ext/timemachine/restore?namespaceId=shop&backup=" + file.Name}
	f.wantError("ann", restore, "G/db.properties beta (password)")
	restore.line += "&secrets=keep"
	f.mustSucceed("ann", restore, nil)
	st.Equal(t, "the config", configState(f, name), "password=hush2;pool=5 share:10 password=hush2;pool=6")
}

func TestSetSecret(t *testing.T) {
	t.Parallel()
	f := newMaskingShop(t)
	f.mustSucceed("ann", configStep("a.properties", "publish password=${inner};inner=hush1"), nil)
	f.wantError("carl", setSecretRequest("a.properties", "password", "hush2"), "permission to view") // inner would no longer be masked
	f.wantError("carl", setSecretRequest("a.properties", "", "hush2"), "specify the key")
	f.wantError("carl", setSecretRequest("plain", "password", "hush2"), "has no keys")
	f.mustSucceed("ann", configStep("ty.properties", "publish db.password=hush1;cache.password=hush1;db.user=app"), nil)
	f.wantError("carl", setSecretRequest("ty.properties", "password", "hush2"), "it has db.password, cache.password;")
	for _, key := range []string{"user", "#1.password", "password"} {
		f.mustSucceed("carl", setSecretRequest("ty.properties", key, "hush2"), nil)
	}
	withNote := setSecretRequest("a.properties", "token", "hush2")
	withNote.line += "&note=now+hush2"
	f.wantError("carl", withNote, "note_has_secret")

	for key, want := range map[string]replace.SecretSet{"token": {Changed: true, Masked: true}, "color": {Changed: true}} {
		var got replace.SecretSet
		f.mustSucceed("carl", setSecretRequest(key+".yaml", key, "hush2"), &got)
		st.Equal(t, key, got, want)
	}
	st.Equal(t, "the preview", *f.preview("carl", setSecretRequest("b.yaml", "color", "hush2")).Effects[0].After, "color: ___MASKED___(new)\n")

	var proposed changerequest.Request
	f.mustSucceed("ann", setSecretRequest("store.db.password", "", "hush3").proposed(), &proposed)
	st.Equal(t, "before the approval", configState(f, "store.db.password"), "")
	f.mustSucceed("bob", approvalRequest("approve", proposed), nil)
	st.Equal(t, "after the approval", configState(f, "store.db.password"), "hush3")
	if _, audit := f.sendAs("ann", request{line: "GET /v3/console/ext/audit?limit=100"}); strings.Contains(audit, "hush") || !strings.Contains(audit, "keys/secret") {
		t.Errorf("the audit log: %s", audit)
	}
}
