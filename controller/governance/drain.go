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
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/rollout"
)

type drainHandlers struct {
	rollouts *rollout.Service
	closing  <-chan struct{}
}

// DrainRoutes returns the routes that drain an address. They are client routes, so they need the
// same permission as a deregistration, and no confirmation in a protected namespace. closing is
// closed when the server stops.
func DrainRoutes(rollouts *rollout.Service, closing <-chan struct{}) []middleware.Route {
	const path = "/v3/client/ns/instance/drain"
	h := &drainHandlers{rollouts, closing}
	access := middleware.Access{Class: middleware.Client, Action: middleware.Write, Resource: middleware.NamingResource, Discovery: true, Each: true}
	return middleware.DeclareSafe(safeParams, dialect.ProgramRows(middleware.Naming, []middleware.Route{
		{Method: http.MethodPost, Path: path, Access: access, Interrupted: middleware.TryAgain, Do: h.drain},
		{Method: http.MethodDelete, Path: path, Access: access, Do: h.undrain},
	}))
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
			f.Fail(service.BadParam, "port must be a number or a comma-separated list of numbers, not %.100q; omit it to select all ports", *list)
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

func (h *drainHandlers) drain(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := rollout.DrainRequest{
		DrainTarget: parseDrainTarget(q, &f), Force: f.Strict("force"),
		Grace: f.Int("grace", rollout.DefaultDrainGrace), Timeout: f.Int("timeout", rollout.DefaultDrainTimeout),
	}
	if f.Err != nil {
		return nil, f.Err
	}
	q.LongPoll = true
	ctx, cancel := context.WithCancel(q.Context())
	defer cancel()
	go func() {
		select {
		case <-h.closing:
			cancel()
		case <-ctx.Done():
		}
	}()
	result, err := h.rollouts.DrainAddress(ctx, r)
	if service.Is(err, service.Conflict) { // not 408 or 504, which clients and proxies would retry
		w := dialect.Wire{Status: http.StatusConflict, Code: dialect.WireOf(service.Conflict).Code, Text: "drain timed out"}
		err = errors.Join(dialect.Coded(w, service.Text(err)), err)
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
