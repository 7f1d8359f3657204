package settings

// Alarms holds the settings for delivering alarm notifications.
type Alarms struct {
	Proxy   string // pharos.alarm.proxy; empty means no proxy
	CAFile  string // pharos.alarm.ca-file
	Console string // pharos.alarm.console-url; defaults to this node's URL
}

func (a *Alarms) keys() []settingDef {
	return []settingDef{
		{name: "pharos.alarm.proxy", secret: true, doc: "HTTP proxy for notifications to DingTalk, WeCom, Feishu and Slack, in the form `http://user:password@host:port`. Webhooks do not use it.", value: webURL(&a.Proxy)},
		{name: "pharos.alarm.ca-file", doc: "PEM file of CA certificates to trust for alarm receivers, in addition to the system CAs.", value: text(&a.CAFile)},
		{name: "pharos.alarm.console-url", doc: "Console URL for the links in alarm notifications, such as `https://pharos.example.com/nacos`. Defaults to the address of the node that sends the notification.", value: webURL(&a.Console)},
	}
}
