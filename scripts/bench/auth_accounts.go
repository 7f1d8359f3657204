package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	accountsPart = "accounts"

	denialGoal = 2   // CPU of a denial, relative to an allowed read
	grantGoal  = 1.2 // CPU of a grant, relative to a grant with a tenth of the permissions
	loginGoal  = 3   // seconds until all processes have logged in

	grantsPerRound = 20
)

// accountCosts holds the results of one deployment. CPU times are in µs, and include the database's.
type accountCosts struct {
	allowed, denied, wrongPassword float64
	grantAmongFew, grantAmongMany  float64
	loginSeconds                   float64
}

// accounts measures denials, grants and logins on three nodes with MySQL 8. The deployments run one after another.
func (b *bench) accounts(ctx context.Context) error {
	processes := b.size(1000)
	applications, few, many := max(processes/5, 1), processes, 10*processes
	nan := math.NaN()
	costs := [numKinds]accountCosts{kindRelease: {nan, nan, nan, nan, nan, nan}}
	for _, p := range b.versions() {
		err := compare(ctx, []serverKind{p}, b.startOnMySQL, func(l deploymentSet) error {
			r := &accountsRun{bench: b, site: l[p]}
			if err := r.createAccounts(ctx, applications, p != kindRelease); err != nil {
				return err
			}
			return r.measureAll(ctx, &costs[p], few, many, processes)
		})
		if err != nil {
			return fmt.Errorf("accounts of %v: %w", p, err)
		}
	}
	own, last := costs[kindPharos], costs[kindRelease]
	b.printf("\nThree nodes on MySQL 8 have %s applications and %s permissions. CPU time is the total of the nodes and MySQL, without their idle use. "+
		"The last release has ordinary users instead of applications.", thousands(applications), thousands(many))
	b.table("accounts", "Pharos", "the last release")
	b.row("allowed read, CPU µs", own.allowed, last.allowed)
	b.row("denied read, CPU ÷ allowed read", atMost(own.denied/own.allowed, denialGoal), last.denied/last.allowed)
	b.row("repeated wrong password, CPU ÷ allowed read", atMost(own.wrongPassword/own.allowed, denialGoal), last.wrongPassword/last.allowed)
	b.row("grant with "+thousands(few)+" permissions, CPU µs", own.grantAmongFew, last.grantAmongFew)
	b.row("grant with "+thousands(many)+" permissions, CPU ÷ with "+thousands(few), atMost(own.grantAmongMany/own.grantAmongFew, grantGoal), last.grantAmongMany/last.grantAmongFew)
	b.row("time until "+thousands(processes)+" processes have logged in after a restart of all nodes, s", atMost(own.loginSeconds, loginGoal), last.loginSeconds)
	return nil
}

// accountsRun is the accounts benchmark on one deployment. Account i has the role team-i.
type accountsRun struct {
	*bench

	site        *deployment
	adminToken  string
	logins      []url.Values // the login form of each account
	permissions int          // the number of permissions that were inserted with SQL
	grants      int
}

func (r *accountsRun) measureAll(ctx context.Context, costs *accountCosts, few, many, processes int) (err error) {
	if _, err = r.insertPermissions(ctx, few); err != nil {
		return err
	}
	if costs.grantAmongFew, err = r.measureGrants(ctx); err != nil {
		return err
	}
	token, err := r.insertPermissions(ctx, many)
	if err != nil {
		return err
	}
	if costs.grantAmongMany, err = r.measureGrants(ctx); err != nil {
		return err
	}
	read, wrong := dataset(1).httpRead(), url.Values{"username": r.logins[0]["username"], "password": {"outdated"}}
	for _, m := range []struct {
		cost    *float64
		status  int
		request func(host string) []byte
	}{
		{&costs.allowed, http.StatusOK, func(host string) []byte { return read.httpRequest(host, r.site.token, 0) }},
		{&costs.denied, http.StatusForbidden, func(host string) []byte { return read.httpRequest(host, token, 0) }},
		{&costs.wrongPassword, http.StatusForbidden, func(host string) []byte { return post(host, loginPath, wrong) }},
	} {
		if *m.cost, err = r.measureRequests(ctx, math.MaxInt, m.status, m.request); err != nil {
			return err
		}
	}
	costs.loginSeconds, err = r.medianOfRounds(func() (float64, error) { return r.measureLogins(ctx, processes) })
	return err
}

// createAccounts creates n applications, or else n users, and gives each a role.
func (r *accountsRun) createAccounts(ctx context.Context, n int, hasApplications bool) (err error) {
	t := r.site.nodes[0]
	if r.adminToken, err = logInAdmin(ctx, t); err != nil {
		return err
	}
	for i := range n {
		login, err := createAccount(ctx, t, r.adminToken, "app-"+strconv.Itoa(i), "team-"+strconv.Itoa(i), hasApplications)
		if err != nil {
			return err
		}
		r.logins = append(r.logins, login)
	}
	return nil
}

// createAccount creates an application or a user with a role, and returns its login form.
func createAccount(ctx context.Context, t *target, adminToken, name, role string, isApplication bool) (login url.Values, err error) {
	asAdmin := map[string]string{"Authorization": "Bearer " + adminToken}
	login = url.Values{"username": {name}, "password": {benchPassword}}
	if isApplication {
		var response struct{ Data struct{ Password string } }
		err = postForm(ctx, t.base+"/v3/console/ext/application", url.Values{"name": {name}}, asAdmin, &response)
		login.Set("password", response.Data.Password)
	} else {
		err = postForm(ctx, t.base+"/v1/auth/users", login, asAdmin, nil)
	}
	if err != nil {
		return nil, err
	}
	return login, postForm(ctx, t.base+"/v1/auth/roles", url.Values{"username": {name}, "role": {role}}, asAdmin, nil)
}

