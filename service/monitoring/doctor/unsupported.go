package doctor

import (
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// maxUnsupported limits the entries that a node remembers for each check, and
	// unsupportedRetention is how long it remembers them.
	maxUnsupported       = 100
	unsupportedRetention = 24 * time.Hour
	// maxEntryPart limits each client-supplied part of an entry, in bytes.
	maxEntryPart = 80
)

// Unsupported remembers the clients that recently requested a feature that Pharos lacks. Its zero
// value is ready to use, and a nil Unsupported records nothing.
type Unsupported struct {
	ai, other recentSet // separate, so that a port scan does not displace the AI clients
}

// AI records that a client sent an unsupported AI request. client is its application or user agent.
func (u *Unsupported) AI(address, client string) {
	if u != nil {
		u.ai.add(describeClient(address, client))
	}
}

// Request records a request for any other missing feature, such as an unknown endpoint or gRPC
// request type.
func (u *Unsupported) Request(address, client, request string) {
	if u != nil {
		u.other.add(describeClient(address, client) + ": " + truncatePart(request))
	}
}

func describeClient(address, client string) string {
	if client == "" {
		return truncatePart(address)
	}
	return truncatePart(address) + " (" + truncatePart(client) + ")"
}

func truncatePart(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxEntryPart)], "") }

// recentSet holds the most recently added strings.
type recentSet struct {
	mu      sync.Mutex    // guards entries
	entries []recentEntry // oldest first
}

type recentEntry struct {
	text  string
	added time.Time
}

func (r *recentSet) add(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries = slices.DeleteFunc(r.entries, func(e recentEntry) bool { return e.text == text })
	r.entries = append(r.entries[max(0, len(r.entries)+1-maxUnsupported):], recentEntry{strings.Clone(text), time.Now()})
}

func (r *recentSet) list() (texts []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.entries {
		if time.Since(e.added) < unsupportedRetention {
			texts = append(texts, e.text)
		}
	}
	return texts
}

// checkUnsupported reports the clients of all nodes that requested a missing feature.
func (list *Findings) checkUnsupported(reports []nodeReport) {
	var ai, other []string
	for i := range reports {
		ai, other = append(ai, reports[i].AIClients...), append(other, reports[i].Unsupported...)
	}
	if len(ai) > 0 {
		list.Add("ai_clients", "", "clients", abbreviateList(ai))
	}
	if len(other) > 0 {
		list.Add("unsupported_requests", "", "requests", abbreviateList(other))
	}
}
