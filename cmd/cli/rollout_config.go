package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
)

const (
	shareTerm   = "share:"
	countTerm   = "count:"
	partialNote = "The results are incomplete because the list was truncated or a node is unreachable."
)

// readRollout returns a config's main version and its rollout status. x.Name is empty if the config has
// no rollout.
func readRollout(ctx context.Context, c *Call, name string) (base *client.Config, x client.ConfigRollout, err error) {
	k := configKey(c, name)
	if base, err = c.Client.Config(ctx, k); err == nil {
		x, err = c.Client.Rollouts().Config(ctx, k)
	}
	return base, x, cmp.Or(err, checkConfigGuard(c, &x))
}

func runningRollout(ctx context.Context, c *Call, name string) (client.ConfigRollout, error) {
	x, err := c.Client.Rollouts().Config(ctx, configKey(c, name))
	if err = cmp.Or(err, checkConfigGuard(c, &x)); err == nil && x.Name == "" {
		err = noRolloutError(c)
	}
	return x, err
}

func showConfigRolloutContent(ctx context.Context, c *Call, name string) error {
	v, err := readConfigVersions(ctx, c, configKey(c, name), false)
	if err != nil {
		return err
	}
	for _, g := range v.Gray {
		if g.Name == defaultRollout {
			return c.Print(map[string]string{"content": g.Content}, func() error { return c.Printf("%s", g.Content) })
		}
	}
	return noRolloutError(c)
}

func showConfigRolloutStatus(ctx context.Context, c *Call, name string) error {
	if c.isOn("content") {
		return showConfigRolloutContent(ctx, c, name)
	}
	x, err := c.Client.Rollouts().Config(ctx, configKey(c, name))
	if err == nil && x.Name == "" { // otherwise a typo would look like a finished rollout
		_, err = c.Client.Config(ctx, configKey(c, name))
	}
	switch {
	case err != nil:
		return err
	case !c.isOn("wait"): // only print the status
	case x.Progress.State != "": // the rollout is, or was, automatic
		return waitForRollout(ctx, c, name, cmp.Or(x.MD5, x.Progress.MD5))
	case x.State == "back":
		err = Exitf(ExitConflict, "the guard rolled back %s", c.Args[0])
	case x.Name == "":
		return noRolloutError(c)
	default:
		err = Exitf(ExitFindings, `the rollout of %s is manual; to make it automatic, use "pharos rollout set" with --over`, c.Args[0])
	}
	return cmp.Or(printConfigRollout(c, x), err)
}

// showConfigRollout prints the rollout status after a write whose result is err. If err is not nil,
// it returns err and prints nothing.
func showConfigRollout(ctx context.Context, c *Call, name string, err error) error {
	if err != nil {
		return err
	}
	reportRolloutChange(c)
	x, err := c.Client.Rollouts().Config(ctx, configKey(c, name))
	if err != nil {
		return fmt.Errorf("the change was applied, but reading the rollout status failed: %w", err)
	}
	return printConfigRollout(c, x)
}

func printConfigRollout(c *Call, x client.ConfigRollout) error {
	line := c.Args[0] + " has no rollout"
	if x.Name != "" {
		line = fmt.Sprintf("%s: to %s (%d of %d listeners selected, %d updated)", c.Args[0], strings.Join(x.To, ","), x.Chosen, x.Total, x.Have)
	}
	if x.Partial {
		c.Notef(partialNote)
	}
	defer func() {
		noteStatusWarnings(c, &x)
		noteNextConfigStep(c, &x)
	}()
	return printReport(c, x, append([]string{line}, describeConfigGuard(c, &x)...), x.Clients, "CLIENT\tAPP\tGETS\tHAS\tSTATE", func(l client.RolloutListener) []any {
		return []any{l.IP, cmp.Or(l.App, "-"), cmp.Or(l.Gets, "current"), cmp.Or(l.Has, "current"), listenerState(l)}
	})
}

// runConfigRolloutStep previews or applies a write that sends the content identified by md5 to the
// clients that targets selects. now is the status before the write.
func runConfigRolloutStep(ctx context.Context, c *Call, now *client.ConfigRollout, md5 string, targets []string, write writeFunc) (err error) {
	// With a client count or --over, the server picks the clients.
	byCount := c.flagGiven("over") || slices.ContainsFunc(targets, isCount)
	switch dryRun := c.isOn("dry-run"); {
	case dryRun && byCount:
		err = runDryRun(c, write)
	case dryRun:
		err = previewConfigRollout(ctx, c, now.DataID, targets, write)
	case md5 == now.MD5 && needsForce(c, now, targets):
		return forceError(c, now)
	default:
		err = describeAndWrite(ctx, c, write)
	}
	if err == nil && now.Progress.State != "" && c.command.verb() == "set" && !c.flagGiven("over") {
		c.Notef(`This change ends the automatic progress. To resume it, use "pharos rollout set" with --over.`)
	}
	switch {
	case err != nil, c.isOn("dry-run"):
		return rewordCountError(err)
	case c.isOn("wait"):
		reportRolloutChange(c)
		return waitForRollout(ctx, c, now.DataID, md5)
	}
	return showConfigRollout(ctx, c, now.DataID, nil)
}

