package auth

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// Limits on what a refusal or a warning names.
const (
	maxNamedClients = 20
	maxNamedLacks   = 3
	// maxWarningBytes keeps a warning within the response headers that a proxy accepts, even if each byte
	// must be escaped.
	maxWarningBytes = 1000
)

// KeyAccessInUse is the error key of a change that CheckAccessChange refuses.
const KeyAccessInUse = "access_in_use"

// The kinds of accounts that a change can cut off.
const (
	kindApplication = "application"
	kindToken       = "token"
	kindUser        = "user"
)

// cutOff is an account whose next request a change would deny.
type cutOff struct {
	Name      string   `json:"name"`
	Kind      string   `json:"kind"`
	Lacks     []string `json:"lacks"`               // the lost permissions that it uses; empty if it loses its login
	Uncertain bool     `json:"uncertain,omitempty"` // it loses permissions, and what it uses is not fully known
	LastUsed  int64    `json:"lastUsed"`            // Unix milliseconds
	Address   string   `json:"address,omitempty"`   // of the account's last client
	Client    string   `json:"client,omitempty"`
}

// String formats p as the command line does.
func (p Permission) String() string { return p.Resource + "=" + p.Action }

func (c *cutOff) describe() string {
	name := c.Kind + " " + c.Name
	if c.Kind == kindToken {
		name = "token " + TokenName(c.Name) + " of " + Person(c.Name)
	}
	details := "last used " + describeAge(c.LastUsed) + " ago"
	if c.Address != "" {
		details += "; last client: " + cmp.Or(c.Client, "an unnamed client") + " at " + c.Address
	}
	switch {
	case c.Uncertain:
		details = "may need the permissions that it loses; " + details
	case len(c.Lacks) > 0:
		details = "needs " + listFirst(c.Lacks, maxNamedLacks) + "; " + details
	}
	return name + " (" + details + ")"
}

func describeAge(at int64) string {
	const day = 24 * time.Hour
	age := max(0, time.Since(time.UnixMilli(at)))
	if age >= 2*day {
		return fmt.Sprintf("%d days", age/day)
	}
	return age.Truncate(time.Second).String()
}

// listFirst joins the first items, followed by a count of the rest.
func listFirst(items []string, limit int) string {
	if len(items) <= limit {
		return strings.Join(items, ", ")
	}
	return fmt.Sprintf("%s, and %d more", strings.Join(items[:limit], ", "), len(items)-limit)
}

// impact is what a change of access would break.
type impact struct {
	clients    []cutOff // the most recently used first
	namespaces []string // would have no approver
	missing    []string // the nodes that did not report what their clients use
}

func (x *impact) isHarmless() bool { return len(x.clients)+len(x.namespaces)+len(x.missing) == 0 }

// describe returns a sentence that names up to limit clients, with the given verbs.
func (x *impact) describe(limit int, cutsOff, leaves string) string {
	var effects []string
	if len(x.clients) > 0 {
		names := make([]string, len(x.clients))
		for i := range x.clients {
			names[i] = x.clients[i].describe()
		}
		effects = append(effects, cutsOff+" "+listFirst(names, limit))
	}
	if len(x.namespaces) > 0 {
		effects = append(effects, leaves+" nobody to approve change requests in namespace "+listFirst(x.namespaces, limit))
	}
	if len(x.missing) > 0 {
		effects = append(effects, "may cut off clients of nodes that did not respond ("+strings.Join(x.missing, ", ")+")")
	}
	return "this change " + strings.Join(effects, ", and ")
}

func (x *impact) warning() string {
	for limit := maxNamedClients; ; limit-- {
		if text := x.describe(limit, "cuts off", "leaves"); len(text) <= maxWarningBytes || limit == 1 {
			return strings.ToValidUTF8(text[:min(len(text), maxWarningBytes)], "")
		}
	}
}

func (x *impact) refusal() *service.Error {
	var advice []string
	if len(x.clients) > 0 {
		advice = append(advice, "move the clients to other access")
	}
	if len(x.namespaces) > 0 {
		advice = append(advice, "add an approver")
	}
	if len(x.missing) > 0 {
		advice = append(advice, "start, upgrade or remove the nodes")
	}
	named := append([]cutOff{}, x.clients[:min(len(x.clients), maxNamedClients)]...)
	for i := range named {
		named[i].Lacks = named[i].Lacks[:min(len(named[i].Lacks), maxNamedLacks)]
	}
	clients, _ := json.Marshal(named) //nolint:errchkjson // only strings and numbers
	return service.Errorf(service.Conflict, "%s; %s first, or force the change", x.describe(maxNamedClients, "would cut off", "would leave"), strings.Join(advice, " and ")).
		Keyed(KeyAccessInUse, "clients", string(clients), "more", strconv.Itoa(len(x.clients)-len(named)),
			"namespaces", strings.Join(x.namespaces, ", "), "nodes", strings.Join(x.missing, ", "))
}
