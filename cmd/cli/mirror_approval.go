package cli

import (
	"net/url"

	"github.com/pharos-registry/pharos/cmd/client"
)

// approvalTrailer returns the trailer fields that name a change's change request and approver, with
// a trailing space, or "" if the change has no approver. The fields go in the last line of the
// commit message, where a user's note cannot forge them.
func approvalTrailer(e *client.ChangeEntry) string {
	if e.Approver == "" {
		return ""
	}
	return "draft=" + url.PathEscape(e.ChangeRequest) + " approver=" + url.PathEscape(e.Approver) + " "
}