func isCount(term string) bool { return strings.HasPrefix(term, countTerm) }

// rewordCountError replaces the API's target syntax with flags in the rejection of a client count.
func rewordCountError(err error) error {
	e, ok := errors.AsType[*client.Error](err)
	if !ok || !slices.Contains([]string{"target_count", "target_no_listeners", "target_too_few_listeners"}, e.Param("reason")) {
		return err
	}
	return rewordedError{err, e.Msg, strings.NewReplacer(shareTerm, "--share ", countTerm, "--clients ").Replace(e.Msg)}
}

// previewConfigRollout prints the clients that a rollout would select, followed by the preview.
func previewConfigRollout(ctx context.Context, c *Call, name string, to []string, write writeFunc) error {
	x, err := c.Client.Rollouts().PreviewConfig(ctx, configKey(c, name), to)
	if err != nil {
		return err
	}
	p, err := optionalPreview(ctx, c, write)
	if err != nil {
		return err
	}
	c.Notef(dryRunNote)
	if x.Partial {
		c.Notef(partialNote)
	}
	line := fmt.Sprintf("%s: to %s (%d of %d listeners selected)", c.Args[0], strings.Join(to, ","), x.Chosen, x.Total)
	result := struct {
		client.ConfigRollout

		Preview *service.Preview `json:"preview,omitempty"`
	}{x, p}
	err = printReport(c, result, []string{line}, x.Clients, "CLIENT\tAPP", func(l client.RolloutListener) []any { return []any{l.IP, cmp.Or(l.App, "-")} })
	return cmp.Or(err, appendPreview(c, p))
}

// canaryTargets returns the current targets plus the targets given by the flags. A new percentage
// replaces the previous one. A count replaces all targets, and the server prefers the current clients.
func canaryTargets(c *Call, current []string) ([]string, error) {
	more := strings.Split(Flag[string](c, "to"), ",")
	if c.flagGiven("share") {
		more = append(more, shareTerm+formatFloat(Flag[float64](c, "share")))
	}
	if c.flagGiven("clients") {
		n := Flag[uint](c, "clients")
		if n == 0 {
			return nil, Usagef("--clients must be at least 1")
		}
		more = append(more, fmt.Sprint(countTerm, n))
	}
	more = slices.DeleteFunc(mapSlice(more, strings.TrimSpace), func(item string) bool { return item == "" })
	// A step needs no new target if it has --over, or if it changes the guard of a running rollout.
	if len(more) == 0 && !c.flagGiven("over") && (len(current) == 0 || !changesGuard(c)) {
		return nil, Usagef("select the clients of the new version with --clients 1, --share 10 or --to label:K=V,zone:Z,net:CIDR,IP, or let the server select them with --over 5m")
	} else if slices.ContainsFunc(more, isCount) {
		return more, nil
	}
	to := slices.Clone(current)
	for _, item := range more {
		to = slices.DeleteFunc(to, func(old string) bool {
			bothShares := strings.HasPrefix(old, shareTerm) && strings.HasPrefix(item, shareTerm)
			return old == item || bothShares
		})
		to = append(to, item)
	}
	return to, nil
}

func startConfigRollout(ctx context.Context, c *Call, name string) error {
	to, err := canaryTargets(c, nil)
	if err != nil {
		return err
	} else if len(c.Args) == 1 {
		return Usagef("missing argument FILE with the new content (use - for standard input)")
	}
	text, err := readFile(ctx, c, c.Args[1])
	if err = cmp.Or(err, checkContent(text)); err != nil {
		return err
	}
	base, now, err := readRollout(ctx, c, name)
	switch {
	case errors.Is(err, client.ErrNotFound):
		return fmt.Errorf("%w; publish a first version with \"pharos config set\"", err)
	case err != nil:
		return err
	case now.Name != "" && c.isOn("wait"): // avoid ExitConflict, which with --wait means "rolled back"
		return fmt.Errorf("%s already has a rollout; wait for its end, or run \"pharos rollout rollback\"", c.Args[0])
	case now.Name != "":
		return Exitf(ExitConflict, "%s already has a rollout; use \"pharos rollout set\", \"pharos rollout promote\" or \"pharos rollout rollback\"", c.Args[0])
	}
	if text, err = prepareRolloutContent(ctx, c, base, text); err != nil {
		return err
	}
	err = runConfigRolloutStep(ctx, c, &now, textutil.MD5(text), to, func(opts client.Consent) error {
		return guardedRollouts(c).StartConfig(ctx, base, text, to, opts)
	})
	if err == nil && c.isOn("dry-run") {
		noteNextStep(c, now.State, !changesGuard(c))
	}
	return err
}

