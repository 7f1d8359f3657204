package naming

import (
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// Labels returns the labels of an IP address, or nil. It must be fast and safe for concurrent use.
// A nil Labels means that the server has no label source.
type Labels func(ip string) map[string]string

// Labels returns the label source from Options.
func (s *Service) Labels() Labels { return s.labels }

// Selector filters the instances that a consumer receives. The zero Selector matches all instances.
type Selector struct {
	Label      bool     // filter by labels
	Expression string   // the original expression
	Names      []string // sorted names of the labels that consumer and provider must share
}

// maxSelectorBytes limits the selector parameter, which is evaluated for every instance of every
// response.
const maxSelectorBytes = 16 << 10

// ParseSelector parses a selector parameter, which is JSON that may be URL-encoded a second time.
// Blank input yields the zero Selector.
func ParseSelector(raw string) (Selector, error) {
	switch {
	case strings.TrimSpace(raw) == "":
		return Selector{}, nil
	case len(raw) > maxSelectorBytes:
		return Selector{}, service.Errorf(service.BadSelector, "selector is limited to %d bytes", maxSelectorBytes).
			Because("too_many_bytes", "limit", maxSelectorBytes).At("selector")
	}
	if s, err := url.QueryUnescape(raw); err == nil {
		raw = s
	}
	var in selectorJSON
	if err := json.Unmarshal([]byte(raw), &in); err != nil {
		return Selector{}, service.Wrap(service.BadSelector, err, "not match any type of selector!").Because("selector").At("selector")
	}
	return in.selector()
}

func (in selectorJSON) selector() (Selector, error) {
	switch in.Type {
	case "none":
		return Selector{}, nil
	case "label":
		names, ok := parseExpression(in.Expression)
		if !ok {
			return Selector{}, service.Errorf(service.Internal, "Selector parses failed: parse expression failed!")
		}
		return Selector{Label: true, Expression: strings.Clone(in.Expression), Names: names}, nil
	default:
		return Selector{}, service.Errorf(service.BadSelector, "not match any type of selector!").Because("selector").At("selector")
	}
}

// parseExpression returns the sorted label names in an expression of the form "CONSUMER.label.A =
// PROVIDER.label.A & ...". It ignores white space.
func parseExpression(expr string) ([]string, bool) {
	const consumer, provider = "CONSUMER.label.", "PROVIDER.label."
	expr = strings.Join(strings.Fields(expr), "")
	names := []string{}
	if expr == "" {
		return names, true
	}
	for term := range strings.SplitSeq(expr, "&") {
		left, right, ok := strings.Cut(term, "=")
		if !ok {
			return nil, false
		}
		left, okL := strings.CutPrefix(left, consumer)
		right, okR := strings.CutPrefix(right, provider)
		if !okL || !okR || left != right || left == "" || strings.ContainsAny(left, "=<>!") {
			return nil, false
		}
		names = append(names, left)
	}
	slices.Sort(names)
	return slices.Compact(names), true
}

// dependsOnConsumer reports whether the selection can differ between consumers.
func (s Selector) dependsOnConsumer() bool { return s.Label && len(s.Names) > 0 }

// filter returns the indexes in picked whose instances match the consumer's labels. It returns all
// of picked if no instance matches or there is no label source.
func (s Selector) filter(all []*Instance, picked []int, consumer string, labels Labels) []int {
	if !s.dependsOnConsumer() || labels == nil {
		return picked
	}
	consumerLabels := labels(consumer)
	var kept []int
	for _, i := range picked {
		providerLabels := labels(all[i].IP)
		if providerLabels == nil {
			continue
		}
		equal := !slices.ContainsFunc(s.Names, func(n string) bool {
			return strings.TrimSpace(consumerLabels[n]) == "" || consumerLabels[n] != providerLabels[n]
		})
		if equal {
			kept = append(kept, i)
		}
	}
	if len(kept) == 0 {
		return picked
	}
	return kept
}

// AppendJSON appends s in the format of a service detail response.
func (s Selector) AppendJSON(b []byte) []byte {
	if !s.Label {
		return append(b, `{"type":"none","contextType":"NONE"}`...)
	}
	b = append(b, `{"type":"label","contextType":"CMDB","expression":`...)
	b = appendString(b, s.Expression)
	b = append(b, `,"labels":[`...)
	for i, n := range s.Names {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendString(b, n)
	}
	return append(b, "]}"...)
}

// MarshalJSON implements json.Marshaler.
func (s Selector) MarshalJSON() ([]byte, error) { return s.AppendJSON(nil), nil }

// selectorJSON is the JSON form of a Selector in requests and in the database.
type selectorJSON struct {
	Type       string `json:"type"`
	Expression string `json:"expression,omitempty"`
}

// storedJSON returns the database form of s, which is "" for the zero Selector.
func (s Selector) storedJSON() string {
	if !s.Label {
		return ""
	}
	b, err := json.Marshal(selectorJSON{"label", s.Expression})
	if err != nil { // encoding two strings cannot fail
		return ""
	}
	return string(b)
}

func (s *Selector) unmarshal(text string) error {
	var in selectorJSON
	if err := json.Unmarshal([]byte(text), &in); err != nil {
		return err
	}
	var err error
	*s, err = in.selector()
	return err
}
