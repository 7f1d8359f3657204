package auth

// Viewer is the user on whose behalf a request is authorized and lists are filtered, on any node.
type Viewer struct {
	User *string // nil if login is disabled, which allows everything
	auth *Service

	within []string // see Within
}

// Viewer returns the Viewer for user. Pass a nil user if login is disabled.
func (s *Service) Viewer(user *string) Viewer { return Viewer{User: user, auth: s} }

// Sees reports whether the user may read r.
func (v Viewer) Sees(r Resource) bool { return v.Allows(r, Read) }

// Allows reports whether the user may perform action on r.
func (v Viewer) Allows(r Resource, action Action) bool {
	if r.Fixed == "" && !v.includes(r.Namespace) {
		return false
	}
	return v.User == nil || v.auth.Authorize(*v.User, r, action) == nil
}

// Access levels, as the console displays them.
const (
	ReadWrite   = "rw"
	ReadPropose = "rp" // changes must be submitted as change requests
	ReadOnly    = "r"
)

// Rights returns the user's access level, ReadWrite, ReadPropose or ReadOnly. The caller must already
// know that the user can read r.
func (v Viewer) Rights(r Resource) string {
	switch {
	case v.Allows(r, Write):
		return ReadWrite
	case v.Allows(r, Propose):
		return ReadPropose
	}
	return ReadOnly
}

// Knows reports whether a namespace is visible to the user, which requires some permission in it.
// The public namespace is always visible, because the console needs a namespace to start in.
func (v Viewer) Knows(namespace string) bool {
	return namespace == "" || v.User == nil || v.auth.Reach(*v.User, namespace) != (Reach{})
}
