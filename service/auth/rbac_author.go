package auth

import "strings"

// ClaimMark follows the name of an author that a request has claimed without proof. It is stored with
// the name, because the tables of Nacos have no other place for it in every version.
const ClaimMark = " (unverified)"

// Author returns the author to record for a change. user is the authenticated user, if any, and
// claimed is the name that the request gives. An administrator can name any author, which migrations
// rely on. Another caller's claim is ignored if enforced is true, and marked otherwise.
func (s *Service) Author(user, claimed string, enforced bool) string {
	switch {
	case strings.TrimSpace(claimed) == "", claimed == user:
		return user
	case user != "" && s.IsAdmin(user):
		return claimed
	case enforced:
		return user
	}
	return claimed + ClaimMark
}