// prepareRolloutContent validates a file, and returns it with its masks filled from the main version.
func prepareRolloutContent(ctx context.Context, c *Call, base *client.Config, file string) (string, error) {
	if base.DataKey != "" {
		return "", errors.New("this config uses client-side encryption; publish it with the client that encrypted it")
	}
	text, err := fillFromServer(ctx, c, base, base.DataID, file)
	if err != nil {
		return "", err
	}
	return text, validateOnServer(ctx, c, &client.Config{ConfigKey: base.ConfigKey, Content: text})
}

// replaceRolloutContent publishes the FILE argument to the clients of a running rollout, and to any
// clients that the flags add.
func replaceRolloutContent(ctx context.Context, c *Call, name string) error {
	text, err := readFile(ctx, c, c.Args[1])
	if err = cmp.Or(err, checkContent(text)); err != nil {
		return err
	}
	base, now, err := readRollout(ctx, c, name)
	to := now.To
	switch {
	case err != nil:
		return err
	case now.Name == "":
		return noRolloutError(c)
	case slices.ContainsFunc([]string{"to", "share", "clients"}, c.flagGiven):
		if to, err = canaryTargets(c, to); err != nil {
			return err
		}
	case c.flagGiven("over"): // new content starts again from the canaries
		to = nil
	}
	if text, err = prepareRolloutContent(ctx, c, base, text); err != nil {
		return err
	}
	return runConfigRolloutStep(ctx, c, &now, textutil.MD5(text), to, func(opts client.Consent) error { return guardedRollouts(c).UpdateConfig(ctx, now, text, to, opts) })
}

func updateConfigRollout(ctx context.Context, c *Call, name string) error {
	if len(c.Args) > 1 {
		return replaceRolloutContent(ctx, c, name)
	}
	now, err := runningRollout(ctx, c, name)
	to, usageErr := canaryTargets(c, now.To)
	// A usage error normally takes precedence. A guard flag needs no new target, however, so the usage error
	// may then only be a consequence of err, which can leave now.To empty.
	if changesGuard(c) && err != nil {
		return err
	}
	if err = cmp.Or(usageErr, err); err != nil {
		return err
	}
	return runConfigRolloutStep(ctx, c, &now, now.MD5, to, func(opts client.Consent) error { return guardedRollouts(c).IncreaseConfigRollout(ctx, now, to, opts) })
}

func promoteConfigRollout(ctx context.Context, c *Call, name string) error {
	base, now, err := readRollout(ctx, c, name)
	switch {
	case err != nil:
		return err
	case now.Name == "":
		return noRolloutError(c)
	}
	err = runConfigRolloutStep(ctx, c, &now, now.MD5, []string{shareTerm + formatFloat(fullPercent)}, func(opts client.Consent) error {
		return c.Client.Rollouts().PromoteConfig(ctx, base, now, opts)
	})
	if e, ok := errors.AsType[*client.Error](err); ok && e.Key == "gray_outdated" {
		rollout := configPrefix + commandTarget(c, service.Subject{Kind: "config", Namespace: c.Namespace, Group: base.Group, Name: name})
		return fmt.Errorf("%w (run \"pharos rollout status %s --content >FILE\", edit FILE, and run \"pharos rollout set %[2]s FILE --dry-run\")", err, rollout)
	}
	return err
}

func rollBackConfigRollout(ctx context.Context, c *Call, name string) error {
	now, err := runningRollout(ctx, c, name)
	if err != nil {
		return err
	}
	write := func(opts client.Consent) error { return c.Client.Rollouts().RollBackConfig(ctx, now.ConfigKey, opts) }
	if c.isOn("dry-run") {
		return runDryRun(c, write)
	}
	p, err := optionalPreview(ctx, c, write)
	noteWarnings(c, p)
	if err != nil {
		return err
	}
	return suggestRepair(ctx, c, p, showConfigRollout(ctx, c, name, write(writeOptions(c))))
}
