// Package dns groups the DNS service: names for services, managed zones, and forwarding to upstream
// servers. The wire protocol is in controller/dns.
package dns
