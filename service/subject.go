package service

// PublicNamespace is the ID of the default namespace in the console and the v3 API. APIs that do
// not use this ID identify the default namespace by an empty string.
const PublicNamespace = "public"

// NamespaceID returns the namespace ID that the console and the v3 API show for a tenant: "public"
// for the empty tenant, and otherwise the tenant itself.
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
