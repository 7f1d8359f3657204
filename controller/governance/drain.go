package governance

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/naming"
)

type drainHandlers struct {
	rollouts *rollout.Service
	closing  <-chan struct{}
}

// DrainRoutes returns the routes that drain an address. An ordinary drain has client routes, which
// need the same permission as a deregistration. A kept drain has management routes. Neither needs a
// confirmation in a protected namespace. closing is closed when the server stops.
func DrainRoutes(rollouts *rollout.Service, closing <-chan struct{}) []middleware.Route {
	const path, keptPath = "/v3/client/ns/instance/drain", "/v3/admin/governance/drain"
	h := &drainHandlers{rollouts, closing}
	access := middleware.Access{Class: middleware.Client, Action: middleware.Write, Resource: middleware.NamingResource, Discovery: true, Each: true}
	preview := access
	preview.Action = middleware.Read
	manage := middleware.ManageEach(middleware.Write, middleware.NamingResource)
	return middleware.DeclareSafe(safeParams, slices.Concat(
		dialect.ProgramRows(middleware.Naming, []middleware.Route{
			{Method: http.MethodPost, Path: path, Access: access, Interrupted: middleware.TryAgain, Do: h.drain},
			{Method: http.MethodDelete, Path: path, Access: access, Do: h.undrain},
			{Method: http.MethodGet, Path: path + "/preview", Access: preview, Do: h.preview},
		}),
		dialect.V3Rows(middleware.Naming, []middleware.Route{
			{Method: http.MethodPost, Path: keptPath, Access: manage, Do: h.keep},
			{Method: http.MethodDelete, Path: keptPath, Access: manage, Do: h.endKept},
			{Method: http.MethodGet, Path: keptPath + "/list", Access: middleware.ManageEach(middleware.Read, middleware.NamingResource), Do: h.listKept},
		}),
	))
}

// parseDrainPorts reads the port parameter, which may be repeated or a comma-separated list. It
// returns nil for all ports. An empty value is rejected, because it usually is an unset variable.
func parseDrainPorts(f *form.Form) (ports []int) {
	list := f.TextOrNil("port")
	if list == nil {
		return nil
	}
	for item := range strings.SplitSeq(*list, ",") {
		port, err := strconv.Atoi(strings.TrimSpace(item))
		if err != nil {
			f.Keep(service.Errorf(service.BadParam, "port must be a number or a comma-separated list of numbers, not %.100q; omit it to select all ports", *list).
				Because("format", "example", "8080, 9090").At("port"))
			return nil
		}
		ports = append(ports, port)
	}
	if slices.Equal(ports, []int{0}) { // the Go client sends 0 for all ports
		return nil
	}
	return ports
}

func parseDrainTarget(q *middleware.Request, f *form.Form) rollout.DrainTarget {
	t := rollout.DrainTarget{
		IP: f.Required("ip"), Ports: parseDrainPorts(f), Namespace: f.Namespace(), User: q.User,
		MayWrite: func(k naming.Key) bool { return q.Allows(k.Resource(), auth.Write) },
	}
	if f.AllNamespaces() {
		t.Namespace = ""
	}
	return t
}

func parseDrainRequest(q *middleware.Request, f *form.Form) rollout.DrainRequest {
	return rollout.DrainRequest{
		DrainTarget: parseDrainTarget(q, f), Force: f.Strict("force"),
		Grace: f.Int("grace", rollout.DefaultDrainGrace), Timeout: f.Int("timeout", rollout.DefaultDrainTimeout),
	}
}

// hold marks q as a long-running request, and returns a context that also ends when the server stops.
func (h *drainHandlers) hold(q *middleware.Request) (context.Context, context.CancelFunc) {
	q.LongPoll = true
	ctx, cancel := context.WithCancel(q.Context())
	go func() {
		select {
		case <-h.closing:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

func (h *drainHandlers) drain(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := parseDrainRequest(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	ctx, cancel := h.hold(q)
	defer cancel()
	result, err := h.rollouts.DrainAddress(ctx, r)
	if service.Is(err, service.Conflict) { // not 408 or 504, which clients and proxies would retry
		w := dialect.Wire{Status: http.StatusConflict, Code: dialect.WireOf(service.Conflict).Code, Text: "drain timed out"}
		err = errors.Join(dialect.Recoded(w, err), err)
	}
	return result, err
}

func (h *drainHandlers) undrain(q *middleware.Request) (any, error) {
	f := form.Of(q)
	t := parseDrainTarget(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	return h.rollouts.UndrainAddress(q.Context(), t)
}

func (h *drainHandlers) preview(q *middleware.Request) (any, error) {
	f := form.Of(q)
	t := parseDrainTarget(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	return h.rollouts.PreviewDrain(q.Context(), t)
}

// permitAllServices returns the permission check of a kept drain. A denial may name the namespace,
// because the caller has either requested it or may write a service in it.
func permitAllServices(q *middleware.Request) rollout.Permit {
	return func(namespace string) error {
		return q.MayRequested(naming.Key{Namespace: namespace}.Resource(), auth.Write)
	}
}

func (h *drainHandlers) keep(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := parseDrainRequest(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	ctx, cancel := h.hold(q)
	defer cancel()
	return h.rollouts.KeepDrain(ctx, r, permitAllServices(q))
}

func (h *drainHandlers) endKept(q *middleware.Request) (any, error) {
	f := form.Of(q)
	t := parseDrainTarget(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	return h.rollouts.EndKeptDrain(q.Context(), t, permitAllServices(q))
}

func (h *drainHandlers) listKept(q *middleware.Request) (any, error) {
	f := form.Of(q)
	namespace := f.Namespace()
	if f.AllNamespaces() {
		namespace = ""
	}
	if f.Err != nil {
		return nil, f.Err
	}
	return h.rollouts.KeptDrains(q.Context(), namespace, func(k naming.Key) bool { return q.Sees(k.Resource()) }), nil
}
