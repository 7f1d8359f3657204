// Package catalog implements the service catalog. An Entry records the
// description, owner and lifecycle stage of a service.
package catalog

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// Lifecycle stages of a service.
const (
	Planned    = "planned"
	Live       = "live"
	Deprecated = "deprecated"
	Retired    = "retired"
)

// Limits of a catalog entry. Lengths are in characters, except for maxBytes, which limits the JSON
// encoding. maxItems applies to each list field.
const (
	maxDescriptionLength = 2000
	maxNameLength        = 128
	maxSuccessorLength   = 642 // long enough for a full group@@service name
	maxURLLength         = 1000
	maxItems             = 20
	maxBytes             = 16 << 10
)

// Entry is the catalog entry of a service. Its slices are shared between copies, so replace them
// instead of modifying them.
type Entry struct {
	Description string   `json:"description,omitempty"`
	Owner       string   `json:"owner,omitempty"`
	Team        string   `json:"team,omitempty"`
	Contacts    []string `json:"contacts,omitempty"`
	Links       []Link   `json:"links,omitempty"`
	Tags        []string `json:"tags,omitempty"`
	Criticality string   `json:"criticality,omitempty" enum:"critical,high,low,medium"`
	Lifecycle   string   `json:"lifecycle" enum:"deprecated,live,planned,retired"`
	Sunset      string   `json:"sunset,omitempty"`    // date on which the service will be shut down
	Successor   string   `json:"successor,omitempty"` // the replacement service, as group@@service in the same namespace
}

// Link is a web page about a service.
type Link struct {
	Title string `json:"title,omitempty"`
	URL   string `json:"url"`
}

// Fields returns the field names of a catalog entry.
func Fields() []string {
	return []string{"description", "owner", "team", "contacts", "links", "tags", "criticality", "lifecycle", "sunset", "successor"}
}

// fieldValues returns the fields in the order of Fields, formatted as setField parses them.
func (c *Entry) fieldValues() []string {
	links := make([]string, len(c.Links))
	for i, l := range c.Links {
		links[i] = strings.TrimSpace(l.Title + " " + l.URL)
	}
	return []string{
		c.Description, c.Owner, c.Team, strings.Join(c.Contacts, ", "), strings.Join(links, "\n"), strings.Join(c.Tags, ", "),
		c.Criticality, c.Lifecycle, c.Sunset, c.Successor,
	}
}

// Ending reports whether the service is deprecated or retired.
func (c *Entry) Ending() bool { return c.Lifecycle == Deprecated || c.Lifecycle == Retired }

// Change maps the JSON names of Entry fields to new values. A blank value clears the field, or
// resets the lifecycle to Live.
type Change map[string]string

// withChange returns a validated copy of c, the entry of service k, with change applied.
func (c Entry) withChange(k naming.Key, change Change) (Entry, error) {
	for _, field := range Fields() {
		if text, ok := change[field]; ok {
			if err := c.setField(field, text); err != nil {
				return c, err
			}
		}
	}
	if !c.Ending() {
		if strings.TrimSpace(change["sunset"]+change["successor"]) != "" {
			return c, badParamf("sunset and successor can only be set when lifecycle is deprecated or retired").Because("not_ending").At("lifecycle")
		}
		c.Sunset, c.Successor = "", ""
	}
	if c.Successor == "" {
		return c, nil
	}
	if !strings.Contains(c.Successor, "@@") {
		c.Successor = k.Group + "@@" + c.Successor
	}
	if _, _, err := naming.ParseGrouped(c.Successor); err != nil || c.Successor == k.Grouped() || strings.Count(c.Successor, "@@") > 1 {
		return c, badParamf("successor must be a different service, in the form name or group@@name").Because("successor").At("successor")
	}
	return c, nil
}

func (c *Entry) setField(field, text string) (err error) {
	text = strings.TrimSpace(text)
	switch field {
	case "description":
		c.Description, err = text, checkText(field, field, text, maxDescriptionLength, "\r\n\t")
	case "owner":
		c.Owner, err = text, checkText(field, field, text, maxNameLength, "")
	case "team":
		c.Team, err = text, checkText(field, field, text, maxNameLength, "")
	case "contacts":
		c.Contacts, err = parseList(field, text)
	case "links":
		c.Links, err = parseLinks(text)
	case "tags":
		c.Tags, err = parseList(field, text)
	case "criticality":
		c.Criticality, err = text, checkChoice(field, text, "critical", "high", "medium", "low")
	case "lifecycle":
		c.Lifecycle, err = cmp.Or(text, Live), checkChoice(field, text, Planned, Live, Deprecated, Retired)
	case "sunset":
		c.Sunset = text
		if _, bad := time.Parse(time.DateOnly, text); bad != nil && text != "" {
			err = badParamf("sunset must be a date such as 2030-12-31").Because("format", "example", "2030-12-31").At("sunset")
		}
	case "successor":
		c.Successor, err = text, checkText(field, field, text, maxSuccessorLength, "")
	}
	return err
}

func badParamf(format string, args ...any) *service.Error {
	return service.Errorf(service.BadParam, format, args...)
}

func checkText(field, label, text string, limit int, allowedControls string) error {
	switch {
	case utf8.RuneCountInString(text) > limit:
		return badParamf("%s is limited to %d characters", label, limit).Because("too_long", "limit", limit).At(field)
	case !utf8.ValidString(text), strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune(allowedControls, r) }):
		return badParamf("%s must be UTF-8 without control characters", label).Because("control_characters").At(field)
	}
	return nil
}

func checkChoice(field, text string, choices ...string) error {
	if text != "" && !slices.Contains(choices, text) {
		return badParamf("%s must be one of %s", field, strings.Join(choices, ", ")).Because("one_of", "values", strings.Join(choices, ", ")).At(field)
	}
	return nil
}

func parseList(field, text string) (items []string, _ error) {
	for item := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == '，' }) {
		item = strings.TrimSpace(item)
		if item == "" || slices.Contains(items, item) {
			continue
		}
		if err := checkText(field, "each item in "+field, item, maxNameLength, ""); err != nil {
			return nil, err
		}
		items = append(items, item)
		if len(items) > maxItems {
			return nil, badParamf("a catalog entry is limited to %d %s", maxItems, field).Because("too_many_items", "limit", maxItems).At(field)
		}
	}
	return items, nil
}

// parseLinks parses one link per line: an optional title followed by the URL.
func parseLinks(text string) (links []Link, _ error) {
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		l := Link{strings.Join(words[:len(words)-1], " "), words[len(words)-1]}
		if u, err := url.Parse(l.URL); err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
			return nil, badParamf("link %d must end with a URL that begins with http:// or https://", len(links)+1).
				Because("link", "line", len(links)+1).At("links")
		}
		if err := cmp.Or(checkText("links", "link title", l.Title, maxNameLength, ""), checkText("links", "link URL", l.URL, maxURLLength, "")); err != nil {
			return nil, err
		}
		links = append(links, l)
		if len(links) > maxItems {
			return nil, badParamf("a catalog entry is limited to %d links", maxItems).Because("too_many_items", "limit", maxItems).At("links")
		}
	}
	return links, nil
}
