package alarm

import (
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/notify"
)

// wording is a language: zh, or else English.
type wording string

func (w wording) of(english, chinese string) string {
	if w == "zh" {
		return chinese
	}
	return english
}

// oneLine keeps a name that a client chose from passing for a line of the message.
func oneLine(text string) string {
	const most = 200
	if len(text) > most {
		text = strings.ToValidUTF8(text[:most], "") + "…"
	}
	return strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return ' '
		}
		return r
	}, text)
}

func (c *Cause) name() string {
	s := c.Subject
	if s.Group != "" && s.Group != naming.DefaultGroup {
		s.Name = s.Group + "/" + s.Name
	}
	if s.Namespace != "" {
		s.Name = s.Namespace + "/" + s.Name
	}
	return oneLine(s.Name)
}

func (w wording) view(a *Alarm) View {
	v, name := View{Alarm: *a}, a.name()
	switch a.Condition {
	case ServiceDown:
		v.Summary = name + w.of(" has no serving instance", " 没有可用实例")
		v.Advice = w.of("Start or enable an instance; if the service is no longer needed, retire it on its card.", "启动或上线一个实例；如果不再需要该服务，请在服务名片中将其设为已退役。")
	case ServiceShrunk:
		v.Summary = fmt.Sprintf(w.of("%s is down to %d of %d instances", "%s 的可用实例降至 %d/%d"), name, a.Count, a.Usual)
		v.Advice = w.of("Check the last deployment and the missing hosts, and add capacity.", "检查最近一次发布和缺失的主机，并补充容量。")
	case ServiceFlapping:
		v.Summary = name + w.of(" is flapping", " 的实例反复上下线")
		v.Advice = w.of("Find the instance with the most drops on the SLA tab; look for a crash loop, GC pauses or packet loss.", "在 SLA 页找到掉线最多的实例，排查反复崩溃、GC 停顿或丢包。")
	case ConfigBehind:
		v.Summary = fmt.Sprintf(w.of("%s has not reached %d of its clients", "%s 的新版本尚有 %d 个客户端未获取"), name, a.Count)
		v.Advice = w.of("Open the config's listeners and push again, or restart the clients that are behind.", "在该配置的监听者页面重新推送，或重启落后的客户端。")
	case NodeLagging:
		v.Summary = w.of("Node ", "节点 ") + name + w.lag(a.Detail)
		v.Advice = w.of("Check the node's process, disk and network before you restart any other node.", "先检查该节点的进程、磁盘和网络，期间不要重启其他节点。")
	case NoLeader:
		v.Summary = w.of("The cluster has no leader", "集群没有 Leader")
		v.Advice = w.of("Bring a majority of the nodes back; until then replicated writes fail.", "恢复过半数节点；在此之前需要复制的写入都会失败。")
	case CertificateExpiring:
		v.Summary = fmt.Sprintf(w.of("The certificate %q of %s is valid until %s", "证书 %q（节点 %s）的有效期至 %s"), oneLine(a.Detail), name, moment(a.Expires))
		v.Advice = w.of("Replace its files; for a certificate between nodes, also restart the node.", "替换证书文件；节点间通信的证书还需重启该节点。")
	}
	return v
}

func (w wording) lag(how string) string {
	switch how {
	case lagUnreachable:
		return w.of(" does not answer", " 无响应")
	case lagLog:
		return w.of(" is behind the Raft log", " 的 Raft 日志落后")
	default:
		return w.of(" lacks instances of the others", " 尚未同步其他节点的实例")
	}
}

func moment(at int64) string { return time.UnixMilli(at).UTC().Format("2006-01-02 15:04 UTC") }

func (w wording) line(v *View) string {
	if v.State != Firing {
		return fmt.Sprintf(w.of("Resolved after %s: %s\n", "已恢复（持续 %s）：%s\n"), time.Duration((v.Ended-v.Since)/1000)*time.Second, v.Summary)
	}
	line := v.Summary + w.of(", since ", "，始于 ") + moment(v.Since)
	if who := strings.Trim(v.Owner+", "+v.Team, ", "); who != "" {
		line += " (" + oneLine(who) + ")"
	}
	return line + "\n"
}

// message groups sorted alarms by condition, with one line of advice for each, in limit bytes.
func (w wording) message(due []*entry, node string, minority bool, limit int) notify.Message {
	const reserve = 40 // for the number of those that do not fit
	foot := w.of("Sent by ", "发送节点：") + node
	if minority {
		foot += w.of(", which reaches no majority of the nodes and may not see all instances", "（无法连接过半数节点，看到的实例可能不全）")
	}
	var text strings.Builder
	views, firing, more, advice := make([]View, len(due)), 0, 0, ""
	for i, e := range due {
		views[i] = w.view(&e.Alarm)
		line, next := w.line(&views[i]), ""
		if e.State == Firing {
			firing, next = firing+1, "→ "+views[i].Advice+"\n"
		}
		if next != advice {
			line = advice + line
		}
		if more > 0 || text.Len()+len(line)+len(next)+len(foot)+reserve > limit {
			more++
			continue
		}
		text.WriteString(line)
		advice = next
	}
	text.WriteString(advice)
	if more > 0 {
		fmt.Fprintf(&text, w.of("%d more in the console\n", "另有 %d 条，见控制台\n"), more)
	}
	title := fmt.Sprintf(w.of("[Pharos] %d firing, %d resolved", "[Pharos] %d 条告警，%d 条恢复"), firing, len(due)-firing)
	return notify.Message{Title: title, Text: text.String() + foot, Alarms: views}
}
