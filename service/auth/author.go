package auth

import "strings"

// Author returns the name under which the user's change is recorded, when the request claims one.
// Only an administrator may name somebody else, as a migration does.
func (v Viewer) Author(claimed string) string {
	if v.User != nil && (strings.TrimSpace(claimed) == "" || !v.auth.IsAdmin(*v.User)) {
		return *v.User
	}
	return claimed
}
