package accounts

import (
	"cmp"
	"slices"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// usersResource is the resource that a caller needs to manage the sessions of other users.
//
//nolint:gochecknoglobals // never modified
var usersResource = auth.Resource{Fixed: "console/users"}

// sessionLine is a row in the console's session table. Times are Unix milliseconds.
type sessionLine struct {
	ID      string `json:"id"`
	User    string `json:"username"`
	Address string `json:"address"`
	Agent   string `json:"agent"`
	Since   int64  `json:"since"`
	Expires int64  `json:"expires"`
	Seen    int64  `json:"lastSeen"` // time of the last use
	Current bool   `json:"current"`
}

// querySessions is the name of the peer query for sessions.
const querySessions = "sessions"

// sessionsQuery requests a peer's sessions for one user, or for all users if User is nil.
type sessionsQuery struct {
	User *string `json:"user,omitempty"`
}

// localSessions returns the sessions that this node has seen for user, or for all users if user is
// nil.
func (h *sessionHandlers) localSessions(user *string) []sessionLine {
	seen := h.Auth.SessionsSeen(user)
	out := make([]sessionLine, 0, len(seen))
	for i := range seen {
		s := &seen[i]
		out = append(out, sessionLine{
			ID: s.ID, User: s.User, Address: s.Address, Agent: s.Agent,
			Since:   min(s.Issued.UnixMilli(), s.Last.UnixMilli()), // Issued has a resolution of one second
			Expires: s.Expires.UnixMilli(), Seen: s.Last.UnixMilli(),
		})
	}
	return out
}

// clusterSessions merges the sessions of all nodes. If several nodes report a session, the most
// recent sighting and the latest expiry are used.
func (h *sessionHandlers) clusterSessions(q *middleware.Request, user *string) ([]sessionLine, peers.Statuses) {
	byID := map[string]sessionLine{}
	responses, nodes := h.sessions.All(q.Context(), sessionsQuery{user})
	for _, l := range peers.Concat(responses) {
		known, ok := byID[l.ID]
		expires := max(l.Expires, known.Expires)
		if ok && known.Seen >= l.Seen {
			l = known
		}
		l.Expires = expires
		byID[l.ID] = l
	}
	current := h.currentSession(q).ID
	out := make([]sessionLine, 0, len(byID))
	for _, l := range byID {
		l.Current = l.ID == current
		out = append(out, l)
	}
	slices.SortFunc(out, func(x, y sessionLine) int {
		if x.Current != y.Current { // the caller's session comes first
			return map[bool]int{true: -1, false: 1}[x.Current]
		}
		return cmp.Or(cmp.Compare(x.User, y.User), cmp.Compare(y.Seen, x.Seen), cmp.Compare(x.ID, y.ID))
	})
	return out, nodes
}

// currentSession returns the session in the caller's cookie, or the zero value if there is none, as
// with token authentication.
func (h *sessionHandlers) currentSession(q *middleware.Request) auth.ConsoleSession {
	s, err := h.Guard.Session(q)
	if err != nil || (q.User != "" && s.User != q.User) {
		return auth.ConsoleSession{}
	}
	return s
}

// list returns the caller's sessions, or all sessions if the caller may manage users.
func (h *sessionHandlers) list(q *middleware.Request) (any, error) {
	f := form.Of(q)
	pageNo, size := f.Page()
	search := f.Search("q")
	if f.Err != nil {
		return nil, f.Err
	}
	userFilter := &q.User
	if q.Sees(usersResource) {
		userFilter = nil
	}
	all, nodes := h.clusterSessions(q, userFilter)
	all = slices.DeleteFunc(all, func(l sessionLine) bool { return !search.Match(l.User) && !search.Match(l.Address) })
	from, to := dialect.Window(len(all), pageNo, size)
	return dialect.Gathered[sessionLine]{Page: dialect.NewPage(len(all), pageNo, size, all[from:to]), Nodes: nodes}, nil
}

// endedSessions is the response to a request that ends sessions.
type endedSessions struct {
	Ended int `json:"ended"` // number of ended sessions, among those that some node has seen
}

// revoke ends one session, or with others=true, all of a user's sessions except the caller's
// current one.
func (h *sessionHandlers) revoke(q *middleware.Request) (any, error) {
	f := form.Of(q)
	user, id := cmp.Or(f.Text("username"), q.User), f.Text("id")
	others := f.Bool("others", false)
	switch {
	case (id == "" && !others) || (id != "" && others):
		f.Fail(service.BadParam, "specify either id or others=true")
	case user == "":
		f.Keep(service.Errorf(service.ParamMissing, "username is missing").Because("required").At("username"))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	if user != q.User || user == "" {
		if err := q.May(usersResource, auth.Write); err != nil {
			return nil, err
		}
	}
	all, nodes := h.clusterSessions(q, &user)
	if others {
		kept := h.currentSession(q)
		n := len(all)
		if slices.ContainsFunc(all, func(l sessionLine) bool { return l.ID == kept.ID }) {
			n--
		}
		return endedSessions{n}, h.Auth.EndSessions(q.Context(), user, kept)
	}
	if !slices.ContainsFunc(all, func(l sessionLine) bool { return l.ID == id }) {
		return nil, cmp.Or[error](nodes.NotFound("the session"), service.Errorf(service.NotFound, "session not found or already ended").Because("missing"))
	}
	return endedSessions{1}, h.Auth.EndSession(q.Context(), user, id)
}
