package node

import (
	"context"

	"github.com/pharos-registry/pharos/controller/governance"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/intention"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/push"
	"github.com/pharos-registry/pharos/service/rollout"
	"github.com/pharos-registry/pharos/service/rules"
	"github.com/pharos-registry/pharos/service/servicedoc"
)

// openIntentions builds the gate that all protocols of service discovery ask.
func openIntentions(ctx context.Context, n *Node) (err error) {
	store := servicedoc.Store{DB: n.db, Write: n.writer(n.db), Current: n.confirm(n.db), Log: n.log}
	n.intentions, err = intention.NewGate(ctx, store, func(k naming.Key) { n.hub.Changed(push.Topic(k)) })
	return err
}

// openSteering builds the traffic plans and the editor of intentions, and returns their routes.
func openSteering(ctx context.Context, n *Node, on modules, spaces *namespace.Service) (_ []middleware.Route, err error) {
	store := servicedoc.Store{DB: n.db, Write: n.writer(n.db), Current: n.confirmNaming(), Log: n.log} // a plan needs the latest instances too
	if n.plans, err = rollout.New(ctx, rollout.Options{Store: store, Naming: n.naming, Hub: n.hub, Peers: n.others, Leads: n.leads}); err != nil {
		return nil, err
	}
	if on.naming != nil {
		n.loops = append(n.loops, n.plans.Run)
	}
	var clientRules *rules.Service
	if on.config != nil {
		clientRules = rules.New(on.config)
	}
	return governance.SteeringRoutes(governance.SteeringDeps{
		Plans: n.plans, Intentions: intention.New(n.intentions, n.naming, clientRules, n.others), Namespaces: spaces,
	}), nil
}
