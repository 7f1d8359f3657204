package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
)

const (
	maxRolloutTime = 24 * time.Hour
	// stallWait is how long --wait tolerates a rollout that is not running. A working server pauses it sooner.
	stallWait = 10 * time.Minute
	// takeoverWait is how long the status must show another rollout, because one node may lag.
	takeoverWait = 3 * time.Second
	// recoveryWait is how long --wait follows the canaries after a rollback. It outlasts their repair.
	recoveryWait = 30 * time.Second
)

func overSeconds(c *Call) int { return int(math.Ceil(flagOrZero[time.Duration](c, "over").Seconds())) }

// checkAutomaticFlags validates --over and --wait for a config.
func checkAutomaticFlags(c *Call) error {
	switch over, d := c.flagGiven("over"), flagOrZero[time.Duration](c, "over"); {
	case over && c.command.verb() == "promote":
		return Usagef(`a config is promoted immediately; to promote it in stages, use "pharos rollout set" with --over`)
	case over && (d <= 0 || d > maxRolloutTime):
		return Usagef("--over must be between 1s and 24h, such as 5m")
	case over && Flag[string](c, "guard") == "none":
		return Usagef("--over requires a guard; remove --guard none")
	case !c.isOn("wait"): // the remaining cases validate --wait
	case c.isOn("propose"), c.isOn("dry-run"):
		return Usagef(`--wait cannot be combined with --propose or --dry-run; after the change is applied, run "pharos rollout status %s --wait"`, sameTarget(c))
	case c.isOn("content"):
		return Usagef("--wait cannot be combined with --content")
	case !over && c.command.verb() != "status":
		return Usagef("--wait requires --over, because a manual rollout does not end by itself")
	}
	return nil
}

// isAdvancing reports whether the config has an automatic rollout that is not paused. x.Name is empty
// if the config has no rollout.
func isAdvancing(x *client.ConfigRollout) bool {
	return x.Name != "" && (x.Progress.State == "running" || x.Progress.State == "waiting")
}

// describeProgress returns the stage of an automatic rollout and what delays it, or "" if none is under way.
func describeProgress(x *client.ConfigRollout) string {
	p := &x.Progress
	paused := x.Name != "" && p.State == "paused"
	if !isAdvancing(x) && !paused {
		return ""
	}
	clients := "the canaries"
	if p.Share > 0 {
		clients = formatFloat(p.Share) + "% of clients"
	}
	stage, _ := slices.BinarySearch(p.Stages, p.Share)
	line := fmt.Sprintf("Stage %d of %d: %s", stage+1, len(p.Stages), clients)
	if p.State == "running" {
		return fmt.Sprintf("%s, until healthy for %s", line, time.Duration(p.StageSeconds)*time.Second)
	}
	return line + "; " + p.State + ", because " + p.Message
}

// rolloutWaiter follows the automatic rollout of the content that md5 identifies.
type rolloutWaiter struct {
	md5      string
	read     func(context.Context) (client.ConfigRollout, error)
	lastLine string
}

// waitForRollout implements --wait. Progress goes to standard error, and the final status to standard output.
func waitForRollout(ctx context.Context, c *Call, name, md5 string) error {
	w := rolloutWaiter{md5: md5, read: func(ctx context.Context) (client.ConfigRollout, error) {
		return c.Client.Rollouts().Config(ctx, configKey(c, name))
	}}
	return w.run(ctx, c)
}

func (w *rolloutWaiter) run(ctx context.Context, c *Call) error {
	x, err := w.awaitEnd(ctx, c)
	if err != nil {
		c.Notef(`The rollout continues on the server. To follow it, run "pharos rollout status %s --wait".`, sameTarget(c))
		return fmt.Errorf("stopped waiting: %w", err)
	}
	switch {
	case x.Progress.MD5 != w.md5:
		err = Exitf(ExitFindings, "another request replaced the rollout of %s or made it manual, so its outcome is unknown", c.Args[0])
	case x.Progress.State == "paused":
		why := x.Progress.Message
		if givesAdvice(c) && (x.Progress.Reason == "health_path" || x.Progress.Reason == "no_instance") {
			why, _, _ = strings.Cut(why, "; ") // the status has the remedy
		}
		err = Exitf(ExitFindings, "the rollout of %s is paused, because %s", c.Args[0], why)
	case x.Progress.State == "rolledBack":
		why := cmp.Or(x.Progress.Message, "a user or its guard stopped it")
		err = Exitf(ExitConflict, "the rollout of %s was rolled back, because %s", c.Args[0], why)
		if x.Recovery.Addresses != "" {
			c.Notef("Rolled back, because %s. Waiting up to %s for the canaries to recover.", why, recoveryWait)
			w.awaitRecovery(ctx, c, &x)
		}
	default:
		c.Notef("rollout %q promoted", c.Args[0])
	}
	return cmp.Or(printConfigRollout(c, x), err)
}

