package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service/auth"
)

const (
	syncTokenLifetime = 3650 * 24 * time.Hour // the longest that a server allows
	syncTokenTimeout  = 5 * time.Minute       // the servers may be starting at the same time
)

// CreateSyncToken logs in as user with o.Password, creates a token that has only the permissions
// for f.Kubernetes, and writes it to f.PasswordFile. It revokes the token of the previous call. The
// Helm chart runs it in an init container, so that the agent never has the administrator's password.
func CreateSyncToken(ctx context.Context, f *File, user string, o Options) error {
	if f.Kubernetes == nil || f.PasswordFile == "" || user == "" || o.Password == "" {
		return errors.New("creating a token requires kubernetes and passwordFile in the file, and PHAROS_USER and PHAROS_PASSWORD in the environment")
	}
	if old, _ := f.password(ctx, ""); old != "" && !auth.IsNamed(old) {
		return fmt.Errorf("%s does not contain a token and would be overwritten; remove it, or change passwordFile", f.PasswordFile)
	}
	// Kubernetes restarts a failed init container indefinitely, and repeated logins could lock the account.
	marker := f.PasswordFile + ".denied"
	advice := fmt.Sprintf("check the password of %s and that the account is not locked, then remove %s (in Kubernetes, delete the pod)", user, marker)
	if _, err := os.Stat(marker); err == nil {
		return errors.New("the previous attempt was denied; " + advice)
	}
	err := writeSyncToken(ctx, f, user, o)
	if errors.Is(err, client.ErrDenied) {
		return errors.Join(fmt.Errorf("%w; %s", err, advice), os.WriteFile(marker, nil, 0o600))
	}
	return err
}

// writeSyncToken retries until a server creates the token or rejects the request.
func writeSyncToken(ctx context.Context, f *File, user string, o Options) error {
	servers, err := newServerPool(ctx, &File{Servers: f.Servers, CAFile: f.CAFile, User: user, program: "pharos token"}, o)
	if err != nil {
		return err
	}
	defer servers.http.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, syncTokenTimeout)
	defer cancel()
	for failures := newFailureLogger(o.Log, "create token"); ; {
		var secret string
		err := servers.callClient(ctx, client.Timeout, func(ctx context.Context, c *client.Client) (err error) {
			secret, err = replaceSyncToken(ctx, c, f)
			return err
		})
		if err == nil {
			o.Log.Info("token created", "file", f.PasswordFile)
			return os.WriteFile(f.PasswordFile, []byte(secret+"\n"), 0o600)
		}
		final := rejectionError(err) != nil || errors.Is(err, client.ErrDenied) || errors.Is(err, client.ErrNotFound)
		if !final {
			failures.record(ctx, err)
		}
		if final || !sleep.For(ctx, retryDelay) {
			return fmt.Errorf("failed to create a token: %w", err)
		}
	}
}

func replaceSyncToken(ctx context.Context, c *client.Client, f *File) (string, error) {
	const path = "/v3/console/ext/token"
	params := url.Values{"name": {"kubernetes-" + f.Kubernetes.Name}}
	if _, err := client.Do[bool](ctx, c, http.MethodDelete, path, params); err != nil && !errors.Is(err, client.ErrNotFound) {
		return "", err
	}
	prefix := f.Namespace + ":" + f.Kubernetes.Group + ":"
	scope, err := json.Marshal([]auth.Permission{{Resource: prefix + "naming/*", Action: "r"}, {Resource: prefix + "discovery/*", Action: "w"}})
	if err != nil {
		return "", err
	}
	params.Set("scope", string(scope))
	params.Set("duration", syncTokenLifetime.String())
	type token struct{ Secret string }
	t, err := client.Do[token](ctx, c, http.MethodPost, path, params)
	if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusBadRequest {
		params.Del("duration") // the server has a lower limit, so let it choose
		t, err = client.Do[token](ctx, c, http.MethodPost, path, params)
	}
	return t.Secret, err
}
