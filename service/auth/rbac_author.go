package auth

import "strings"

// Author returns the username under which to record a change, given the name that the request
// claims. Only an administrator, or any caller if login is disabled, can claim another name.
// Migrations rely on this.
func (v Viewer) Author(claimed string) string {
	if v.User != nil && (strings.TrimSpace(claimed) == "" || !v.auth.IsAdmin(*v.User)) {
		return *v.User
	}
	return claimed
}
