//go:build !linux

package health_test

import "testing"

func fullBacklogAddr(testing.TB) (addr string, ok bool) { return "", false }
