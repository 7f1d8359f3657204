package kubesync

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"
)

const fillTimeout = time.Minute

// FillSecret generates the values that are missing or empty in the Helm chart's Secret, and returns
// their keys. It fails if the Secret changes between the read and the write, so it never replaces a
// value. It does not retry, because Kubernetes restarts the Job's container.
func (a API) FillSecret(ctx context.Context, namespace, name string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, fillTimeout)
	defer cancel()
	var secret struct {
		Metadata struct{ ResourceVersion string }
		Data     map[string][]byte
	}
	path := "/api/v1/namespaces/" + url.PathEscape(namespace) + "/secrets/" + url.PathEscape(name)
	if err := a.get(ctx, path, nil, "application/json", func(r io.Reader) error { return json.NewDecoder(r).Decode(&secret) }); err != nil {
		return nil, fmt.Errorf("failed to read the Secret %s/%s: %w", namespace, name, err)
	}
	// The cluster secret is longer because the token signing key is derived from it.
	values := map[string][]byte{"admin-password": []byte(rand.Text()), "cluster-secret": []byte(rand.Text() + rand.Text())}
	maps.DeleteFunc(values, func(key string, _ []byte) bool { return len(secret.Data[key]) > 0 })
	if len(values) == 0 {
		return nil, nil
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]string{"resourceVersion": secret.Metadata.ResourceVersion}, "data": values})
	if err != nil {
		return nil, err
	}
	header := http.Header{"Content-Type": {"application/merge-patch+json"}}
	if err := a.send(ctx, http.MethodPatch, path, header, bytes.NewReader(patch), func(io.Reader) error { return nil }); err != nil {
		return nil, fmt.Errorf("failed to update the Secret %s/%s: %w", namespace, name, err)
	}
	return slices.Sorted(maps.Keys(values)), nil
}
