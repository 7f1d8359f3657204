package alarm

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/pharos-registry/pharos/service/naming"
)

// localizer formats alarm text in a language: Chinese for "zh", and English otherwise.
type localizer string

func (l localizer) choose(english, chinese string) string {
	return Words{english, chinese}.In(string(l))
}

// oneLine shortens text and replaces nonprintable characters, so that a name chosen by a client
// cannot forge a line in a notification. It retains the end, where long Dubbo names differ.
func oneLine(text string) string {
	const maxLength, tail = 200, 80
	if len(text) > maxLength {
		text = strings.ToValidUTF8(text[:maxLength-tail]+"…"+text[len(text)-tail:], "")
	}
	return strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return ' '
		}
		return r
	}, text)
}

func (c *Cause) displayName() string {
	s := c.Subject
	if s.Group != "" && s.Group != naming.DefaultGroup {
		s.Name = s.Group + "/" + s.Name
	}
	if s.Namespace != "" {
		s.Name = s.Namespace + "/" + s.Name
	}
	return oneLine(s.Name)
}

// Parameters returns the finding's template parameters in the given language.
func (f *Finding) Parameters(language string) map[string]string {
	params := map[string]string{"name": f.displayName()}
	switch f.Condition { // these conditions derive parameters from the subject or Facts
	case ServiceDown, RolloutWithholds:
		params["serviceArgs"] = serviceArgs(f.Subject)
	case ServiceShrunk, ConfigBehind:
		params["count"], params["usual"] = strconv.FormatInt(f.Count, 10), strconv.FormatInt(f.Usual, 10)
	case NodeLagging:
		params["lag"] = localizer(language).describeLag(f.Detail)
	case CertificateExpiring:
		params["file"], params["until"] = strconv.Quote(oneLine(f.Detail)), formatTime(f.Expires, time.UTC)
	}
	if f.Subject.Kind == subjectNode {
		params["node"] = params["name"]
	}
	more, _ := url.ParseQuery(f.Params) // malformed parameters are skipped
	for name := range more {
		params[name] = oneLine(more.Get(name))
	}
	if f.Condition == ServiceDown {
		params["because"] = localizer(language).describeOutageCause(params["cause"])
	}
	if f.Condition == ServiceShrunk {
		params["threshold"] = localizer(language).threshold(params["atMost"], params["below"])
	}
	if f.Condition == "configs_vanished" {
		params["missing"] = localizer(language).describeMissing(params)
	}
	if f.Condition == RolloutStopped {
		params["action"] = localizer(language).guardAction(params["stop"])
		params["scope"], params["because"] = localizer(language).describeStop(params)
		params["because"] += localizer(language).describeLeftover(params)
	}
	return params
}

func (l localizer) describeOutageCause(cause string) string {
	switch cause {
	case downWithoutHeartbeat:
		return l.choose(", because its instances never sent a heartbeat", "，因为其实例从未发送心跳")
	case downAfterDenial:
		return l.choose(", possibly because a login or registration of its application was denied (see `pharos client list --denied`)",
			"，可能是因为其应用的登录或注册被拒绝（见 `pharos client list --denied`）")
	default:
		return ""
	}
}

func (l localizer) guardAction(action string) string {
	if action == "hold" {
		return l.choose("paused", "暂停")
	}
	return l.choose("rolled back", "回滚")
}

// describeStop describes how far a rollout had come, and why its guard intervened. The reason is
// "unhealthy", the cause of an automatic config rollout's pause, or the ID of an alarm condition.
func (l localizer) describeStop(params map[string]string) (scope, because string) {
	scope = Fill(l.choose(" to {instances} at {percent}%", "（面向 {instances}，比例 {percent}%）"), params)
	if params["reason"] == "unhealthy" {
		return scope, l.choose("the new version's instances failed", "新版本的实例出现故障")
	}
	pauses := map[string]Words{
		"node_unreachable": {"a Pharos node is unreachable, so the state of {instances} is unknown", "有 Pharos 节点不可达，{instances} 的状态未知"},
		"no_canary":        {"no running client has the new version", "没有运行中的客户端在使用新版本"},
		"no_instance":      {"the clients at {instances} cannot be matched to registered instances", "客户端 {instances} 无法对应到已注册的实例"},
		"health_path":      {"the health path has not passed on {instances}", "{instances} 的健康检查路径一直未通过"},
		"left":             {"{instances} stopped and were not replaced", "{instances} 已停止且没有新实例接替"},
		"lapsed":           {"{instances} failed briefly or restarted", "{instances} 曾短暂故障或重启"},
		"earlier_fault":    {"{instances} had failed before the rollout", "{instances} 在灰度发布前已有故障"},
		"crashed":          {"{instances} exited after receiving the new version", "{instances} 收到新版本后退出"},
		"starting":         {"{instances} did not finish starting", "{instances} 一直未完成启动"},
		"unregistered":     {"{instances} read the new version repeatedly without registering", "{instances} 反复读取新版本，但未注册"},
		"not_received":     {"{instances} did not fetch the new version", "{instances} 未获取新版本"},
		"too_early":        {"{instances} did not stay healthy long enough", "{instances} 保持健康的时间不足"},
		"failing":          {"the new version failed on {instances}", "新版本在 {instances} 上出现故障"},
		"uncovered":        {"the services at {instances} have no running canary", "{instances} 上的服务没有运行中的灰度实例"},
		"outdated":         {"the current version has a newer change that the rollout lacks", "当前版本有灰度版本未包含的新变更"},
		"changed":          {"another request changed its content or clients", "其他请求修改了灰度内容或客户端"},
		"rejected":         {"its next step was rejected", "下一步操作被拒绝"},
	}
	if words, ok := pauses[params["reason"]]; ok { // the instances are the cause, not the rollout's clients
		return "", Fill(words.In(string(l)), params)
	}
	return scope, fmt.Sprintf(l.choose("the alarm \"%s\" fired", "触发了“%s”告警"), conditionOf(params["reason"]).Title.In(string(l)))
}

