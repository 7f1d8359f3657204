package system

import (
	"time"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// agreementView is the result of the consistency check between this node and its peers.
type agreementView struct {
	Agrees      bool             `json:"agrees"` // no differences are reported
	Ready       bool             `json:"ready"`  // false if this node is the one that diverges
	Reason      string           `json:"reason,omitempty"`
	Looks       int64            `json:"looks"` // number of comparison rounds
	Peers       []comparedView   `json:"peers"`
	Differences []differenceView `json:"differences"`
	More        bool             `json:"more"` // Differences is truncated
	Repairs     map[string]int64 `json:"repairs"`
}

// comparedView is the status of the comparison with one peer.
type comparedView struct {
	Address string `json:"address"`
	At      int64  `json:"at"` // time of the comparison in Unix milliseconds; 0 if the peer never responded
	Error   string `json:"error,omitempty"`
}

// differenceView is one piece of data that differs between this node and a peer.
type differenceView struct {
	Kind    string `json:"kind"`
	Key     string `json:"key"`
	Address string `json:"address"`
	Mine    string `json:"mine"`   // local digest; empty if the data is missing
	Theirs  string `json:"theirs"` // the peer's digest
	Since   int64  `json:"since"`  // when the difference began, in Unix milliseconds
	Looks   int    `json:"looks"`
}

// getDivergence reports the data that differs between this node and its peers.
func (h *operatorHandlers) getDivergence(*middleware.Request) (any, error) {
	v := agreementView{Agrees: true, Ready: true, Peers: []comparedView{}, Differences: []differenceView{}, Repairs: map[string]int64{}}
	if h.Agreement == nil { // standalone mode
		return dialect.RestOK(v), nil
	}
	r := h.Agreement.Report()
	v.Agrees, v.Looks, v.More, v.Repairs = len(r.Differences) == 0, r.Rounds, r.More, r.Repairs
	if err := h.Agreement.Odd(time.Now()); err != nil {
		v.Ready, v.Reason = false, err.Error()
	}
	for _, p := range r.Peers {
		c := comparedView{Address: p.Addr}
		if !p.At.IsZero() {
			c.At = p.At.UnixMilli()
		}
		if p.Err != nil {
			c.Error = "the node did not respond or is not ready"
		}
		v.Peers = append(v.Peers, c)
	}
	for i := range r.Differences {
		d := &r.Differences[i]
		v.Differences = append(v.Differences, differenceView{d.Kind, d.Key, d.Addr, nodes.Hex(d.Mine), nodes.Hex(d.Theirs), d.Since.UnixMilli(), d.Looks})
	}
	return dialect.RestOK(v), nil
}
