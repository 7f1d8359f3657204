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

// beats answers the heartbeats of one version of the API.
type beats struct {
	Deps

	v1   bool
	key  func(*form.Form) naming.Key // reads the service
	seed maphash.Seed                // of the sums of known heartbeats
}

func newBeats(d Deps, v1 bool, key func(*form.Form) naming.Key) *beats {
	return &beats{d, v1, key, maphash.MakeSeed()}
}

// beat answers a heartbeat.
func (a *beats) beat(q *middleware.Request) (any, error) {
	f := form.Of(q)
	known := a.sumOf(q, &f)
	if known.Sum != 0 {
		if reply, ok := a.Naming.BeatAgain(&known); ok {
			return q.Reply(middleware.Raw{ContentType: middleware.JSON, Body: reply}), nil
		}
	}
	info, err := readBeat(q)
	if err == nil {
		err = a.check(q, info)
	}
	if err != nil {
		return nil, err
	}
	b := naming.Beat{Key: a.key(&f), Full: info}
	if info == nil {
		b.IP = f.Optional("ip", "")
		b.Port = f.ParsePort(f.Optional("port", "0"))
	} else {
		b.IP, b.Port = info.IP, uint16(info.Port) //nolint:gosec // readBeat limits it
		if info.Cluster == "" {
			info.Cluster = f.Optional("clusterName", naming.DefaultCluster)
		}
	}
	if f.Err != nil {
		return nil, f.Err
	}
	if b.IP == known.IP && b.Port == known.Port {
		b.Sum = known.Sum
	}
	reply, err := a.Naming.Beat(q.Context(), &b)
	return q.Reply(middleware.Raw{ContentType: middleware.JSON, Body: reply}), err
}

// sumOf returns the instance that the parameters name, with a sum of the whole request; a
// blank Beat if the parameters do not name it. A heartbeat with the same sum as the last
// one is not parsed and checked again. That saves an allocation and 15 to 40% of the
// processor time: see beat/full and beat/parsed of BenchmarkHot.
func (a *beats) sumOf(q *middleware.Request, f *form.Form) naming.Beat {
	r := q.HTTP()
	if q.Params.Get("beat") == "" || // a light one is cheap
		r.ContentLength != 0 && q.Params.Body == nil { // the parts of a multipart form, for example
		return naming.Beat{}
	}
	b := naming.Beat{Key: a.key(f), IP: f.Optional("ip", ""), Port: f.ParsePort(f.Optional("port", "0"))}
	if b.IP == "" || f.Err != nil {
		f.Err = nil // it may not matter, and the first error must be returned
		return naming.Beat{}
	}
	b.Sum = maphash.String(a.seed, r.URL.RawQuery)
	if len(q.Params.Body) > 0 {
		b.Sum = 31*b.Sum + maphash.Bytes(a.seed, q.Params.Body)
	}
	return b
}

// readBeat reads the description of the instance in a heartbeat, nil if there is none.
func readBeat(q *middleware.Request) (*naming.BeatInfo, error) {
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

// check checks the parameters of a heartbeat, and the description of its instance, nil if
// there is none.
func (a *beats) check(q *middleware.Request, info *naming.BeatInfo) error {
	if a.NoParamCheck {
		return nil
	}
	c := checker{a.Deps, a.v1, &q.Params}
	if err := c.standard(); err != nil || info == nil {
		return err
	}
	if err := cmp.Or(legal.IP(info.IP), legal.Cluster(info.Cluster)); err != nil {
		return err
	}
	// The reference does not check the metadata, and stores what no registration may have.
	// Few heartbeats have so much that it must be counted.
	if raw := info.Metadata(); len(raw) > a.MaxMetadata {
		if n, err := a.Naming.MetadataLength(raw); err == nil && n > a.MaxMetadata {
			return legal.Illegal("Metadata", legal.TooLong(a.MaxMetadata))
		}
	}
	return nil
}

// tag names the client that a heartbeat belongs to: that of its description, or else that of
// the parameters.
func (a *beats) tag(q *middleware.Request) string {
	if info, err := readBeat(q); err == nil && info != nil && info.IP != "" {
		return naming.Address(info.IP, uint16(info.Port)) //nolint:gosec // readBeat limits it
	}
	f := form.Of(q)
	return tagOf(&f)
}

// answers reports whether this node may answer a heartbeat for which another one is the
// owner.
func (a *beats) answers(q *middleware.Request) bool {
	f := form.Of(q)
	info, err := readBeat(q)
	if err != nil {
		return true // it will be refused
	}
	k := a.key(&f)
	if info != nil {
		return f.Err != nil || a.Naming.Answers(k, info.IP, uint16(info.Port)) //nolint:gosec // readBeat limits it
	}
	ip, port := f.Optional("ip", ""), f.ParsePort(f.Optional("port", "0"))
	return f.Err != nil || a.Naming.Answers(k, ip, port)
}
