package alarm

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/monitoring/notify"
)

// composer builds the notifications for one receiver.
type composer struct {
	localizer

	zone      *time.Location
	names     namespaceNames
	node      string // the sending node
	console   string // the console URL; "" omits links
	limit     int    // the maximum size of the text, in bytes
	minority  bool   // the sending node cannot reach a quorum
	omitNotes bool   // omit free text: the notes of changes, and the owners and possible causes of alarms
}

func (s *Service) composerFor(ctx context.Context, r *Receiver) composer {
	zone, err := time.LoadLocation(r.TimeZone)
	if err != nil { // the node that saved the receiver may know more zones
		zone = time.UTC
	}
	return composer{localizer: localizer(r.Language), zone: zone, names: s.namespaceNames(ctx), node: s.o.Peers.Self(), console: s.o.Console, limit: r.MaxText()}
}

// link returns the URL of a console route, or "" if there is no route or links are omitted.
func (c composer) link(route string) string {
	if c.console == "" || route == "" {
		return ""
	}
	return strings.TrimSuffix(c.console, "/") + "/#" + route
}

// linkLine returns a line with a label and a link, or "" if there is no link.
func linkLine(label, link string) string {
	if link == "" {
		return ""
	}
	return label + link + "\n"
}

func (c composer) footer() string {
	footer := c.choose("Sent by ", "发送节点：") + c.node
	if c.minority {
		footer += c.choose(", which cannot reach a quorum, so its instance data may be incomplete", "（该节点无法连接多数派，实例数据可能不完整）")
	}
	return footer
}

// complete returns a copy of v with its namespace name and absolute links.
func (c composer) complete(v *View) View {
	out := *v
	out.Link, out.NamespaceName, out.PossibleCause = v.link(c.console), c.names[v.Subject.Namespace], nil
	if v.PossibleCause != nil && !c.omitNotes {
		out.PossibleCause = v.PossibleCause.edited(func(x *PossibleCause) { x.Link, x.UndoLink = c.link(x.Link), c.link(x.UndoLink) })
	}
	return out
}

func (c composer) alarmLine(v *View) string {
	params := v.Parameters(string(c.localizer))
	if v.Condition == CertificateExpiring {
		params["until"] = formatTime(v.Expires, c.zone)
	}
	line := c.summary(v.Condition, params)
	if v.NamespaceName != "" && !replacesID(v.NamespaceName, v.Subject.Namespace) {
		line = "[" + v.NamespaceName + "] " + line
	}
	if v.State != Firing {
		return fmt.Sprintf(c.choose("Resolved after %s: %s\n", "已恢复（持续 %s）：%s\n"), time.Duration((v.Ended-v.Since)/1000)*time.Second, line)
	}
	line += c.choose(", since ", "，始于 ") + formatTime(v.Since, c.zone)
	if owners := strings.Trim(v.Owner+", "+v.Team, ", "); owners != "" && !c.omitNotes {
		line += " (" + oneLine(owners) + ")"
	}
	return line + "\n" + linkLine("", v.Link)
}

// causeLines returns the description of an alarm's possible cause, and the line with its undo link.
// It omits the links if an earlier alarm has the same cause.
func (c composer) causeLines(view *View, earlier []View) (text, undo string) {
	cause := view.PossibleCause
	if cause == nil {
		return "", ""
	}
	text = fmt.Sprintf(c.choose("Possible cause: %s at %s\n", "可能的原因：%s（%s）\n"), cause.Summary, formatTime(cause.At, c.zone))
	if cause.Undone {
		text += c.choose("This change was undone.\n", "该变更已撤销。\n")
	}
	if slices.ContainsFunc(earlier, func(v View) bool { return v.PossibleCause != nil && v.PossibleCause.ID == cause.ID }) {
		return text, ""
	}
	label := fmt.Sprintf(c.choose("Preview undoing the possible cause (%s): ", "预览撤销可能的原因（%s）："), oneLine(view.Subject.Name))
	return text + linkLine(c.choose("Diff: ", "差异："), cause.Link), linkLine(label, cause.UndoLink)
}

// otherCauseLines describes the other candidates of an alarm's possible cause.
func (c composer) otherCauseLines(view *View) string {
	if view.PossibleCause == nil {
		return ""
	}
	var text strings.Builder
	for i := range view.PossibleCause.Others {
		x := &view.PossibleCause.Others[i]
		fmt.Fprintf(&text, c.choose("Also possible: %s at %s\n", "也可能是：%s（%s）\n"), x.Summary, formatTime(x.At, c.zone))
		text.WriteString(linkLine(c.choose("Diff: ", "差异："), x.Link))
	}
	return text.String()
}

// sharesAdvice reports whether one line of advice covers two alarms. Services that are down share
// the advice of the first one, whose command serves as the example.
func sharesAdvice(a, b *View) bool {
	return a.State == b.State && (a.Advice == b.Advice || (a.Condition == ServiceDown && b.Condition == ServiceDown))
}

// alarmMessage builds a notification from sorted alarms. Alarms that do not fit in the text are
// only counted there. Consecutive alarms with the same advice share one line of advice, which
// their undo links follow.
func (c composer) alarmMessage(due []View) notify.Message {
	const reserve = 50 // bytes for the line that counts omitted alarms
	footer := c.footer()
	if len(due) > 1 {
		footer = linkLine(c.choose("All alarms: ", "全部告警："), c.link("/alarms")) + footer
	}
	var text strings.Builder
	views := make([]View, len(due))
	omitted := 0
	pendingAdvice := "" // the advice and undo links of the current run of alarms, written when the run ends
	for i := range due {
		views[i] = c.complete(&due[i])
		line := c.alarmLine(&views[i])
		nextAdvice := "" // replaces pendingAdvice if this alarm fits
		if views[i].State == Firing {
			nextAdvice = "→ " + views[i].Advice + "\n"
		}
		if i > 0 && sharesAdvice(&views[i-1], &views[i]) {
			nextAdvice = pendingAdvice
		} else {
			line = pendingAdvice + line
		}
		room := c.limit - text.Len() - len(line) - len(nextAdvice) - len(footer) - reserve
		if omitted > 0 || room < 0 {
			omitted++
			continue
		}
		text.WriteString(line)
		if cause, undo := c.causeLines(&views[i], views[:i]); len(cause)+len(undo) <= room {
			text.WriteString(cause)
			nextAdvice += undo
			if others := c.otherCauseLines(&views[i]); len(cause)+len(undo)+len(others) <= room/(len(due)-i) { // leave room for the remaining alarms
				text.WriteString(others)
			}
		}
		pendingAdvice = nextAdvice
	}
	text.WriteString(pendingAdvice)
	if omitted > 0 {
		fmt.Fprintf(&text, c.choose("%d more alarms are listed in the console\n", "另有 %d 条，见控制台\n"), omitted)
	}
	return notify.Message{Title: c.title(views), Text: text.String() + footer, Alarms: views}
}
