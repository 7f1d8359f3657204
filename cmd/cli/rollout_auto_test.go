package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
)

func TestWaitReportsOnlyItsOwnOutcome(t *testing.T) {
	statuses := map[string]string{
		"running":  `{"name":"beta","md5":"a","progress":{"state":"running","md5":"a","stages":[0,50,100]}}`,
		"paused":   `{"name":"beta","md5":"a","progress":{"state":"paused","md5":"a","message":"of X"}}`,
		"stale":    `{"name":"beta","md5":"a","progress":{"state":"paused","md5":"a"},"evidence":{"reason":"unobserved"}}`,
		"manual":   `{"name":"beta","md5":"a"}`,
		"promoted": `{"progress":{"state":"promoted","md5":"a"}}`,
		"other":    `{"progress":{"state":"promoted","md5":"b"}}`,
		"broken":   `{"progress":{"state":"rolledBack","md5":"a"},"recovery":{"addresses":"10.0.0.1"}}`,
		"leftover": `{"progress":{"state":"rolledBack","md5":"a"},"warnings":[{"key":"rollback_incomplete","message":"restart X"}]}`,
		"back":     `{"progress":{"state":"rolledBack","md5":"a"}}`,
	}
	failures := map[string]int{"502": http.StatusBadGateway, "403": http.StatusForbidden}
	for _, tt := range []struct {
		polls string // the last one repeats
		code  int
		once  string
	}{
		{"running running promoted", 0, "Stage 1 of 3"},
		{"other stale 502 502 running promoted", 0, "502; retrying"},
		{"running paused", ExitFindings, "paused, because of X"},
		{"running other", ExitFindings, "outcome is unknown"},
		{"running manual", ExitFindings, "outcome is unknown"},
		{"broken 502 back", ExitConflict, "no longer reports"},
		{"broken leftover", ExitConflict, "the rollback is incomplete"},
		{"leftover", ExitConflict, "restart X"},
		{"broken", ExitConflict, "Restart the instances at 10.0.0.1"},
		{"running 502", ExitUnavailable, "continues on the server"},
		{"403", ExitDenied, "continues on the server"},
		{"running", ExitFailure, "continues on the server"}, // interrupted
	} {
		synctest.Test(t, func(t *testing.T) {
			var stdout, stderr strings.Builder
			_, c, err := parse(strings.Fields("rollout status config/a --wait -o json"), Process{Stdout: &stdout, Stderr: &stderr}, nil)
			if err != nil {
				t.Fatal(err)
			}
			polls := strings.Fields(tt.polls)
			w := rolloutWaiter{md5: "a", read: func(context.Context) (x client.ConfigRollout, err error) {
				next := polls[0]
				polls = polls[min(1, len(polls)-1):]
				if failures[next] != 0 {
					return x, &client.Error{Status: failures[next]}
				}
				err = json.Unmarshal([]byte(statuses[next]), &x)
				return x, err
			}}
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			if err = w.run(ctx, c); err != nil {
				stderr.WriteString(err.Error())
			}
			if ExitCode(err) != tt.code || strings.Count(stderr.String(), tt.once) != 1 || (stdout.Len() > 0 && !json.Valid([]byte(stdout.String()))) {
				t.Errorf("%s: exit code %d\n%s\n%s", tt.polls, ExitCode(err), &stderr, &stdout)
			}
		})
	}
}

func TestPausedStatusNamesTheRemedyOnceAndThePortsOfAHost(t *testing.T) {
	const status = `{"name":"beta","md5":"a","progress":{"state":"paused","md5":"a","reason":"health_path","message":"of X; fix Y"},"health":{"instances":[
		{"ip":"a","port":80,"state":"failed","reason":"unhealthy"},
		{"ip":"a","port":81,"state":"failed","reason":"unhealthy"},
		{"ip":"b","port":80,"state":"failed","reason":"unhealthy"}]}}`
	var output strings.Builder
	_, c, err := parse(strings.Fields("rollout status config/a --wait"), Process{Stdout: &output, Stderr: &output}, nil)
	if err != nil {
		t.Fatal(err)
	}
	w := rolloutWaiter{md5: "a", read: func(context.Context) (x client.ConfigRollout, err error) {
		err = json.Unmarshal([]byte(status), &x)
		return x, err
	}}
	err = w.run(t.Context(), c)
	if ExitCode(err) != ExitFindings {
		t.Fatalf("got %v, want a pause", err)
	}
	output.WriteString(err.Error())
	for _, once := range []string{"fix Y", "a failed (port 80, unhealthy)", "a failed (port 81, unhealthy)", "b failed (unhealthy)"} {
		if strings.Count(output.String(), once) != 1 {
			t.Errorf("want %q once in:\n%s", once, &output)
		}
	}
}

func TestOnlySpreadingAFailedVersionNeedsForce(t *testing.T) {
	x := client.ConfigRollout{
		To:      []string{"10.0.0.1", "10.0.0.2", "share:20"}, // the second canary has crashed
		Clients: []client.RolloutListener{{IP: "10.0.0.1", Gets: "beta"}, {IP: "10.0.0.1", Gets: "beta"}, {IP: "10.0.0.3"}},
	}
	x.State, x.Guard.Action, x.Guard.Stopped.At = "held", "hold", 1
	for flags, want := range map[string]bool{
		"--to 10.0.0.2": false, "--share 5": false, "--clients 1": false, "--guard back": false, "--share 100 --force": false,
		"--to 10.0.0.3": true, "--share 100": true, "--clients 2": true, "--guard none --to zone:a": true, "--over 5m": true,
	} {
		_, c, err := parse(strings.Fields("rollout set config/a "+flags), Process{}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if to, err := canaryTargets(c, x.To); err != nil || needsForce(c, &x, to) != want {
			t.Errorf("%s: want %t; error: %v", flags, want, err)
		}
	}
}
