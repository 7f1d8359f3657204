package main

import (
	"context"
	"net/url"
	"strconv"
)

// createAccounts gives each group of processes, and the operator, an account with the permissions of benchUser.
func (f *legacyFleet) createAccounts(ctx context.Context) error {
	t, create := f.servers.nodes[0], createRnacosAccount
	logInAsAdmin := logInToRnacosConsole
	if f.kind != kindRnacos {
		logInAsAdmin = logInAdmin
		create = func(ctx context.Context, t *target, adminToken, name string) (url.Values, error) {
			return createAccount(ctx, t, adminToken, name, benchUser, f.kind == kindPharos)
		}
	}
	adminToken, err := logInAsAdmin(ctx, t)
	if err != nil {
		return err
	}
	for i := range f.size/processesPerAccount + 1 {
		login, err := create(ctx, t, adminToken, "app-"+strconv.Itoa(i))
		if err != nil {
			return err
		}
		f.logins = append(f.logins, login)
	}
	if f.kind == kindNacos { // it accepts a new user only after it has refreshed its cache
		_, err = logIn(ctx, t, f.logins[len(f.logins)-1].Get("username"))
	}
	return err
}
