package cli

import (
	"net/url"

	"github.com/pharos-registry/pharos/cmd/client"
)

// approvalOf returns the words for a reviewed publish in the last line of its commit, which no
// note can forge. They end with a space.
func approvalOf(e *client.TimelineEntry) string {
	if e.Approver == "" {
		return ""
	}
	return "draft=" + url.PathEscape(e.Draft) + " approver=" + url.PathEscape(e.Approver) + " "
}
