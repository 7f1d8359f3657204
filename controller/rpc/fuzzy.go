package rpc

import (
	"context"
	"errors"
	"strings"

	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/nacos3/fuzzy"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	typeFuzzyConfigs  = "ConfigFuzzyWatchRequest"
	typeFuzzyServices = "NamingFuzzyWatchRequest"

	watchBegin  = "WATCH"
	watchCancel = "CANCEL_WATCH"

	codeTooManyPatterns = 50310
	codeTooManyMatches  = 50311
)

// Fuzzy serves fuzzy watches, which subscribe to all configs or services that match a pattern. Pass
// its Types to [New] and its Closed method to [Server.OnClosed].
type Fuzzy struct {
	Configs, Services *fuzzy.Hub
	Guard             *middleware.Guard
}

// Types returns the fuzzy watch request types.
func (f Fuzzy) Types() []Type {
	reads := func(kind string) middleware.Access {
		return middleware.Access{Class: middleware.Client, Action: middleware.Read, Resource: kind, Each: true, Discovery: kind == auth.Naming}
	}
	return []Type{
		Handle(Type{Name: typeFuzzyConfigs, Answer: "ConfigFuzzyWatchResponse", Module: middleware.Config, Access: reads(auth.Config)},
			fuzzyHandler{f.Configs, f.Guard, parseFuzzyConfigKey, pushConfigChanges}.handleWatch),
		Handle(Type{Name: typeFuzzyServices, Answer: "NamingFuzzyWatchResponse", Module: middleware.Naming, Access: reads(auth.Naming)},
			fuzzyHandler{f.Services, f.Guard, parseFuzzyServiceKey, pushServiceChanges}.handleWatch),
	}
}

// Closed cancels the watches of a closed connection.
func (f Fuzzy) Closed(c *Conn) {
	f.Configs.Disconnect(c.ID)
	f.Services.Disconnect(c.ID)
}

type fuzzyRequest struct {
	Head

	Pattern *message.Text  `json:"groupKeyPattern"`
	Known   []message.Text `json:"receivedGroupKeys"` // keys of the matches that the client already has
	Type    message.Text   `json:"watchType"`
	Initial message.Bool   `json:"initializing"`
}

// resource returns the resource that the pattern covers. The handler fills in its kind from the
// request type.
func (r *fuzzyRequest) resource() auth.Resource {
	return fuzzy.Parse(derefText(r.Pattern)).Parts.Resource("")
}

// fuzzyHandler handles fuzzy watch requests for either configs or services.
type fuzzyHandler struct {
	hub   *fuzzy.Hub
	guard *middleware.Guard
	parse func(key string) (fuzzy.Name, bool)
	send  func(*Conn, fuzzy.Message) error
}

func (h fuzzyHandler) handleWatch(ctx context.Context, c *Call, r *fuzzyRequest) (_ any, err error) {
	call := c.guardCall(r.resource())
	call.Resource.Kind, call.Filtered = c.Type.Access.Resource, true
	if err = c.authorizeCall(ctx, h.guard, call); err != nil {
		return nil, toForbidden(c.Type, err)
	}
	switch {
	case r.Pattern == nil:
		err = newThrownError(codeInternal, "")
	case r.Type == watchBegin:
		err = h.startWatch(c, r, h.guard.Viewer(call.Access, c.User))
	case r.Type == watchCancel:
		h.hub.Cancel(c.Conn.ID, string(*r.Pattern))
	case c.Type.Module == middleware.Naming: // for configs, Nacos ignores an unknown watch type
		err = unsupportedTypeError(r.Type)
	}
	return nil, err
}

// startWatch registers the watch in r with the hub, and converts the hub's errors to their Nacos
// form.
func (h fuzzyHandler) startWatch(call *Call, r *fuzzyRequest, v auth.Viewer) error {
	call.trackUser()
	c := call.Conn
	q := fuzzy.Request{
		Client: c.ID, Pattern: string(*r.Pattern), Viewer: v, Initial: bool(r.Initial),
		Send: func(m fuzzy.Message) error { return h.send(c, m) },
	}
	if caller := call.caller(); call.Type.Module == middleware.Naming {
		q.Hidden = func(k naming.Key) bool { return c.server.o.Intentions.Hides(k, caller) }
	}
	for _, key := range r.Known {
		if n, ok := h.parse(string(key)); ok {
			q.Known = append(q.Known, n)
		}
	}
	switch err := h.hub.Watch(q); {
	case c.isClosed(): // Closed may already have run
		h.hub.Disconnect(c.ID)
		return errUnregistered
	case errors.Is(err, fuzzy.ErrPatterns):
		return &RefusalError{Code: codeTooManyPatterns, Msg: err.Error()}
	case errors.Is(err, fuzzy.ErrMatches):
		return &RefusalError{Code: codeTooManyMatches, Msg: err.Error()}
	default:
		return toRefusal(err, nil)
	}
}

