package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"slices"
	"strings"
)

// The benchmark's account. It exists only on temporary servers that listen on loopback.
const (
	benchUser     = "bench"
	benchPassword = "only-for-the-bench"
)

const loginPath = "/v1/auth/users/login"

// authOnArgs are server arguments that enforce authentication.
const authOnArgs = "--set nacos.core.auth.enabled=true"

// auth measures requests with a token, and then the costs that depend on the number of accounts.
func (b *bench) auth(ctx context.Context) error {
	only, errs := strings.Split(b.only, ","), []error{}
	if b.only != accountsPart {
		errs = append(errs, b.authOperations(ctx))
	}
	if _, err := exec.LookPath(b.mysqld); err != nil && b.only == "" {
		b.printf("\nThe part %s was skipped, because it requires MySQL 8; run make mysql, or set -mysqld.", accountsPart)
	} else if b.only == "" || slices.Contains(only, accountsPart) {
		errs = append(errs, b.accounts(ctx))
	}
	return errors.Join(errs...)
}

// authOperations measures each operation with authorization enforced, as a non-administrator.
func (b *bench) authOperations(ctx context.Context) error {
	groups, err := b.groups()
	if err != nil {
		return err
	}
	b.printf("\n%s In each pair, the first figure is for Pharos and the second for r-nacos.", b.describeMethod())
	b.table("operation, with a token", "CPU µs", "÷ r-nacos", "÷ empty Gin")
	for _, group := range groups {
		at := []serverKind{kindPharos}
		if b.rnacos != "" {
			at = append(at, kindRnacos)
		}
		if !group[0].isGRPC() {
			at = append(at, kindBaseline)
		}
		if group[0].kind == "HealthCheckRequest" { // health checks carry no token
			group = group[1:]
		}
		err := compare(ctx, at, b.startWithAuth, func(l deploymentSet) error {
			return b.measureOperations(ctx, l, group, false, func(op *operation, t *results) {
				b.row(op.title, t.pair(kindRnacos, serverCPU), t.rnacosVerdict(op), t.cpuRatio(kindBaseline))
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// startWithAuth starts a server that enforces authorization, and obtains a token for its clients.
func (b *bench) startWithAuth(ctx context.Context, p serverKind) (c *deployment, err error) {
	switch p {
	case kindBaseline:
		if c, err = single(openBaseline(ctx)); err == nil {
			c.token = strings.Repeat("t", 64) // the length of an r-nacos token, the shorter kind
		}
		return c, err
	case kindRnacos:
		c, err = b.deployRnacos(ctx, 1, true)
	default:
		enforcing := b.withArgs(authOnArgs)
		enforcing.base = ""
		if c, err = single(enforcing.open(ctx)); err == nil {
			c.token, err = createUser(ctx, c.nodes[0], ":DEFAULT_GROUP:*")
		}
	}
	if err == nil {
		err = checkAuthEnforced(ctx, c.nodes[0])
	}
	if err != nil && c != nil {
		c.stop()
	}
	return c, err
}

func checkAuthEnforced(ctx context.Context, t *target) error {
	if err := callOnce(ctx, t.host, dataset(1).httpRegister().httpRequest(t.host, "", 0)); !errors.Is(err, errRejected) {
		return errors.Join(errors.New("a request without a token was not denied"), err)
	}
	return nil
}

// logInAdmin creates the first administrator unless it exists, and returns its token.
func logInAdmin(ctx context.Context, t *target) (string, error) {
	createErr := postForm(ctx, t.base+"/v1/auth/users/admin", url.Values{"password": {benchPassword}}, nil, nil)
	token, err := logIn(ctx, t, "nacos")
	if err != nil {
		return "", errors.Join(createErr, err)
	}
	return token, nil
}

// createUser creates a Pharos or Nacos user who may read and write a resource, and returns the
// user's token.
func createUser(ctx context.Context, t *target, resource string) (string, error) {
	token, err := logInAdmin(ctx, t)
	if err != nil {
		return "", err
	}
	form := url.Values{"username": {benchUser}, "password": {benchPassword}, "role": {benchUser}, "resource": {resource}, "action": {"rw"}}
	for _, path := range []string{"users", "roles", "permissions"} {
		if err := postForm(ctx, t.base+"/v1/auth/"+path, form, map[string]string{"Authorization": "Bearer " + token}, nil); err != nil {
			return "", err
		}
	}
	return logIn(ctx, t, benchUser)
}

func logIn(ctx context.Context, t *target, user string) (string, error) {
	var response struct{ AccessToken string }
	err := retry(ctx, func() error { // Nacos accepts a new user only after it has refreshed its cache
		return postForm(ctx, t.base+loginPath, url.Values{"username": {user}, "password": {benchPassword}}, nil, &response)
	})
	return response.AccessToken, err
}

// postForm posts a form, and decodes the JSON response into result unless result is nil.
func postForm(ctx context.Context, to string, form url.Values, headers map[string]string, result any) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to, strings.NewReader(form.Encode()))
	if err != nil {
		return fmt.Errorf("post form: %w", err)
	}
	req.Close = true // the next server reuses the port
	req.Header.Set("Content-Type", formType)
	for name, value := range headers {
		req.Header.Set(name, value)
	}
	r, err := http.DefaultClient.Do(req)
	if err != nil {
		return fmt.Errorf("post form: %w", err)
	}
	defer func() { _ = r.Body.Close() }()
	body, err := io.ReadAll(r.Body)
	switch {
	case err == nil && r.StatusCode != http.StatusOK:
		err = errRejected
	case err == nil && result != nil:
		err = json.Unmarshal(body, result)
	}
	if err != nil {
		return fmt.Errorf("%s: %w: status %d: %.200s", to, err, r.StatusCode, body)
	}
	return nil
}
