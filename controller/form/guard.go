package form

import "github.com/pharos-registry/pharos/service/governance/rollout"

// Guard returns the parameters that change the guard of a rollout.
func Guard(f *Form) rollout.GuardRequest {
	r := rollout.GuardRequest{Action: f.TextOrNil("guard"), HealthPath: f.TextOrNil("healthPath")}
	if f.TextOrNil("healthPort") != nil {
		r.HealthPort = new(f.Integer("healthPort", 0))
	}
	return r
}
