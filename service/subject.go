package service

// PublicNamespace is the ID of the default namespace in the APIs that name it. The other APIs use
// an empty ID.
const PublicNamespace = "public"

// NamespaceID returns the namespace ID for a tenant, as the console and the v3 API show it.
func NamespaceID(tenant string) string {
	if tenant == "" {
		return PublicNamespace
	}
	return tenant
}

// Subject identifies the object that a problem, a difference or a search result refers to, so that
// the console can link to it.
type Subject struct {
	Kind      string `json:"kind"` // such as "config", "service" or "node"
	Namespace string `json:"namespaceId,omitempty"`
	Group     string `json:"groupName,omitempty"`
	Name      string `json:"name"`
}
