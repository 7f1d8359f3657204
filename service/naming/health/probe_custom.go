package health

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/base/egress"
)

const (
	// customTimeout limits the duration of a custom check.
	customTimeout = 5 * time.Second
	// maxCommands limits the number of check commands that run concurrently.
	maxCommands = 8
)

// Command returns a probe that runs an operator's command. The line is split at white space and run
// without a shell, and the command's output is discarded. Exit code 0 passes, 1 or a timeout is a
// soft failure, and any other code is a hard failure. The verdict is Unknown if the command cannot
// start or is killed by a signal.
//
// The environment variables PHAROS_CHECK_IP, _PORT, _ADDRESS, _CLUSTER, _SERVICE, _GROUP and
// _NAMESPACE describe the instance.
func Command(line string) (Probe, error) {
	words := strings.Fields(line)
	if len(words) == 0 {
		return nil, errors.New("custom health check command is empty")
	}
	program, err := exec.LookPath(words[0])
	if err != nil {
		return nil, fmt.Errorf("invalid custom health check command: %w", err)
	}
	semaphore := make(chan struct{}, maxCommands)
	return func(ctx context.Context, t *Target) Result {
		select {
		case semaphore <- struct{}{}:
			defer func() { <-semaphore }()
		case <-ctx.Done():
			return Result{Unknown, ctx.Err()}
		}
		ctx, cancel := context.WithTimeout(ctx, customTimeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, program, words[1:]...) //nolint:gosec // the operator configures the command
		cmd.Env = commandEnv(t)
		cmd.WaitDelay = time.Second
		OwnGroup(cmd)
		return classifyExit(ctx, cmd.Run())
	}, nil
}

func commandEnv(t *Target) []string {
	return []string{
		"PATH=" + os.Getenv("PATH"),
		"PHAROS_CHECK_IP=" + stripNUL(t.IP),
		"PHAROS_CHECK_PORT=" + strconv.Itoa(int(t.Port)),
		"PHAROS_CHECK_ADDRESS=" + stripNUL(t.Address),
		"PHAROS_CHECK_CLUSTER=" + stripNUL(t.Cluster),
		"PHAROS_CHECK_SERVICE=" + stripNUL(t.Key.Service),
		"PHAROS_CHECK_GROUP=" + stripNUL(t.Key.Group),
		"PHAROS_CHECK_NAMESPACE=" + stripNUL(t.Key.Namespace),
	}
}

// stripNUL removes NUL bytes, which environment variables cannot contain.
func stripNUL(s string) string { return strings.ReplaceAll(s, "\x00", "") }

func classifyExit(ctx context.Context, err error) Result {
	exit, _ := errors.AsType[*exec.ExitError](err)
	switch {
	case err == nil:
		return pass()
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return softFailure(fmt.Errorf("command timed out after %v: %w", customTimeout, context.DeadlineExceeded))
	case ctx.Err() != nil || exit == nil || !exit.Exited():
		return Result{Unknown, err} // the command did not start, or was killed
	case exit.ExitCode() == 1:
		return softFailure(err)
	default:
		return hardFailure(err)
	}
}

// Hook returns a probe that calls an operator's webhook. The probe posts a JSON object with
// namespaceId, groupName, serviceName, clusterName, ip and port. A 2xx status passes, 503 is a soft
// failure, and any other status is a hard failure. The verdict is Unknown if the webhook does not
// respond or rule denies its address.
func Hook(url string, rule egress.Rule) Probe {
	c := rule.Client(egress.ClientOptions{Connect: probeTimeout, Timeout: customTimeout})
	return func(ctx context.Context, t *Target) Result {
		body, err := json.Marshal(map[string]any{
			"namespaceId": t.Key.Namespace, "groupName": t.Key.Group, "serviceName": t.Key.Service,
			"clusterName": t.Cluster, "ip": t.IP, "port": t.Port,
		})
		if err != nil {
			return Result{Unknown, err}
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
		if err != nil {
			return Result{Unknown, err}
		}
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("User-Agent", "pharos-health")
		resp, err := c.Do(req)
		if err != nil {
			return Result{Unknown, egress.WithoutURL(err)}
		}
		_ = resp.Body.Close() // the body is not needed
		switch {
		case resp.StatusCode/100 == 2:
			return pass()
		case resp.StatusCode == http.StatusServiceUnavailable:
			return softFailure(statusError(resp.StatusCode))
		default:
			return hardFailure(statusError(resp.StatusCode))
		}
	}
}
