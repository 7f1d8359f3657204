package cli

import (
	"net/url"

	"github.com/pharos-registry/pharos/cmd/client"
)

// approvalTrailer returns the trailer fields for an approved change, with a trailing space, or "".
// They go in the last line of the commit message, which a note cannot forge.
func approvalTrailer(e *client.TimelineEntry) string {
	if e.Approver == "" {
		return ""
	}
	return "draft=" + url.PathEscape(e.Draft) + " approver=" + url.PathEscape(e.Approver) + " "
}