// awaitEnd polls until the rollout has ended, has paused or has been replaced, and returns that status.
func (w *rolloutWaiter) awaitEnd(ctx context.Context, c *Call) (client.ConfigRollout, error) {
	lastRunning := time.Now() // when this rollout was last seen running
	lastOurs := time.Now()    // when a poll last showed this rollout, or failed and so showed no other
	for {
		x, err := w.read(ctx)
		if err == nil && x.Evidence.Reason == "unobserved" { // the status may be outdated
			err = Exitf(ExitUnavailable, "%s", x.Evidence.Message)
		}
		if err != nil || x.Progress.MD5 == w.md5 {
			lastOurs = time.Now()
		}
		state := x.Progress.State
		paused := state == "paused" && x.Name != ""
		// The rollout has ended only when its content, which x.MD5 identifies, is no longer the canary version.
		ended := (state == "promoted" || state == "rolledBack") && x.MD5 != w.md5
		switch {
		case ctx.Err() != nil, err != nil && !isRetryable(err):
			return x, cmp.Or(context.Cause(ctx), err)
		case err != nil:
			w.note(c, fmt.Sprintf("pharos: %v; retrying", err))
		case time.Since(lastOurs) >= takeoverWait: // the rollout was replaced
			return x, nil
		case x.Progress.MD5 != w.md5: // the responding node may lag, so poll again
		case paused, ended:
			return x, nil
		case isAdvancing(&x):
			w.note(c, describeProgress(&x))
			if state == "running" {
				lastRunning = time.Now()
			}
		}
		if time.Since(lastRunning) >= stallWait {
			return x, Exitf(ExitUnavailable, `the server has reported no progress for %s; run "pharos doctor"`, stallWait)
		}
		awaitNextPoll(ctx)
	}
}

func isRetryable(err error) bool {
	e, responded := errors.AsType[*client.Error](err)
	return ExitCode(err) == ExitUnavailable || (responded && e.Status == http.StatusInternalServerError)
}

// awaitRecovery updates x until its former canaries have recovered, or recoveryWait has passed.
func (w *rolloutWaiter) awaitRecovery(ctx context.Context, c *Call, x *client.ConfigRollout) {
	ctx, cancel := context.WithTimeout(ctx, recoveryWait)
	defer cancel()
	for awaitNextPoll(ctx) {
		next, err := w.read(ctx)
		if err != nil {
			continue
		} else if next.Name != "" || next.Progress.MD5 != w.md5 { // the status no longer describes this rollback
			return
		}
		*x = next
		switch {
		case x.Recovery.Addresses != "": // some canaries are still failing, so poll again
		case hasStatusWarning(x, "rollback_incomplete"):
			c.Notef("No canary is failing now, but the rollback is incomplete until the Java clients restart.")
			return
		default:
			c.Notef("The guard no longer reports a failing canary.")
			return
		}
	}
}

func (w *rolloutWaiter) note(c *Call, line string) {
	if line != w.lastLine {
		c.Notef("%s", line)
	}
	w.lastLine = line
}

// awaitNextPoll waits for pollInterval. It returns false if ctx is canceled first.
func awaitNextPoll(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(pollInterval):
		return true
	}
}

// haltConfigRollout implements "pause" and "end". One endpoint does both, so the state must fit the command.
func haltConfigRollout(ctx context.Context, c *Call, name string) error {
	x, err := c.Client.Rollouts().Config(ctx, configKey(c, name))
	switch pause := c.command.verb() == "pause"; {
	case err != nil:
		return err
	case pause && x.State == "held":
		c.Notef("rollout %q is already paused", c.Args[0])
		return printConfigRollout(c, x)
	case pause && !isAdvancing(&x):
		return Usagef("%s has no automatic rollout to pause; a config rollout advances by itself only with --over", c.Args[0])
	case !pause && (x.Name != "" || x.Recovery.Addresses == ""):
		return Usagef(`%s has no rollback that waits for its canaries to recover; to end a running rollout, use "pharos rollout promote" or "pharos rollout rollback"`, c.Args[0])
	case c.isOn("dry-run"):
		c.Notef("%s This step does not change what any client receives.", dryRunNote)
		return printConfigRollout(c, x)
	}
	return showConfigRollout(ctx, c, name, c.Client.Rollouts().HaltConfig(ctx, x.ConfigKey, writeOptions(c)))
}
