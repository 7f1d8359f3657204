package alarm

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/notify"
)

const (
	maxChanges        = 1000 // limit on changes in a webhook body
	maxSummaryNames   = 3
	maxChangeSubjects = 20
)

// Change is one operation in a change notification. It never contains content or field values, except
// for the percentage of a service rollout.
type Change struct {
	ID        string          `json:"id"` // the same in every delivery of this change
	At        int64           `json:"at"` // time of the change, in Unix ms
	Kind      string          `json:"kind"`
	Action    string          `json:"action"`
	Namespace string          `json:"namespaceId,omitempty"`
	Count     int             `json:"count"` // number of subjects, including those omitted from Subjects
	Subjects  []ChangeSubject `json:"subjects"`
	Percent   *float64        `json:"percent,omitempty"`
	User      string          `json:"user,omitempty"`
	Address   string          `json:"address,omitempty"`
	Approver  string          `json:"approver,omitempty"`
	Note      string          `json:"note,omitempty"`
	Summary   string          `json:"summary"`
	Link      string          `json:"link,omitempty"` // a ChangeSource returns only the console route, such as /changes
}

// ChangeSubject is a resource affected by a Change.
type ChangeSubject struct {
	service.Subject

	Part string `json:"part,omitempty"` // the name of a config's rollout, an instance, a cluster or a role's member
}

//nolint:gochecknoglobals // read-only table
var changeActions = map[string]Words{
	"create":          {"created {what}", "创建了{what}"},
	"update":          {"updated {what}", "修改了{what}"},
	"delete":          {"deleted {what}", "删除了{what}"},
	"publish":         {"published {what}", "发布了{what}"},
	"metadata":        {"changed the description or tags of {what}", "修改了{what} 的描述或标签"},
	"enable":          {"enabled {what}", "上线了{what}"},
	"disable":         {"disabled {what}", "下线了{what}"},
	"rollout-start":   {"started a rollout of {what}", "开始灰度发布{what}"},
	"rollout-update":  {"changed the rollout of {what}", "调整了{what} 的灰度发布"},
	"rollout-pause":   {"paused the rollout of {what}", "暂停了{what} 的灰度发布"},
	"rollout-promote": {"promoted the rollout of {what}", "全量发布了{what}"},
	"rollout-abort":   {"rolled back the rollout of {what}", "回滚了{what} 的灰度发布"},
	"rollout-end":     {"ended the rollout of {what}", "结束了{what} 的灰度发布"},
	"import":          {"imported {what}", "导入了{what}"},
	"clone":           {"cloned {what}", "克隆了{what}"},
	"apply":           {"applied changes to {what}", "应用了对{what} 的变更"},
	"replace":         {"replaced text in {what}", "替换了{what} 中的文本"},
	"copy":            {"copied keys to {what}", "复制键值到{what}"},
	"restore":         {"restored {what}", "恢复了{what}"},
	"promote":         {"promoted {what}", "晋级了{what}"},
	"undo":            {"undid changes to {what}", "撤销了对{what} 的变更"},
	"submit":          {"submitted {what}", "提交了{what}"},
	"approve":         {"approved {what}", "批准了{what}"},
	"reject":          {"rejected {what}", "驳回了{what}"},
	"withdraw":        {"withdrew {what}", "撤回了{what}"},
}

// subjectNouns has the singular, the plural and the Chinese noun for each kind of subject.
//
//nolint:gochecknoglobals // read-only table
var subjectNouns = map[string][3]string{
	"config":             {"config", "configs", "配置"},
	"description":        {"config", "configs", "配置"},
	"instance":           {"instance", "instances", "实例"},
	"health":             {"the health of instance", "instance health states", "实例健康状态"},
	"service":            {"service", "services", "服务"},
	"split":              {"service", "services", "服务"},
	"cluster":            {"cluster", "clusters", "集群"},
	"card":               {"catalog entry", "catalog entries", "服务目录条目"},
	"objective":          {"the objective of", "objectives", "可用性目标"},
	"intentions":         {"the intentions of", "intentions", "访问意图"},
	"plans":              {"the rollout plans of", "rollout plans", "流量计划"},
	"draft":              {"change request", "change requests", "变更申请"},
	"reviewed namespace": {"the approval policy of", "approval policies", "审批策略"},
	"zone":               {"DNS zone", "DNS zones", "DNS 区域"},
	"user":               {"user", "users", "用户"},
	"password":           {"the password of", "passwords", "用户密码"},
	"role":               {"role membership", "role memberships", "角色成员"},
	"permission":         {"permission", "permissions", "权限"},
	"token":              {"token", "tokens", "令牌"},
	"namespace":          {"namespace", "namespaces", "命名空间"},
	"protection":         {"the protection of", "namespace protections", "命名空间保护"},
	"receiver":           {"receiver", "receivers", "接收方"},
	"silence":            {"silence", "silences", "静默"},
	"switch":             {"switch", "switches", "开关"},
}

