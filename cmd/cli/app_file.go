package cli

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/auth/appfile"
	"github.com/pharos-registry/pharos/service/base/textfile"
)

func exportAppsCommand() *Command {
	return &Command{Name: "app export", Summary: "Print all applications and their permissions as YAML, without secrets", Run: exportApps, Flags: func(f *flag.FlagSet) {
		f.Bool("observed", false, "add the permissions that applications have used, and propose applications for clients without credentials")
		f.Bool("drop-unused", false, "with --observed, omit the permissions that were not seen in use in the last 35 days")
		f.Bool("nacos", false, "add the wider permissions that Nacos 2.5 needs for the same traffic")
	}}
}

func applyAppsCommand() *Command {
	return &Command{Name: "app apply", Args: "FILE", Summary: "Create and update the applications in a file; other applications stay", Run: applyApps, Flags: func(f *flag.FlagSet) {
		f.String("passwords", "pharos-passwords.txt", "`file` to which the passwords of new applications are added; only you can read it")
		f.Bool("dry-run", false, "print and validate the plan without applying it; exit code 7 if there are changes")
		forceAccessFlag(f)
		yesFlag(f)
	}}
}

func exportApps(ctx context.Context, c *Call) error {
	if c.isOn("drop-unused") && !c.isOn("observed") {
		return Usagef("--drop-unused requires --observed")
	}
	flagValue := func(name string) []string { return []string{strconv.FormatBool(c.isOn(name))} }
	params := url.Values{"observed": flagValue("observed"), "nacos": flagValue("nacos"), "dropUnused": flagValue("drop-unused")}
	exported, err := client.Do[appfile.Exported](ctx, c.Client, http.MethodGet, appPath+"s/file", params)
	if err != nil {
		return err
	}
	printWarnings(c, exported.Warnings)
	if Flag[string](c, "o") != "json" {
		return c.Printf("%s", exported.Content)
	}
	file, err := appfile.Parse(ctx, "the export", exported.Content)
	if err != nil {
		return err
	}
	applications := map[string]map[string][]string{}
	for _, a := range file.Applications {
		applications[a.Name] = map[string][]string{"permissions": append([]string{}, formatPermissions(a.Permissions)...)}
	}
	return c.Print(map[string]any{"applications": applications}, nil)
}

func readAppFile(ctx context.Context, c *Call) (*appfile.File, error) {
	name := fileName(c.Args[0])
	raw, err := readFile(ctx, c, c.Args[0])
	if err != nil {
		return nil, err
	}
	if len(raw) > appfile.MaxBytes {
		return nil, fmt.Errorf("%s is larger than %d MiB; split it", name, appfile.MaxBytes>>20)
	}
	text, err := textfile.Text(name, []byte(raw))
	if err != nil {
		return nil, err
	}
	return appfile.Parse(ctx, name, text)
}

func applyApps(ctx context.Context, c *Call) error {
	file, err := readAppFile(ctx, c)
	if err != nil {
		return err
	}
	applications, err := json.Marshal(file.Applications)
	if err != nil {
		return err
	}
	params := url.Values{"applications": {string(applications)}, "force": {strconv.FormatBool(c.isOn("force"))}}
	var cutOff []string // what --force overrides
	plan, err := client.Do[appfile.Plan](ctx, c.Client, http.MethodPost, appPath+"s/plan", params, client.Warnings(&cutOff))
	if err != nil {
		return err
	}
	if err := reviewAppPlan(ctx, c, file, &plan); err != nil || len(plan.Changes) == 0 {
		return err
	}
	printWarnings(c, cutOff)
	if c.isOn("dry-run") {
		return ErrFindings
	}
	if err := promptToConfirm(ctx, c, "Apply on "+c.Server+"?"); err != nil {
		return err
	}
	return writeAppPlan(ctx, c, &plan, params)
}

// reviewAppPlan prints a plan with its warnings, and returns the reason why it cannot be applied, if any.
func reviewAppPlan(ctx context.Context, c *Call, file *appfile.File, plan *appfile.Plan) error {
	var faults textfile.Faults
	for _, p := range plan.Problems {
		if p.Key == "user_exists" {
			p.Message += fmt.Sprintf(` (run "pharos app create %s --from-user")`, p.Name)
		}
		faults = append(faults, file.Fault(p.Name, p.Message))
	}
	if err := faults.Err(); err != nil {
		return err
	}
	if err := c.Print(plan, func() error { return c.Printf("%s", formatAppPlan(plan)) }); err != nil {
		return err
	}
	printWarnings(c, file.Warnings(plan.Changes))
	var granted []auth.Permission
	for _, change := range plan.Changes {
		granted = append(granted, change.Grant...)
	}
	warnOfPermissionNames(ctx, c, granted...)
	if plan.Refusal != "" {
		return Exitf(ExitConflict, "%s (add --force)", plan.Refusal)
	}
	return nil
}

func formatAppPlan(plan *appfile.Plan) string {
	var b strings.Builder
	var created, grants, revocations int
	for _, change := range plan.Changes {
		action := "update"
		if change.Create {
			action, created = "create", created+1
		}
		fmt.Fprintf(&b, "%s %s\n", action, Printable(change.Name))
		for _, p := range formatPermissions(change.Grant) {
			fmt.Fprintf(&b, "  + %s\n", Printable(p))
		}
		for _, p := range formatPermissions(change.Revoke) {
			fmt.Fprintf(&b, "  - %s\n", Printable(p))
		}
		grants, revocations = grants+len(change.Grant), revocations+len(change.Revoke)
	}
	fmt.Fprintf(&b, "Plan: %d to create, %d to update, %d unchanged; %s to grant, %d to revoke.\n",
		created, len(plan.Changes)-created, plan.Unchanged, pluralize(int64(grants), "permission"), revocations)
	if plan.Kept > 0 {
		fmt.Fprintf(&b, "Not in the file, and kept: %s.\n", pluralize(int64(plan.Kept), "application"))
	}
	return b.String()
}

// writeAppPlan stores the passwords of the new applications, and then has the server write the plan.
func writeAppPlan(ctx context.Context, c *Call, plan *appfile.Plan, params url.Values) error {
	var created []string
	for _, change := range plan.Changes {
		if change.Create {
			created = append(created, change.Name)
		}
	}
	store := passwordFile{path: Flag[string](c, "passwords"), server: c.Server}
	passwords, err := store.add(created)
	if err != nil {
		return fmt.Errorf("nothing was written, because the passwords cannot be stored: %w", err)
	}
	encoded, err := json.Marshal(passwords)
	if err != nil {
		return err
	}
	params.Set("passwords", string(encoded))
	params.Set("expect", plan.Digest)
	_, err = client.Do[appfile.Plan](ctx, c.Client, http.MethodPost, appPath+"s/apply", params, client.Job())
	if _, responded := errors.AsType[*client.Error](err); err != nil && !responded && !errors.Is(err, client.ErrUnavailable) { // other errors report the progress
		c.Notef("The outcome is unknown. Run the command again to finish, or with --dry-run to check.")
	}
	switch {
	case err != nil && len(created) > 0:
		c.Notef("Keep %s: it has the passwords of the applications that were created, and the next run uses the others.", store.path)
		return err
	case err != nil || len(created) == 0:
		return c.reportSuccess(err, "Applied.")
	}
	c.Notef("Applied. The passwords of the new applications are in %s; deploy them, and keep that file out of Git.", store.path)
	return store.finish()
}
