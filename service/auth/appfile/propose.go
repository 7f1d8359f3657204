package appfile

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// Clients lists the senders without valid credentials.
type Clients struct {
	Items   []Client
	Nodes   peers.Statuses
	Dropped bool // Items is incomplete, because a node has reached its limit
}

// Client is a sender without valid credentials. The sender chooses all of its text.
type Client struct {
	App, IP, Agent string // App is empty if the client reports no name
	Registers      []auth.Resource
	Examples       []auth.Permission // what some of its other requests need
	LongPolls      bool              // it listens to configs as a 1.x SDK does
	Failures       []string          // describes its failed logins
	Seen           int64             // Unix milliseconds
}

// proposeApplications adds an application for each name that clients report or, failing that, for each
// service that they register. It grants nothing, because anybody can send any name.
func (d *document) proposeApplications(clients []Client, reserve func(name string) bool) {
	byName := d.groupByName(clients)

	// A valid name goes first, so that no other name is mapped to it.
	var valid, others []string
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		if validName(name) == name {
			valid = append(valid, name)
		} else {
			others = append(others, name)
		}
	}
	assigned := map[string]bool{}
	for _, reported := range slices.Concat(valid, others) {
		name := chooseName(reported, func(name string) bool { return !assigned[name] && (d.entries[name] != nil || reserve(name)) })
		note := fmt.Sprintf("Clients named %.100q still have no valid credentials, at %s.", reported, listAddresses(byName[reported]))
		switch {
		case name == "":
			d.clients = append(d.clients, note)
			continue
		case d.entries[name] == nil:
			d.entries[name] = newEntry()
			note = fmt.Sprintf("New, for the clients named %.100q, at %s.", reported, listAddresses(byName[reported]))
		}
		assigned[name], d.entries[name].notes = true, append(d.entries[name].notes, note)
	}
}

// groupByName returns the clients by their names, and lists the others in the document.
func (d *document) groupByName(clients []Client) map[string][]*Client {
	byName, hasNamedClient := map[string][]*Client{}, map[string]bool{}
	var unnamed []*Client
	for i := range clients {
		c, names := &clients[i], clients[i].names()
		for _, name := range names {
			byName[name], hasNamedClient[c.IP] = append(byName[name], c), true
		}
		if len(names) == 0 {
			unnamed = append(unnamed, c)
		}
	}
	for _, c := range unnamed {
		if c.LongPolls && hasNamedClient[c.IP] { // the config client of the Java SDK 1.x has a user agent of its own
			d.listeners = append(d.listeners, c.describe())
		} else {
			d.clients = append(d.clients, c.describe())
		}
	}
	d.clients, d.listeners = slices.Compact(slices.Sorted(slices.Values(d.clients))), slices.Compact(slices.Sorted(slices.Values(d.listeners)))
	return byName
}

// chooseName returns the first application name for a reported name that isUsable accepts, or "".
func chooseName(reported string, isUsable func(name string) bool) string {
	const maxAttempts = 100
	name := validName(reported)
	for attempt := 1; attempt <= maxAttempts; attempt++ {
		if isUsable(name) {
			return name
		}
		name = fmt.Sprintf("app-%.42s", validName(reported)) // a prefix also avoids the reserved prefixes, such as LDAP_
		if attempt > 1 {
			name += fmt.Sprint("-", attempt)
		}
	}
	return ""
}

var invalidInName = regexp.MustCompile(`[^\p{L}\p{N}_.-]+`)

// validName maps any text to the characters and the length of an application name. The result does not
// start with a hyphen, which a command line would read as a flag.
func validName(text string) string {
	name := fmt.Sprintf("%.50s", strings.Trim(invalidInName.ReplaceAllString(text, "-"), "-"))
	if name == "" {
		return "unnamed"
	}
	return name
}

// names returns the name that c reports, or else the distinct names of the services that it registers.
// A Dubbo application also registers each of its interfaces, which count only if there is no other service.
func (c *Client) names() []string {
	if c.App != "" {
		return []string{c.App}
	}
	var services, interfaces []string
	for _, r := range c.Registers {
		switch {
		case strings.HasPrefix(r.Name, "providers:"), strings.HasPrefix(r.Name, "consumers:"):
			interfaces = append(interfaces, r.Name)
		case r.Name != "":
			services = append(services, r.Name)
		}
	}
	if len(services) == 0 {
		services = interfaces
	}
	slices.Sort(services)
	return slices.Compact(services)
}

func (c *Client) describe() string {
	var needs []string
	for _, p := range sortPermissions(slices.Clone(c.Examples)) {
		needs = append(needs, formatPermission(p))
	}
	line := fmt.Sprintf("- %.60s, %.100q, last seen %s", c.IP, c.Agent, time.UnixMilli(c.Seen).UTC().Format(time.DateOnly))
	if len(needs) > 0 {
		line += ", uses " + abbreviate(needs)
	}
	return strings.Join(append([]string{line}, c.Failures...), ", ")
}

func listAddresses(clients []*Client) string {
	var addresses []string
	for _, c := range clients {
		addresses = append(addresses, fmt.Sprintf("%.60s", c.IP))
	}
	slices.Sort(addresses)
	return abbreviate(slices.Compact(addresses))
}

// abbreviate joins the first items, and counts the rest.
func abbreviate(items []string) string {
	const maxItems = 3
	if more := len(items) - maxItems; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(items[:maxItems], ", "), more)
	}
	return strings.Join(items, ", ")
}
