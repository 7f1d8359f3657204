package admin

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// raftCommandTimeout limits the duration of a Raft command.
const raftCommandTimeout = 10 * time.Second

// Raft executes a command on the Raft log. The group is optional, because all groups refer to the
// same log. A standalone node rejects every command, because it has no peers.
func (s *Service) Raft(ctx context.Context, c RaftCommand) error {
	if c.Group != "" && !slices.Contains(append(raftGroupNames(), "naming_persistent_service", configGroup), c.Group) {
		return service.Errorf(service.Internal, "not this raft group : %s", c.Group)
	}
	switch c.Command {
	case "transferLeader", "doSnapshot", "restRaftCluster", "removePeer", "removePeers", "changePeers", "resetPeers":
		if s.cluster == nil {
			return service.Errorf(service.Internal, "this server runs in standalone mode and has no Raft group")
		}
		ctx, cancel := context.WithTimeout(ctx, raftCommandTimeout)
		defer cancel()
		err := s.cluster.runCommand(ctx, c.Command, strings.TrimSpace(c.Value))
		if known, ok := errors.AsType[*service.Error](err); err == nil || ok {
			return asError(known)
		}
		return service.Errorf(service.Internal, "%v", err) // the caller is an operator, so the internal error may be shown
	case "":
		return service.Errorf(service.Internal, "Not support command : null")
	default:
		return service.Errorf(service.Internal, "Not support command : %s", c.Command)
	}
}

// asError converts e to an error, and a nil pointer to a nil error.
func asError(e *service.Error) error {
	if e == nil {
		return nil
	}
	return e
}