// describeLeftover returns a further sentence if a rollback removed keys that Java clients had.
func (l localizer) describeLeftover(params map[string]string) string {
	if params["removedKeys"] == "" {
		return ""
	}
	return Fill(l.choose(
		". Restart the Java clients at {javaClients}, because Spring keeps the values of the removed keys ({removedKeys})",
		"。请重启位于 {javaClients} 的 Java 客户端，因为 Spring 会保留已删除的键（{removedKeys}）的值"), params)
}

// threshold describes the ServiceShrunk threshold. It returns "" for a finding from an earlier
// release, which has neither percentage.
func (l localizer) threshold(atMost, below string) string {
	switch {
	case atMost == "50":
		return l.choose(" (threshold: half or less)", "（阈值：一半及以下）")
	case atMost != "":
		return fmt.Sprintf(l.choose(" (threshold: %s%% or less)", "（阈值：%s%% 及以下）"), atMost)
	case below != "":
		return fmt.Sprintf(l.choose(" (threshold: less than %s%%)", "（阈值：低于 %s%%）"), below)
	default:
		return ""
	}
}

// link returns the console URL for a ChangeRequestWaiting, ServiceShrunk or RolloutStopped alarm. It
// returns "" for other alarms, or if the console's base URL is empty.
func (c *Cause) link(console string) string {
	s := c.Subject
	in := strings.TrimSuffix(console, "/") + "/#/ns/" + url.PathEscape(s.Namespace)
	switch {
	case console == "":
		return ""
	case c.Condition == ChangeRequestWaiting:
		return in + "/drafts/" + url.PathEscape(s.Name)
	case c.Condition == ServiceShrunk:
		return in + "/services/" + url.PathEscape(s.Group) + "/" + url.PathEscape(s.Name)
	case c.Condition == RolloutStopped && s.Kind == subjectConfig:
		return in + "/configs/" + url.PathEscape(s.Group) + "/" + url.PathEscape(s.Name)
	case c.Condition == RolloutStopped:
		return in + "/services/" + url.PathEscape(s.Group) + "/" + url.PathEscape(s.Name) + "?tab=traffic"
	default:
		return ""
	}
}

// Fill replaces each {name} in a Condition template with its value from params.
func Fill(text string, params map[string]string) string {
	var pairs []string
	for name, value := range params {
		pairs = append(pairs, "{"+name+"}", value)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

func (l localizer) summary(condition string, params map[string]string) string {
	text := conditionOf(condition).Text.In(string(l))
	switch {
	case params["name"] == subjectDatabase && params[nodesParam] != "":
		text += fmt.Sprintf(l.choose(" (nodes: %s)", "（节点：%s）"), strings.ReplaceAll(params[nodesParam], " ", l.choose(", ", "、")))
	case params["node"] != "" && !strings.Contains(text, "{name}"):
		text += l.choose(" (node {name})", "（节点 {name}）")
	}
	return Fill(text, params)
}

func (l localizer) view(a *Alarm) View {
	c, language := conditionOf(a.Condition), string(l)
	params := a.Parameters(language)
	title := c.Title
	if a.Condition == NodeLagging && a.Detail == lagUnreachable {
		title = conditionOf(NodeDown).Title
	}
	return View{Alarm: *a, Title: title.In(language), Severity: c.Severity, Summary: l.summary(a.Condition, params), Advice: Fill(c.Cure.In(language), params)}
}

func (l localizer) describeLag(kind string) string {
	switch kind {
	case lagUnreachable:
		return l.choose("is unreachable", "不可达")
	case lagLog:
		return l.choose("is behind on the Raft log", "的 Raft 日志落后")
	default:
		return l.choose("is missing instances that are registered on other nodes", "尚未同步其他节点的实例")
	}
}

// formatTime shows the zone as an offset, because abbreviations such as CST are ambiguous.
func formatTime(at int64, zone *time.Location) string {
	return strings.TrimSuffix(time.UnixMilli(at).In(zone).Format("2006-01-02 15:04 UTC-07:00"), "+00:00")
}

// title returns a notification's title. It counts pending approvals separately from problems.
func (l localizer) title(all []View) string {
	var firing, resolved, waiting int
	for i := range all {
		switch {
		case all[i].State != Firing:
			resolved++
		case all[i].Condition == ChangeRequestWaiting:
			waiting++
		default:
			firing++
		}
	}
	var parts []string
	if firing+resolved > 0 {
		parts = append(parts, fmt.Sprintf(l.choose("%d firing, %d resolved", "%d 条告警，%d 条恢复"), firing, resolved))
	}
	if waiting > 0 {
		parts = append(parts, fmt.Sprintf(l.choose("%d waiting for approval", "%d 个变更申请待审批"), waiting))
	}
	return "[Pharos] " + strings.Join(parts, l.choose(", ", "，"))
}