func (s *ChangeSubject) name() string {
	name := cmp.Or(s.Name, s.Namespace)
	if s.Group != "" && s.Group != naming.DefaultGroup {
		name = s.Group + "/" + name
	}
	if s.Part != "" {
		name += " (" + s.Part + ")"
	}
	return oneLine(name)
}

// changeSubjects returns a phrase such as "config a" or "12 configs (a, b, c, …)".
func (l localizer) changeSubjects(c *Change) string {
	nouns, names := subjectNouns[c.Subjects[0].Kind], []string{}
	for _, x := range c.Subjects[:min(len(c.Subjects), maxSummaryNames)] {
		names = append(names, x.name())
	}
	if c.Count == 1 {
		return l.choose(nouns[0], nouns[2]) + " " + names[0]
	}
	for _, x := range c.Subjects {
		if x.Kind != c.Subjects[0].Kind {
			nouns = [3]string{"item", "items", "对象"}
		}
	}
	if c.Count > len(names) {
		names = append(names, "…")
	}
	return fmt.Sprintf(l.choose("%d %s (%s)", " %d 个%s（%s）"), c.Count, l.choose(nouns[1], nouns[2]), strings.Join(names, l.choose(", ", "、")))
}

func (l localizer) changeSummary(c *Change) string {
	author := cmp.Or(c.User, "Pharos")
	if c.User == "" && c.Address != "" {
		author = fmt.Sprintf(l.choose("An anonymous user at %s", "来自 %s 的匿名用户"), c.Address)
	}
	action := cmp.Or(changeActions[c.Action], changeActions["update"])
	text := oneLine(author) + " " + Fill(action.In(string(l)), map[string]string{"what": l.changeSubjects(c)})
	if c.Percent != nil {
		text += fmt.Sprintf(l.choose(" (%s%% of traffic)", "（%s%% 流量）"), strconv.FormatFloat(*c.Percent, 'f', -1, 64))
	}
	if c.Namespace != "" && c.Subjects[0].Name != "" {
		text += l.choose(" in namespace ", "，命名空间：") + oneLine(c.Namespace)
	}
	if c.Approver != "" {
		text += l.choose(", approved by ", "，审批人：") + oneLine(c.Approver)
	}
	if c.Note != "" {
		text += l.choose(". Note: ", "。备注：") + oneLine(c.Note)
	}
	return text
}

// changeMessage describes changes in at most limit bytes of text. The title contains no user input.
func (l localizer) changeMessage(changes []Change, node, console string, limit int) notify.Message {
	link := func(route string) string {
		if console == "" {
			return ""
		}
		return strings.TrimSuffix(console, "/") + "/#" + route
	}
	const reserve = 80 // bytes for the line that counts omitted changes
	footer, history := l.choose("Sent by ", "发送节点：")+node, link("/changes")
	var text strings.Builder
	listed, shown := slices.Clone(changes[:min(len(changes), maxChanges)]), 0
	for i, c := range listed {
		c.Subjects = c.Subjects[:min(len(c.Subjects), maxChangeSubjects)]
		c.Summary, c.Link = l.changeSummary(&c), link(c.Link)
		listed[i] = c
		line := strings.TrimSpace(formatTime(c.At)+" "+c.Summary+"\n"+c.Link) + "\n"
		if shown == i && text.Len()+len(line)+len(footer)+len(history)+reserve <= limit {
			text.WriteString(line)
			shown++
		}
	}
	if more := len(changes) - shown; more > 0 {
		fmt.Fprintf(&text, l.choose("%d more in the change history: %s\n", "另有 %d 项变更，见变更历史：%s\n"), more, history)
	}
	title := fmt.Sprintf(l.choose("[Pharos] %d changes", "[Pharos] %d 项变更"), len(changes))
	if len(changes) == 1 {
		title = l.choose("[Pharos] 1 change", title)
	}
	return notify.Message{Title: title, Text: text.String() + footer, Alarms: []View{}, Changes: listed, OmittedChanges: len(changes) - len(listed)}
}
