package cli

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
)

func rolloutServiceKey(c *Call, name string) client.ServiceKey {
	return client.ServiceKey{Namespace: c.Namespace, Group: cmp.Or(c.Group, defaultGroup), Name: name}
}

func showServiceRolloutStatus(ctx context.Context, c *Call, name string) error {
	x, err := c.Client.Rollouts().Service(ctx, rolloutServiceKey(c, name))
	if err != nil {
		return err
	}
	if x.Rollout.Instances == "" && len(x.Instances) == 0 {
		return Exitf(ExitNotFound, "%s has no rollout and no instances; run \"pharos service list %s\" to check the name", c.Args[0], scopeFlags(c, c.Namespace, ""))
	}
	return printServiceRollout(c, name, x, nil)
}

// printServiceRollout prints the status of a rollout, followed by the preview p of a dry run if p
// is not nil.
func printServiceRollout(c *Call, name string, x client.ServiceRollout, p *service.Preview) error {
	s := x.Rollout
	lines := []string{c.Args[0] + " has no rollout"}
	if s.Instances != "" { // the service has a rollout
		state := stateName(x.State)
		if s.Rise.Target > 0 {
			state += " to " + formatFloat(s.Rise.Target) + "%"
		}
		lines[0] = fmt.Sprintf("%s: %s%% to %s (%s, guard: %s)", c.Args[0], formatFloat(s.Share), s.Instances, state, guardName(s.Guard))
	}
	if s.Stopped.Reason != "" {
		lines = append(lines, "Stopped by the guard: "+describeStopReason(s.Stopped.Reason))
	}
	for _, g := range x.Callers.Groups {
		switch actor := fmt.Sprintf("%s (%d)", cmp.Or(g.App, "An unnamed caller"), g.Count); g.Weights {
		case "ignored":
			lines = append(lines, actor+" ignores instance weights, so only 0% and 100% affect it; use a Dubbo rule instead")
		case "optional":
			lines = append(lines, actor+" uses instance weights only with spring.cloud.loadbalancer.nacos.enabled=true")
		}
	}
	if x.Callers.SilentNodes > 0 {
		c.Notef(partialNote)
	}
	result := struct {
		client.ServiceRollout

		Preview *service.Preview `json:"preview,omitempty"`
	}{x, p}
	err := printReport(c, result, lines, x.Instances, "INSTANCE\tCANARY\tSHARE", func(in client.InstanceShare) []any {
		return []any{net.JoinHostPort(strings.Trim(in.IP, "[]"), strconv.Itoa(in.Port)), in.Chosen, formatFloat(in.Share) + "%"}
	})
	err = cmp.Or(err, appendPreview(c, p))
	noteWarningsOf(c, service.Subject{Group: rolloutServiceKey(c, name).Group, Name: name}, x.Warnings)
	if s.Stopped.Reason != "" || x.State == "steady" || x.State == "rising" { // a user's own stop needs no advice
		noteNextStep(c, x.State, s.Guard == "")
	}
	return err
}

func startServiceRollout(ctx context.Context, c *Call, name string) error {
	to := Flag[string](c, "to")
	if to == "" || !c.flagGiven("share") || len(c.Args) > 1 {
		return Usagef("a service rollout requires --to and --share and accepts no FILE, for example --to version=2 --share 10")
	}
	current, err := c.Client.Rollouts().Service(ctx, rolloutServiceKey(c, name))
	if err != nil {
		return err
	}
	// A new rollout can follow a rollback, or the promotion (state "all") of other instances. It cannot select
	// the promoted instances again, because rerunning a script must not send traffic back to the old version.
	promotedOthers := current.State == "all" && current.Rollout.Instances != to
	canStart := current.State == "none" || current.State == "back" || promotedOthers
	if !canStart {
		return Exitf(ExitConflict, "%s already sends %s%% of calls to %s; use \"pharos rollout set\", \"pharos rollout promote\" or \"pharos rollout rollback\"", c.Args[0], formatFloat(current.Rollout.Share), current.Rollout.Instances)
	}
	return setShare(ctx, c, name, current, Flag[float64](c, "share"))
}

