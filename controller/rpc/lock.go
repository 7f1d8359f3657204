package rpc

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/pharos-registry/pharos/controller/rpc/internal/wire"
	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/nacos3/lock"
	"github.com/pharos-registry/pharos/service/naming/push"
)

const (
	typeLock = "LockOperationRequest"

	lockAcquire = "ACQUIRE"
	lockRenew   = "RENEW"
)

// Locks serves distributed locks. Pass its Types to [New] and its Closed method to
// [Server.OnClosed].
type Locks struct{ Service *lock.Service }

// Types returns the lock request type.
func (l Locks) Types() []Type {
	writes := middleware.Access{Class: middleware.Client, Action: middleware.Write, Resource: auth.Lock}
	return []Type{Handle(Type{Name: typeLock, Answer: "LockOperationResponse", Access: writes, Failed: lockResponse{}}, l.handleOperation)}
}

// Closed cancels the pending lock waits of a closed connection.
func (l Locks) Closed(c *Conn) { l.Service.Disconnect(c.ID) }

type lockRequest struct {
	Head

	Operation message.Text `json:"lockOperationEnum"`
	Lock      struct {
		Key   message.Text `json:"key"`
		Kind  message.Text `json:"lockType"`
		Lease *message.Int `json:"expiredTime"`
		Owner message.Text `json:"owner"`    // lock owner ID, which the 3.3 SDK sends
		Wait  *message.Int `json:"waitTime"` // wait time in milliseconds, which the 3.3 SDK always sends
	} `json:"lockInstance"`
}

func (r *lockRequest) resource() auth.Resource { return lock.Resource(string(r.Lock.Key)) }

type lockResponse struct {
	Result bool        `json:"result"`
	Detail *lockDetail `json:"lockResult,omitempty"`
}

type lockDetail struct {
	Success  bool   `json:"success"`
	Holds    int64  `json:"reentrantCount"` // how many times the owner has acquired the lock
	Position int    `json:"waitPosition"`   // zero-based place in the wait queue; -1 if the caller is not queued
	Error    string `json:"errorMessage,omitempty"`
	Token    int64  `json:"fencingToken,omitempty"` // fencing token, a Pharos extension
}

func (l Locks) handleOperation(ctx context.Context, c *Call, r *lockRequest) (_ any, err error) {
	if r.Lock.Lease == nil && (r.Operation == lockAcquire || r.Operation == lockRenew) {
		return nil, newThrownError(codeInternal, "Param 'lockInstance.expiredTime' is missing")
	}
	q := r.toServiceRequest(c.Conn, c.User)
	out := lock.Outcome{Done: true} // for the operations that return no outcome
	switch r.Operation {
	case lockAcquire:
		out, err = l.Service.Acquire(ctx, q)
		if c.Conn.isClosed() { // Closed may have run before Acquire queued the wait
			l.Service.CancelWait(q)
		}
	case lockRenew:
		out, err = l.Service.Renew(ctx, q)
	case "RELEASE":
		out, err = l.Service.Release(ctx, q)
	case "CANCEL_WAIT":
		l.Service.CancelWait(q)
	case "", "EXPIRE", "CLEANUP_CONNECTION":
		err = &RefusalError{Msg: "There is no Handler of such operations!", Fields: lockResponse{}}
	default:
		err = errInvalidBody
	}
	// SDKs retry after an Unavailable error. That is safe for a renewal, and for any operation that is
	// known not to have taken effect.
	if service.Is(err, service.Unavailable) && (r.Operation == lockRenew || !errors.Is(err, lock.ErrUnknown)) {
		return nil, err
	}
	return r.response(out), toRefusal(err, lockResponse{})
}

func (r *lockRequest) response(out lock.Outcome) lockResponse {
	a := lockResponse{Result: out.Done}
	if r.Lock.Owner != "" || r.Lock.Wait != nil { // the request is from a 3.3 SDK
		a.Detail = &lockDetail{Success: out.Done, Holds: out.Holds, Position: out.Place - 1, Token: out.Token}
		if !out.Done && r.Operation != lockAcquire {
			a.Detail.Error = "the lock has expired or is held by another owner"
		}
	}
	return a
}

func (r *lockRequest) toServiceRequest(c *Conn, user string) lock.Request {
	k, owner := lock.Key{Kind: string(r.Lock.Kind), Name: string(r.Lock.Key)}, string(r.Lock.Owner)
	defaultOwner := c.ID
	if k.Kind == lock.Simple { // the holder must be able to release it after reconnecting
		defaultOwner = cmp.Or(c.ClientIP, hostOf(c.Remote))
	}
	return lock.Request{
		Key: k, User: user, Owner: cmp.Or(owner, defaultOwner), Lease: millisToDuration(r.Lock.Lease),
		Client: c.ID, Wait: millisToDuration(r.Lock.Wait), Notify: func() { c.notifyLockAvailable(k, owner) },
	}
}

// millisToDuration converts n milliseconds to a duration, or returns 0 if n is nil. It clamps n,
// because Java clients send Long.MAX_VALUE to mean forever.
func millisToDuration(n *message.Int) time.Duration {
	if n == nil {
		return 0
	}
	return time.Duration(min(max(*n, -1), 1<<40)) * time.Millisecond
}

// notifyLockAvailable queues a push that tells a waiting client that the lock is free.
func (c *Conn) notifyLockAvailable(k lock.Key, owner string) {
	b := wire.AppendString(Raw(`,"lockKey":`), k.Name)
	b = wire.AppendString(append(b, `,"lockType":`...), k.Kind)
	if owner != "" {
		b = wire.AppendString(append(b, `,"owner":`...), owner)
	}
	b = append(b, `,"notificationType":"AVAILABLE","module":"lock"`...)
	hub := c.server.o.Hub
	hub.Tell(c.ID, push.Message{Key: string(b), Content: hub.Content("LockNotificationRequest", b)})
}
