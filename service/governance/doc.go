// Package governance groups the features that describe services and steer their traffic: the catalog,
// dependencies, callers, intentions, traffic rules and rollouts.
package governance
