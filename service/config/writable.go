package config

import (
	"errors"

	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/service"
)

// CheckWritable returns an error if the state of this node rules out changes to configs.
func CheckWritable(node *readiness.Tracker) error {
	err := node.Check(readiness.NoConfigWrites)
	if errors.Is(err, readiness.ErrPoliciesUnknown) {
		return service.Errorf(service.Unavailable, "%s", err.Error())
	}
	return err
}