func updateServiceRollout(ctx context.Context, c *Call, name string) error {
	if len(c.Args) > 1 {
		return Usagef("FILE applies only to rollouts of configs")
	}
	if c.flagGiven("to") || !c.flagGiven("share") {
		return Usagef("for a service, this command requires --share and does not accept --to; to select other instances, use \"pharos rollout start\"")
	}
	return changeShare(ctx, c, name, Flag[float64](c, "share"))
}

func promoteServiceRollout(ctx context.Context, c *Call, name string) error {
	return changeShare(ctx, c, name, fullPercent)
}

// changeShare changes the canary percentage. It requires --force after a guard action or a
// rollback, so that a script does not silently resume a stopped rollout.
func changeShare(ctx context.Context, c *Call, name string, share float64) error {
	current, err := c.Client.Rollouts().Service(ctx, rolloutServiceKey(c, name))
	switch {
	case err != nil:
		return err
	case current.Rollout.Instances == "":
		return noRolloutError(c)
	case Flag[bool](c, "force"): // skip the remaining checks
	case current.Rollout.Stopped.Reason != "":
		return Exitf(ExitConflict, "the guard stopped the rollout of %s (%s); fix the cause, then add --force to continue", c.Args[0], describeStopReason(current.Rollout.Stopped.Reason))
	case current.State == "back":
		return Exitf(ExitConflict, "%s was rolled back; start again with \"pharos rollout start\", or add --force", c.Args[0])
	}
	return setShare(ctx, c, name, current, share)
}

func setShare(ctx context.Context, c *Call, name string, current client.ServiceRollout, share float64) error {
	k := rolloutServiceKey(c, name)
	change := client.RolloutChange{
		Instances: flagOrZero[string](c, "to"), Guard: flagOrZero[string](c, "guard"), Share: share,
		Seconds: overSeconds(c), Force: Flag[bool](c, "force"), Revision: current.Revision,
		Health: healthCheckFlags(c),
	}
	write := func(opts client.Consent) error { return c.Client.Rollouts().SetService(ctx, k, change, opts) }
	if Flag[bool](c, "dry-run") {
		x, err := c.Client.Rollouts().PreviewService(ctx, k, change)
		if err != nil {
			return err
		}
		p, err := optionalPreview(ctx, c, write)
		if err != nil {
			return err
		}
		x.Callers = current.Callers
		c.Notef(dryRunNote)
		return printServiceRollout(c, name, x, p)
	}
	if err := warnAndWrite(ctx, c, write); err != nil {
		return err
	}
	return showServiceRollout(ctx, c, name)
}

// stopServiceRollout returns the step that pauses (hold), rolls back (back) or ends (end) a
// rollout.
func stopServiceRollout(verb string) rolloutHandler {
	return func(ctx context.Context, c *Call, name string) (err error) {
		write := func(opts client.Consent) error {
			return c.Client.Rollouts().StopService(ctx, rolloutServiceKey(c, name), verb, c.isOn("force"), opts)
		}
		if c.isOn("dry-run") {
			err = runDryRun(c, write)
		} else {
			err = warnAndWrite(ctx, c, write)
		}
		if ExitCode(err) == ExitNotFound {
			return noRolloutError(c)
		} else if err != nil || c.isOn("dry-run") {
			return err
		}
		return showServiceRollout(ctx, c, name)
	}
}

// showServiceRollout prints the rollout status after a successful write.
func showServiceRollout(ctx context.Context, c *Call, name string) error {
	reportRolloutChange(c)
	x, err := c.Client.Rollouts().Service(ctx, rolloutServiceKey(c, name))
	if err != nil {
		return fmt.Errorf("the change was applied, but reading the rollout status failed: %w", err)
	}
	return printServiceRollout(c, name, x, nil)
}