// insertPermissions adds permissions with SQL until there are n, and waits until each node honors the last one. It
// returns a token of the account that has this permission.
func (r *accountsRun) insertPermissions(ctx context.Context, n int) (token string, _ error) {
	var rows []string
	for ; r.permissions < n; r.permissions++ {
		rows = append(rows, fmt.Sprintf("('team-%d', 'ns%d:*:*', 'r')", r.permissions%len(r.logins), r.permissions))
	}
	for part := range slices.Chunk(rows, 1000) {
		if err := r.site.database.execute(ctx, "INSERT INTO permissions (role, resource, action) VALUES "+strings.Join(part, ",")); err != nil {
			return "", err
		}
	}
	var session struct{ AccessToken string }
	err := postForm(ctx, r.site.nodes[0].base+loginPath, r.logins[(n-1)%len(r.logins)], nil, &session)
	search := url.Values{"tenant": {"ns" + strconv.Itoa(n-1)}, "search": {"accurate"}, "dataId": {"a"}, "group": {"G"}, "pageNo": {"1"}, "pageSize": {"1"}, "accessToken": {session.AccessToken}}
	for _, t := range r.site.nodes {
		if err == nil {
			err = retry(ctx, func() error { return callOnce(ctx, t.host, query(t.host, http.MethodGet, "/v1/cs/configs", search)) })
		}
	}
	return session.AccessToken, err
}

func (r *accountsRun) measureGrants(ctx context.Context) (float64, error) {
	return r.measureRequests(ctx, grantsPerRound, http.StatusOK, func(host string) []byte {
		r.grants++
		form := url.Values{"role": {"team-" + strconv.Itoa(r.grants%len(r.logins))}, "resource": {fmt.Sprintf("granted%d:*:*", r.grants)}, "action": {"r"}}
		return post(host, "/v1/auth/permissions", form, "Authorization: Bearer "+r.adminToken)
	})
}

// measureRequests returns the CPU time of a request in µs. One client sends the requests to the nodes in turn, at most
// limit in a round. The first request to each node is not measured.
func (r *accountsRun) measureRequests(ctx context.Context, limit, wantStatus int, request func(host string) []byte) (float64, error) {
	nodes, conns := r.site.nodes, []*httpConn{}
	send := func(i int) error {
		status, body, err := conns[i%len(nodes)].call(request(nodes[i%len(nodes)].host), time.Minute)
		if err == nil && status != wantStatus {
			return fmt.Errorf("%w: status %d, want %d: %.200s", errRejected, status, wantStatus, body)
		}
		return err
	}
	defer func() {
		for _, w := range conns {
			w.close()
		}
	}()
	for i, t := range nodes {
		w, err := dial(ctx, t.host)
		if err != nil {
			return 0, err
		}
		conns = append(conns, w)
		if err := send(i); err != nil {
			return 0, err
		}
	}
	return r.medianOfRounds(func() (float64, error) { return r.measureRound(ctx, limit, send) })
}

// measureRound calls send for the length of a round, or limit times, and returns the CPU time of one call in µs. It
// subtracts the CPU time that the idle deployment would have used.
func (r *accountsRun) measureRound(ctx context.Context, limit int, send func(i int) error) (float64, error) {
	cpu := func() time.Duration { return cpuOf(r.site.nodes) + r.site.databaseCPU() }
	r.site.awaitIdle(ctx, shortIdle)
	beforeIdle := cpu()
	pause(ctx, fullIdle)
	before, start, n := cpu(), time.Now(), 0
	idleCores := float64(before-beforeIdle) / float64(fullIdle)
	for end := start.Add(time.Duration(r.seconds) * time.Second); n < limit && time.Now().Before(end); n++ {
		if err := cmp.Or(ctx.Err(), send(n)); err != nil {
			return 0, err
		}
	}
	r.site.awaitIdle(ctx, shortIdle)
	used := float64(cpu()-before) - idleCores*float64(time.Since(start))
	return max(used, 0) / float64(time.Microsecond) / float64(n), nil
}

// measureLogins kills and restarts all nodes. It returns the seconds from their readiness until each process has
// logged in on a connection of its own.
func (r *accountsRun) measureLogins(ctx context.Context, processes int) (float64, error) {
	nodes := r.site.nodes
	for _, t := range nodes {
		t.kill()
	}
	restarted, _, err := startNodes(func(i int) (*target, error) { return nodes[i].restart(ctx) })
	if err != nil {
		return 0, err
	}
	copy(nodes, restarted) // the deployment stops them
	start := time.Now()
	err = runParallel(ctx, processes, func(ctx context.Context, i int) error {
		host := nodes[i%len(nodes)].host
		return retry(ctx, func() error { return callOnce(ctx, host, post(host, loginPath, r.logins[i%len(r.logins)])) })
	})
	return time.Since(start).Seconds(), err
}

func (r *accountsRun) medianOfRounds(measure func() (float64, error)) (float64, error) {
	values := make([]float64, r.rounds)
	for i := range values {
		var err error
		if values[i], err = measure(); err != nil {
			return 0, err
		}
	}
	return quantile(values, 0.5), nil
}
