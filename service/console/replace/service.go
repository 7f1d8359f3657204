// Package replace implements find and replace for config values across namespaces, and copies keys
// from one namespace to another. It is stateless, so any node can serve any request. Search
// results, key comparisons and errors never contain secrets.
package replace

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/console/bulk"
	"github.com/pharos-registry/pharos/service/governance/usage"
)

// Reasons why a config version cannot be changed, or its keys compared.
const (
	lockedPermission = "rights"  // the caller lacks write permission
	lockedSecrets    = "secrets" // a change could expose secrets that the caller may not see
	lockedFormat     = "format"  // the content cannot be parsed into keys
	lockedChanged    = "changed" // the config changed after the caller read it
	lockedUnsafe     = "unsafe"  // clients would not read the value as entered
	lockedInvalid    = "invalid" // the result fails content validation
)

func lockedError(locked string, c Copy) error {
	code, text := service.BadParam, map[string]string{ //nolint:gosec // messages, not credentials
		lockedFormat:     "cannot match keys between the source and target configs; copy the whole config instead",
		lockedUnsafe:     "the new value cannot be inserted so that clients read it exactly as entered; edit the config directly",
		lockedInvalid:    "the resulting content would fail validation, for example because a route or rule would lack a required key; edit the config directly to see the error",
		lockedChanged:    "the config was modified or deleted by another request; reload it and try again",
		lockedPermission: "you do not have permission to modify this config",
		lockedSecrets:    "the config contains secrets that you do not have permission to view",
	}[locked]
	switch locked {
	case lockedChanged:
		code = service.Conflict
	case lockedPermission, lockedSecrets:
		code = service.Forbidden
	}
	name := strings.TrimSpace(c.Group + "/" + c.DataID + " " + c.Gray)
	return service.Errorf(code, "%s: %s; nothing was written", name, text).Because("config_locked", "name", name, "cause", locked)
}

// Service finds, replaces and copies values.
type Service struct {
	configs       *config.Service
	usage         *usage.Service
	masker        *mask.Masker
	checkApproval func(config.Key) error
}

// New returns a Service. The checkApproval function returns an error for a config that requires
// approval. If masker is nil, excerpts are masked with the default keywords.
func New(configs *config.Service, usageService *usage.Service, masker *mask.Masker, checkApproval func(config.Key) error) *Service {
	if masker == nil {
		masker, _ = mask.New(mask.DefaultKeys()) // the default keywords are valid
	}
	return &Service{configs, usageService, masker, checkApproval}
}

// Copy identifies one version of a config: its main version, or a canary version if Gray (the Nacos
// term for canary) is set.
type Copy struct {
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	DataID    string `json:"dataId"`
	Gray      string `json:"grayName"`
	MD5       string `json:"md5"`
}

func (c Copy) key() config.Key {
	return config.Key{Tenant: config.Namespace(c.Namespace), Group: c.Group, DataID: c.DataID}
}

// compare orders versions by config, with the main version before the canary versions.
func (c Copy) compare(o Copy) int {
	return cmp.Or(cmp.Compare(c.Namespace, o.Namespace), cmp.Compare(c.DataID, o.DataID), cmp.Compare(c.Group, o.Group), cmp.Compare(c.Gray, o.Gray))
}

func isMaskedFor(actor *bulk.Actor, k config.Key) bool {
	return actor.Secrets.Masks() && !actor.Secrets.MayReveal(k)
}

// lockReason returns the reason why the caller cannot change a config with this content, or "".
func (s *Service) lockReason(actor *bulk.Actor, k config.Key, content string) string {
	switch {
	case !actor.Viewer.Allows(config.Resource(k), auth.Propose):
		return lockedPermission
	case isMaskedFor(actor, k) && len(s.masker.Spans(k.DataID, content)) > 0:
		return lockedSecrets
	}
	return ""
}

// Size limits in bytes: for a search or replacement value, for the context on each side of a match
// in an excerpt, and for the match itself.
const (
	maxValueBytes   = 4096
	maxContextBytes = 80
	maxMatchLength  = 400
)

func checkValue(field, label, value string) error {
	if len(value) > maxValueBytes || !utf8.ValidString(value) || strings.ContainsFunc(value, unicode.IsControl) {
		return service.Errorf(service.BadParam, "%s must be a single line of at most %d bytes, without tabs or other control characters", label, maxValueBytes).
			Because("single_line", "limit", maxValueBytes).At(field)
	}
	return nil
}

type span = [2]int

func overlaps(spans []span, from, to int) bool {
	return slices.ContainsFunc(spans, func(s span) bool { return s[0] < to && from < s[1] })
}

func concatSorted(a, b []span) []span {
	return slices.SortedFunc(slices.Values(slices.Concat(a, b)), func(x, y span) int { return cmp.Compare(x[0], y[0]) })
}

// maskRange returns text[from:to], with each hidden span replaced by the mask token. It truncates a
// long range. The spans must be sorted.
func maskRange(text string, from, to int, hidden []span) string {
	var b strings.Builder
	end := min(to, from+maxMatchLength+2*maxContextBytes)
	for _, s := range hidden {
		if s[1] <= from || s[0] >= end || s[0] == s[1] {
			continue
		}
		if s[0] > from || b.Len() == 0 {
			b.WriteString(text[from:max(from, s[0])] + mask.Token)
		}
		from = max(from, s[1])
	}
	b.WriteString(text[min(from, end):end])
	if max(from, end) < to {
		b.WriteString("…")
	}
	return strings.ToValidUTF8(b.String(), "")
}

// excerpt returns text[from:to] with some context from the same line on both sides. Each hidden
// span is replaced by the mask token, and a long excerpt is truncated.
func excerpt(text string, from, to int, hidden []span) string {
	left, right := excerptBounds(text, from, to)
	return strings.Trim(maskRange(text, left, right, hidden), blankCutset)
}

const blankCutset = " \t\ufeff"

// excerptParts returns the left context, the match text[from:to] and the right context. It returns
// nil if the match overlaps a hidden span.
func excerptParts(text string, from, to int, hidden []span) *[3]string {
	if overlaps(hidden, from, to) {
		return nil
	}
	left, right := excerptBounds(text, from, to)
	return &[3]string{strings.TrimLeft(maskRange(text, left, from, hidden), blankCutset), maskRange(text, from, to, nil), maskRange(text, to, right, hidden)}
}

func excerptBounds(text string, from, to int) (left, right int) {
	left, right = max(0, from-maxContextBytes), min(len(text), to+maxContextBytes)
	left += strings.LastIndexAny(text[left:from], "\r\n") + 1
	if i := strings.IndexAny(text[to:right], "\r\n"); i >= 0 {
		right = to + i
	}
	return left, right
}
