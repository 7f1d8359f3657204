package alarm

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/internal/dubbo"
	"github.com/pharos-registry/pharos/service/monitoring/notify"
	"github.com/pharos-registry/pharos/service/naming"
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

	Purpose       string `json:"purpose,omitempty"`       // "undo", "rollout-promote" or "drain" if such a request made the change
	NamespaceName string `json:"namespaceName,omitempty"` // the display name, if it differs from the ID

	// RemovedKeys names the keys that a rollback, restore or undo removed, and JavaClients has the
	// addresses of the clients that keep their values. Only the text of a notification shows them.
	RemovedKeys string `json:"-"`
	JavaClients string `json:"-"`
}

// verb returns the key of changeActions that describes c best.
func (c *Change) verb() string { return cmp.Or(c.Purpose, c.Action) }

// isFrameworkMetadata reports whether c changed only configs that Dubbo maintains by itself.
func (c *Change) isFrameworkMetadata() bool {
	return c.Note+c.Approver+c.Purpose == "" &&
		!slices.ContainsFunc(c.Subjects, func(x ChangeSubject) bool { return x.Kind != subjectConfig || !dubbo.IsMetadata(x.Group, x.Name) })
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
	"drain":           {"drained {what}", "摘除了{what} 的流量"},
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
	"intentions":         {"the intentions of", "intentions", "调用授权"},
	"plans":              {"the rollout plans of", "rollout plans", "流量计划"},
	"kept drain":         {"the kept drain of", "kept drains", "持续摘流"},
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
func (l localizer) changeSubjects(c *Change, verb string) string {
	nouns, names := subjectNouns[c.Subjects[0].Kind], []string{}
	if verb == "drain" { // the subject is the service's list of plans
		nouns = [3]string{"instances of service", "services", "服务实例"}
	}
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

// changeSummary describes c with a key of changeActions. It omits the namespace if namespace is empty.
func (l localizer) changeSummary(c *Change, verb, namespace string) string {
	author := cmp.Or(c.User, "Pharos")
	if c.User == "" && c.Address != "" {
		author = fmt.Sprintf(l.choose("An anonymous user at %s", "来自 %s 的匿名用户"), c.Address)
	}
	action := cmp.Or(changeActions[verb], changeActions["update"])
	text := oneLine(author) + " " + Fill(action.In(string(l)), map[string]string{"what": l.changeSubjects(c, verb)})
	if c.Percent != nil {
		text += fmt.Sprintf(l.choose(" (%s%% of traffic)", "（%s%% 流量）"), strconv.FormatFloat(*c.Percent, 'f', -1, 64))
	}
	if namespace != "" && c.Subjects[0].Name != "" {
		text += l.choose(" in namespace ", "，命名空间：") + oneLine(namespace)
	}
	if c.Approver != "" {
		text += l.choose(", approved by ", "，审批人：") + oneLine(c.Approver)
	}
	if c.Note != "" {
		text += l.choose(". Note: ", "。备注：") + oneLine(c.Note)
	}
	return text
}

// changeLine describes a change for people, with display names and the purpose of the change.
func (c composer) changeLine(x Change) string {
	if x.Note == x.Purpose { // the default note of an undo
		x.Note = ""
	}
	x.Subjects = slices.Clone(x.Subjects)
	for i := range x.Subjects {
		x.Subjects[i].Namespace = c.names.label(x.Subjects[i].Namespace)
	}
	advice := c.describeLeftover(map[string]string{"removedKeys": oneLine(x.RemovedKeys), "javaClients": oneLine(x.JavaClients)})
	return formatTime(x.At, c.zone) + " " + c.changeSummary(&x, x.verb(), c.names.label(x.Namespace)) + advice + "\n" + linkLine("", x.Link)
}

// changeText lists the changes that fit. Framework metadata is collapsed into one line at the end.
func (c composer) changeText(changes []Change) string {
	const reserve = 80 // bytes for the line that counts omitted changes
	footer, history := c.footer(), c.link("/changes")
	others := slices.DeleteFunc(slices.Clone(changes), func(x Change) bool { return x.isFrameworkMetadata() })
	if n := len(changes) - len(others); n > 1 {
		line := fmt.Sprintf(c.choose("%d changes to Dubbo metadata\n", "%d 项 Dubbo 元数据变更\n"), n)
		changes, footer = others, line+linkLine("", history)+footer
	}
	var text strings.Builder
	for i := range changes {
		line := c.changeLine(changes[i])
		if text.Len()+len(line)+len(footer)+len(history)+reserve > c.limit {
			fmt.Fprintf(&text, c.choose("%d more in the change history: %s\n", "另有 %d 项变更，见变更历史：%s\n"), len(changes)-i, history)
			break
		}
		text.WriteString(line)
	}
	return text.String() + footer
}

// changeMessage builds a change notification. The title contains no user input.
func (c composer) changeMessage(changes []Change) notify.Message {
	changes = slices.Clone(changes)
	for i := range changes {
		x := &changes[i]
		x.Link, x.NamespaceName = c.link(x.Link), c.names[x.Namespace]
		if c.omitNotes {
			x.Note = ""
		}
	}
	text, listed := c.changeText(changes), changes[:min(len(changes), maxChanges)]
	for i := range listed {
		x := &listed[i]
		x.Subjects = x.Subjects[:min(len(x.Subjects), maxChangeSubjects)]
		x.Summary = c.changeSummary(x, x.Action, x.Namespace) // webhooks rely on the released wording
	}
	title := fmt.Sprintf(c.choose("[Pharos] %d changes", "[Pharos] %d 项变更"), len(changes))
	if len(changes) == 1 {
		title = c.choose("[Pharos] 1 change", title)
	}
	return notify.Message{Title: title, Text: text, Alarms: []View{}, Changes: listed, OmittedChanges: len(changes) - len(listed)}
}
