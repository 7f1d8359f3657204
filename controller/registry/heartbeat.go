package registry

import (
	"cmp"
	"hash/maphash"
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/naming"
)

// beatHandlers serves instance heartbeats for one API version.
type beatHandlers struct {
	Deps

	v1       bool
	parseKey func(*form.Form) naming.Key // parses the service key
	seed     maphash.Seed                // for request fingerprints
}

func newBeatHandlers(d Deps, v1 bool, key func(*form.Form) naming.Key) *beatHandlers {
	return &beatHandlers{d, v1, key, maphash.MakeSeed()}
}

// beat handles a heartbeat.
func (h *beatHandlers) beat(q *middleware.Request) (any, error) {
	f := form.Of(q)
	fast := h.fingerprint(q, &f)
	if fast.Sum != 0 { // try the fast path for a repeat of the instance's previous heartbeat
		if reply, ok := h.Naming.BeatAgain(&fast); ok {
			return q.Reply(middleware.Raw{ContentType: middleware.JSON, Body: reply}), nil
		}
	}
	info, err := parseBeat(q)
	if err == nil {
		err = h.validate(q, info)
	}
	if err != nil {
		return nil, err
	}
	b := naming.Beat{Key: h.parseKey(&f), Full: info, By: q.User, App: q.Params.Get("app")}
	if info == nil {
		b.IP = f.Optional("ip", "")
		b.Port = f.ParsePort(f.Optional("port", "0"))
	} else {
		b.IP, b.Port = info.IP, uint16(info.Port) //nolint:gosec // parseBeat checks the range
		if info.Cluster == "" {
			info.Cluster = f.Optional("clusterName", naming.DefaultCluster)
		}
	}
	if f.Err != nil {
		return nil, f.Err
	}
	// Pass on the hash for the next heartbeat's fast path. That path identifies the instance by the
	// parameters, so they must have the same address as the instance details.
	if b.IP == fast.IP && b.Port == fast.Port {
		b.Sum = fast.Sum
	}
	reply, err := h.Naming.Beat(q.Context(), &b)
	return q.Reply(middleware.Raw{ContentType: middleware.JSON, Body: reply}), err
}

// fingerprint returns the instance identified by the parameters, with a hash of the whole request
// in Sum. It returns the zero Beat if the fast path does not apply.
//
// A heartbeat with the same hash as the previous one is not parsed or validated again. That saves
// an allocation and 15 to 40% of the CPU time; see beat/full and beat/parsed in BenchmarkHot.
func (h *beatHandlers) fingerprint(q *middleware.Request, f *form.Form) naming.Beat {
	r := q.HTTP()
	if q.Params.Get("beat") == "" || // a light heartbeat is already cheap
		(r.ContentLength != 0 && q.Params.Body == nil) { // the raw body is unavailable, as with a multipart form
		return naming.Beat{}
	}
	b := naming.Beat{Key: h.parseKey(f), IP: f.Optional("ip", ""), Port: f.ParsePort(f.Optional("port", "0")), By: q.User}
	if b.IP == "" || f.Err != nil {
		f.Err = nil // the slow path reports errors in the right order
		return naming.Beat{}
	}
	b.Sum = maphash.String(h.seed, r.URL.RawQuery)
	if len(q.Params.Body) > 0 {
		b.Sum = 31*b.Sum + maphash.Bytes(h.seed, q.Params.Body)
	}
	return b
}

// parseBeat parses the instance details in the beat parameter. It returns nil for a light
// heartbeat, which has none.
func parseBeat(q *middleware.Request) (*naming.BeatInfo, error) {
	raw := strings.TrimSpace(q.Params.Get("beat"))
	if raw == "" {
		return nil, nil //nolint:nilnil // a light heartbeat
	}
	info, err := naming.ParseBeat(raw)
	switch {
	case err == nil && (info.Port < 0 || info.Port > 65535):
		return nil, legal.ErrPort
	case err != nil:
		return nil, &middleware.PageError{Status: http.StatusInternalServerError, Msg: "Server failed, caused: errCode: 101, errMsg: Nacos deserialize for class [RsInfo] failed;"}
	}
	return &info, nil
}

// validate checks a heartbeat's parameters and instance details. info is nil for a light heartbeat.
func (h *beatHandlers) validate(q *middleware.Request, info *naming.BeatInfo) error {
	if h.NoParamCheck {
		return nil
	}
	c := validator{h.Deps, h.v1, &q.Params}
	if err := c.checkStandard(); err != nil || info == nil {
		return err
	}
	if err := cmp.Or(legal.IP(info.IP), legal.Cluster(info.Cluster)); err != nil {
		return err
	}
	// Nacos does not validate heartbeat metadata, so it stores metadata that a registration would
	// reject. The raw length is compared first, so that few heartbeats need an exact count.
	if raw := info.Metadata(); len(raw) > h.MaxMetadata {
		if n, err := h.Naming.MetadataLength(raw); err == nil && n > h.MaxMetadata {
			return legal.TooLong("Metadata", h.MaxMetadata)
		}
	}
	return nil
}

// distroTag returns the Distro tag of a heartbeat: the address in its instance details, or else the
// address in its parameters.
func (h *beatHandlers) distroTag(q *middleware.Request) string {
	if info, err := parseBeat(q); err == nil && info != nil && info.IP != "" {
		return naming.Address(info.IP, uint16(info.Port)) //nolint:gosec // parseBeat checks the range
	}
	f := form.Of(q)
	return distroTag(&f)
}

// canServeLocally reports whether this node may handle a heartbeat even though another node owns
// the client. It returns true for a malformed heartbeat, which any node can reject.
func (h *beatHandlers) canServeLocally(q *middleware.Request) bool {
	f := form.Of(q)
	info, err := parseBeat(q)
	if err != nil {
		return true // any node can reject it
	}
	k := h.parseKey(&f)
	if info != nil {
		return f.Err != nil || h.Naming.Answers(k, info.IP, uint16(info.Port)) //nolint:gosec // parseBeat checks the range
	}
	ip, port := f.Optional("ip", ""), f.ParsePort(f.Optional("port", "0"))
	return f.Err != nil || h.Naming.Answers(k, ip, port)
}

// always is the Route.Heartbeat of a route that serves only heartbeats.
func always(*middleware.Request) bool { return true }
