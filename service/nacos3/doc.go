// Package nacos3 groups the features that Nacos 3 added: fuzzy watches, locks and the MCP registry.
package nacos3
