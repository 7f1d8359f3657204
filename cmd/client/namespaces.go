package client

import (
	"context"
	"net/http"
	"net/url"
)

const namespacePath = "/v3/console/core/namespace"

// Namespace describes a namespace. Configs is its config count.
type Namespace struct {
	ID      string `json:"namespace"`
	Name    string `json:"namespaceShowName"`
	Desc    string `json:"namespaceDesc"`
	Configs int64  `json:"configCount"`
}

// Namespaces lists the namespaces visible to the user.
func (c *Client) Namespaces(ctx context.Context) ([]Namespace, error) {
	return call[[]Namespace](ctx, c, request{method: http.MethodGet, path: namespacePath + "/list"})
}

// Namespace reads a namespace. It returns ErrNotFound if the namespace does not exist.
func (c *Client) Namespace(ctx context.Context, id string) (Namespace, error) {
	return call[Namespace](ctx, c, request{method: http.MethodGet, path: namespacePath, params: url.Values{"namespaceId": {id}}})
}

// CreateNamespace creates a namespace. If its ID is "", the server chooses one.
func (c *Client) CreateNamespace(ctx context.Context, n Namespace) error {
	return c.createNamespace(ctx, n, url.Values{})
}

// RecreateNamespace creates a namespace that inherits the permissions, token scopes and history
// of a deleted namespace with the same ID.
func (c *Client) RecreateNamespace(ctx context.Context, n Namespace) error {
	return c.createNamespace(ctx, n, url.Values{"inherit": {"true"}})
}

func (c *Client) createNamespace(ctx context.Context, n Namespace, params url.Values) error {
	params.Set("customNamespaceId", n.ID)
	params.Set("namespaceName", n.Name)
	params.Set("namespaceDesc", n.Desc)
	_, err := call[bool](ctx, c, request{method: http.MethodPost, path: namespacePath, params: params})
	return err
}

// RemoveNamespace removes a namespace that has no configs and no services.
func (c *Client) RemoveNamespace(ctx context.Context, id string) error {
	_, err := call[bool](ctx, c, request{method: http.MethodDelete, path: namespacePath, params: url.Values{"namespaceId": {id}}})
	return err
}

// UpdateNamespace changes the name and the description of a namespace.
func (c *Client) UpdateNamespace(ctx context.Context, n Namespace) error {
	return c.write(ctx, http.MethodPut, namespacePath, url.Values{"namespaceId": {n.ID}, "namespaceName": {n.Name}, "namespaceDesc": {n.Desc}})
}
