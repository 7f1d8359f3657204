package cli

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

const (
	receiverPath  = alarmPath + "/receiver"
	receiverTypes = "webhook, dingtalk, feishu, wecom, slack, mail"
)

func receiverCommands() []*Command {
	return []*Command{
		{Name: "receiver list", Summary: "List receivers and the result of their last delivery", Run: listReceivers},
		{Name: "receiver set", Args: "NAME", Summary: "Create or update a receiver; omitted flags keep their current values", Run: setReceiver, Flags: func(f *flag.FlagSet) {
			f.String("type", "", "receiver `type`: "+receiverTypes+" (default for a new receiver: webhook)")
			f.String("url", "", "destination `URL`; for mail, smtps://HOST:465 or smtp://HOST:587; changing it requires the secret again")
			f.Bool("force", false, "with --url, discard the stored secret")
			f.Bool("secret-stdin", false, "read the signing secret or SMTP password from standard input, or prompt for it")
			f.String("language", "", "`language` of the notifications: en or zh (default for a new receiver: en)")
			f.String("time-zone", "", "time `zone` of the notifications, such as Asia/Shanghai (default for a new receiver: UTC)")
			f.String("conditions", "", "send only alarms of these comma-separated `types`; an empty value sends all")
			f.Bool("alarms", true, "send alarms; use --alarms=false for a receiver that gets only changes")
			f.String("changes", "", "send changes of these comma-separated `kinds`: "+strings.Join(alarm.ChangeKinds(), ", ")+"; an empty value sends none")
			f.String("namespaces", "", "send only alarms and changes in the namespaces with these comma-separated `ids`; an empty value sends all")
			f.String("teams", "", "send only the alarms of, and the changes readable by, these comma-separated `teams`; an empty value sends all")
			f.String("from", "", "mail only: sender `address`")
			f.String("to", "", "mail only: comma-separated recipient `addresses`")
			f.String("smtp-user", "", "mail only: SMTP user `name`")
		}},
		{Name: "receiver test", Args: "NAME", Summary: "Send a test notification to a receiver", Run: testReceiver},
		{Name: "receiver delete", Args: "NAME", Summary: "Delete a receiver", Run: deleteReceiver},
	}
}

func findReceivers(ctx context.Context, c *Call) ([]alarm.ReceiverView, error) {
	return client.Do[[]alarm.ReceiverView](ctx, c.Client, http.MethodGet, receiverPath+"/list", nil)
}

func listReceivers(ctx context.Context, c *Call) error {
	rows, err := findReceivers(ctx, c)
	if err != nil {
		return err
	}
	filter := func(items []string) string { return cmp.Or(strings.Join(items, ","), "*") }
	return Table(c, rows, "NAME\tTYPE\tDESTINATION\tCONDITIONS\tNAMESPACES\tTEAMS\tCHANGES\tLAST DELIVERY", func(r alarm.ReceiverView) []any {
		last := "-"
		if r.Last.At != 0 {
			last = localTime(r.Last.At) + " " + cmp.Or(r.Last.Error, "ok")
		}
		conditions := filter(r.Conditions)
		if r.NoAlarms {
			conditions = "-"
		}
		return []any{r.Name, r.Type, r.Origin, conditions, filter(r.Namespaces), filter(r.Teams), cmp.Or(strings.Join(r.Changes, ","), "-"), last}
	})
}

// setReceiver creates or updates a receiver. It sends only the given flags, so the others keep their values.
func setReceiver(ctx context.Context, c *Call) error {
	if c.flagGiven("namespace") {
		return Usagef("--namespace does not apply to this command; use --namespaces to filter the receiver's alarms")
	}
	all, err := findReceivers(ctx, c)
	if err != nil {
		return err
	}
	var old alarm.ReceiverView
	name, outcome := c.Args[0], "created"
	if i := slices.IndexFunc(all, func(r alarm.ReceiverView) bool { return r.Name == name }); i >= 0 {
		old, outcome = all[i], "updated"
	}
	params := url.Values{"name": {name}, "type": {cmp.Or(old.Type, "webhook")}}
	for flagName, param := range map[string]string{
		"type": "type", "url": "secretUrl", "language": "language", "time-zone": "timeZone", "conditions": "conditions", "changes": "changes",
		"namespaces": "namespaces", "teams": "teams", "from": "from", "to": "to", "smtp-user": "user",
	} {
		if c.flagGiven(flagName) {
			params.Set(param, Flag[string](c, flagName))
		}
	}
	if c.isOn("force") {
		params.Set("secret", "")
	}
	if c.flagGiven("alarms") {
		params.Set("alarms", strconv.FormatBool(Flag[bool](c, "alarms")))
	}
	if params.Get("secretUrl") == "" && params.Get("type") != old.Type {
		return Usagef("--url is required to create a receiver or to change its type")
	}
	if Flag[bool](c, "secret-stdin") {
		secret, err := readPassword(ctx, c, "Secret")
		if err != nil {
			return err
		}
		params.Set("secret", secret)
	}
	var warnings []string
	_, err = client.Do[bool](ctx, c.Client, http.MethodPut, receiverPath, params, client.Warnings(&warnings))
	printWarnings(c, warnings)
	return c.reportSuccess(err, "receiver %q %s", name, outcome)
}

func testReceiver(ctx context.Context, c *Call) error {
	d, err := client.Do[alarm.Delivery](ctx, c.Client, http.MethodPost, receiverPath+"/test", url.Values{"name": {c.Args[0]}})
	if err != nil {
		return err
	}
	if err := c.Print(d, func() error { return nil }); err != nil {
		return err
	}
	if d.Error != "" {
		return fmt.Errorf("test notification to receiver %q failed: %s", c.Args[0], d.Error)
	}
	c.Notef("test notification sent to receiver %q", c.Args[0])
	return nil
}

func deleteReceiver(ctx context.Context, c *Call) error {
	_, err := client.Do[bool](ctx, c.Client, http.MethodDelete, receiverPath, url.Values{"name": {c.Args[0]}})
	return c.reportSuccess(err, "receiver %q deleted", c.Args[0])
}
