package alarm

import (
	"slices"
	"strings"
	"testing"
	"time"

	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestChangeMessageAdvisesARestart(t *testing.T) {
	c := Change{Action: "rollout-abort", Count: 1, Subjects: []ChangeSubject{{}}, RemovedKeys: "a\nb", JavaClients: "10.0.0.1"}
	for language, want := range map[localizer]string{
		"en": ". Restart the Java clients at 10.0.0.1, because Spring keeps the values of the removed keys (a b)\n",
		"zh": "。请重启位于 10.0.0.1 的 Java 客户端，因为 Spring 会保留已删除的键（a b）的值\n",
	} {
		m := composer{localizer: language, zone: time.UTC, limit: 1900}.changeMessage([]Change{c})
		st.Equal(t, "advice in "+m.Text, strings.Contains(m.Text, want), true)
		st.Equal(t, "advice in the summary", strings.Contains(m.Changes.([]Change)[0].Summary, "Java"), false)
	}
}

func TestChangeMessageIsBoundedAndKeepsUserTextOnOneLine(t *testing.T) {
	c := Change{
		Action: "publish", Namespace: "prod", Count: 1, User: "ann\r\nBcc: x", Approver: "bob", Note: "one\ntwo", Link: "/changes?open=config-1",
		Subjects: []ChangeSubject{{Kind: "config", Group: "G", Name: "app"}},
	}
	to := composer{zone: time.UTC, node: "node", console: "http://console/", limit: 1900}
	m := to.changeMessage([]Change{c})
	st.Equal(t, "title", m.Title, "[Pharos] 1 change")
	st.Equal(t, "text", m.Text, "1970-01-01 00:00 UTC ann  Bcc: x published config G/app in namespace prod, approved by bob. Note: one two\n"+
		"http://console/#/changes?open=config-1\nSent by node")
	for _, language := range []localizer{"en", "zh"} {
		to.localizer = language
		m = to.changeMessage(slices.Repeat([]Change{c}, maxChanges+5))
		st.Equal(t, "the text fits", len(m.Text) <= 1900, true)
		st.Equal(t, "the text links to the rest", strings.Contains(m.Text, "http://console/#/changes\n"), true)
		st.Equal(t, "omitted changes", m.OmittedChanges, 5)
	}
}
