package client

import (
	"context"
	"net/http"
	"net/url"
)

const namespacePath = "/v3/console/core/namespace"

// Namespace is a namespace.
type Namespace struct {
	ID      string `json:"namespace"`
	Name    string `json:"namespaceShowName"`
	Desc    string `json:"namespaceDesc"`
	Configs int64  `json:"configCount"`
}

// Namespaces lists the namespaces that the user may know of.
func (c *Client) Namespaces(ctx context.Context) ([]Namespace, error) {
	return call[[]Namespace](ctx, c, request{method: http.MethodGet, path: namespacePath + "/list"})
}

// Namespace reads a namespace. It returns ErrNotFound if there is none.
func (c *Client) Namespace(ctx context.Context, id string) (Namespace, error) {
	return call[Namespace](ctx, c, request{method: http.MethodGet, path: namespacePath, params: url.Values{"namespaceId": {id}}})
}

// CreateNamespace creates a namespace. If its ID is "", the server chooses one.
func (c *Client) CreateNamespace(ctx context.Context, n Namespace) error {
	_, err := call[bool](ctx, c, request{method: http.MethodPost, path: namespacePath, params: url.Values{
		"customNamespaceId": {n.ID}, "namespaceName": {n.Name}, "namespaceDesc": {n.Desc},
	}})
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
