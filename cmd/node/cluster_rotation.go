package node

import (
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/node/internal/keyhistory"
	"github.com/pharos-registry/pharos/cmd/node/internal/rotation"
	"github.com/pharos-registry/pharos/service/monitoring/selfcheck"
)

// secretStatus describes this node's secrets, without the members that it is connected to.
func (e *env) secretStatus() *rotation.Status {
	s := &rotation.Status{Keys: e.inputs.keyHistory.State()}
	if e.inputs.peerAuth.Method == peering.BySecret {
		before, _ := e.settings.BeforeRotation() // the startup checks report the errors
		secret, _ := peering.ClusterSecret(e.settings)
		old, _ := peering.ClusterSecret(before)
		s.Secret, s.OldSecret = keyhistory.Digest(secret), keyhistory.Digest(old)
	}
	return s
}

// selectSigningKey makes this node sign with the old or the new key of a rotation.
func (e *env) selectSigningKey(signsOld bool) error {
	changed, err := e.inputs.keyHistory.SetSignsOld(signsOld)
	switch {
	case changed && signsOld:
		e.log.Warn("signing login tokens with the old key again, because a node lacks the new secret")
	case changed:
		e.log.Info("signing login tokens with the new key")
	}
	return err
}

// rotationWatcher follows the rotation of this node's secrets.
type rotationWatcher struct {
	env     *env
	started time.Time
	members *rotation.Watcher // nil on a standalone server
}

func watchRotation(p *clusterPart) *rotationWatcher {
	e := p.env
	w := &rotationWatcher{env: e, started: time.Now()}
	if p.peer == nil {
		return w
	}
	w.members = rotation.NewWatcher(rotation.Options{
		Peer: p.peer, Members: p.members, Status: e.secretStatus, HasCaughtUp: p.readiness.HasCaughtUp,
		SelectKey: func(signsOld bool) error {
			defer e.saveKeyHistory()
			return e.selectSigningKey(signsOld)
		},
	})
	if len(e.settings.OldSecretNames()) > 0 {
		e.clusterLoops = append(e.clusterLoops, w.members.Run)
	}
	return w
}

// progress describes the rotation for the doctor.
func (w *rotationWatcher) progress() selfcheck.Rotation {
	e := w.env
	names := e.settings.OldSecretNames()
	if len(names) == 0 {
		return selfcheck.Rotation{}
	}
	keys := e.inputs.keyHistory.State()
	return selfcheck.Rotation{OldKeys: names, Lagging: w.members.Lagging(), Started: w.started, SignsOld: keys.SignsOld, Switched: keys.Switched}
}
