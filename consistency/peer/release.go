package peer

import "errors"

// PreviousRelease is the oldest release that can be in a cluster with this node. It introduced minVersion, so
// the handshake rejects the nodes of all older releases.
const PreviousRelease = "0.9.0"

func errTooOld(member string) *Error {
	return Errorf(Incompatible, "node %[1]s runs a release older than %[2]s, and cannot be in a cluster with nodes newer than %[2]s; "+
		"upgrade all nodes to %[2]s first, or stop all nodes before you upgrade them; "+
		"if the other nodes are already upgraded, stop and upgrade that node", member, PreviousRelease)
}

// logIncompatible logs a handshake that failed because of the peer's release, once for each error message.
func (n *Node) logIncompatible(err error) {
	if !errors.Is(err, ErrIncompatible) {
		return
	}
	if _, logged := n.incompatible.LoadOrStore(err.Error(), true); !logged {
		n.opt.Logger.Warn("rejected node of an unsupported release", "error", err)
	}
}
