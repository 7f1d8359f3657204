// Package kube tests the image and the Helm chart on a real Kubernetes node, using the commands in
// docs/kubernetes.md. Run the tests with "make kube", or some of them with "make kube RUN=Upgrade".
//
// The script isolate runs the test binary in new network, mount and process namespaces. The first
// test starts the node there, and all tests share it, each with its own Kubernetes namespace. The
// test process is on the node's network, so it can connect to pod and Service addresses directly.
// When it exits, the kernel ends the node's processes and discards its state. The logs of the node
// and of the pods of failed tests remain under .bin/kube/log.
package kube