func parseFuzzyConfigKey(key string) (fuzzy.Name, bool) {
	k, ok := config.ParseGroupKey(key)
	return fuzzy.OfConfig(k), ok
}

func parseFuzzyServiceKey(key string) (fuzzy.Name, bool) {
	namespace, rest, _ := strings.Cut(key, "@@")
	group, service, ok := strings.Cut(rest, "@@")
	return fuzzy.Name{Namespace: namespace, Group: group, Name: service}, ok
}

// jsonObject is the body of a fuzzy watch push, or an element of one.
type jsonObject map[string]any

// batchHeader returns the fields of a sync push, except for the list of changes. m.Kind must not be
// fuzzy.Changed.
func batchHeader(m fuzzy.Message, module string) jsonObject {
	kind := [...]string{
		fuzzy.Initial: "FUZZY_WATCH_INIT_NOTIFY", fuzzy.Finished: "FINISH_FUZZY_WATCH_INIT_NOTIFY", fuzzy.Difference: "FUZZY_WATCH_DIFF_SYNC_NOTIFY",
	}[m.Kind]
	return jsonObject{"syncType": kind, "groupKeyPattern": m.Pattern, "currentBatch": m.Batch, "totalBatch": m.Batches, "module": module}
}

func pushConfigChanges(c *Conn, m fuzzy.Message) error {
	var contexts []jsonObject
	for _, x := range m.Changes {
		key := config.GroupKey(config.Key{Tenant: x.Name.Namespace, Group: x.Name.Group, DataID: x.Name.Name})
		singleType, batchType := "CONFIG_CHANGED", "ADD_CONFIG"
		if x.Gone {
			singleType, batchType = "DELETE_CONFIG", "DELETE_CONFIG"
		}
		if m.Kind == fuzzy.Changed {
			return c.pushAndWait("ConfigFuzzyWatchChangeNotifyRequest", jsonObject{"groupKey": key, "changeType": singleType, "module": moduleConfig})
		}
		contexts = append(contexts, jsonObject{"groupKey": key, "changedType": batchType})
	}
	batch := batchHeader(m, moduleConfig)
	if contexts != nil {
		batch["contexts"] = contexts
	}
	return c.pushAndWait("ConfigFuzzyWatchSyncRequest", batch)
}

func pushServiceChanges(c *Conn, m fuzzy.Message) (err error) {
	contexts := make([]jsonObject, len(m.Changes))
	for i, x := range m.Changes {
		contexts[i] = jsonObject{"serviceKey": x.Name.Namespace + "@@" + x.Name.Group + "@@" + x.Name.Name, "changedType": "ADD_SERVICE"}
		if x.Gone {
			contexts[i]["changedType"] = "DELETE_SERVICE"
		}
	}
	if m.Kind != fuzzy.Changed {
		m.Batch, m.Batches = max(m.Batch, 1), max(m.Batches, 1)
		batch := batchHeader(m, moduleNaming)
		batch["contexts"] = contexts
		err = c.pushAndWait("NamingFuzzyWatchSyncRequest", batch)
	}
	for i, x := range contexts {
		// The Java SDK ignores removals in a batch, so each removal is also sent on its own.
		if err == nil && (m.Kind == fuzzy.Changed || m.Changes[i].Gone) {
			x["syncType"], x["module"] = "FUZZY_WATCH_RESOURCE_CHANGED", moduleNaming
			err = c.pushAndWait("NamingFuzzyWatchChangeNotifyRequest", x)
		}
	}
	return err
}

// pushAndWait pushes a request with the fields in o to the client, and blocks until the push is
// acknowledged or fails.
func (c *Conn) pushAndWait(kind string, o jsonObject) error {
	fields, err := encodeFields(o)
	if err != nil {
		return err
	}
	done := make(chan error, 1)
	c.Push(kind, fields, c.server.o.AckTimeout, func(err error) { done <- err })
	return <-done
}
