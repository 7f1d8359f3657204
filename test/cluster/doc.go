// Package cluster injects network, disk and machine faults into real nodes under load, and checks
// what the clients observe. It contains only tests. Start with faults_test.go, harness_test.go and
// workload_test.go.
package cluster
