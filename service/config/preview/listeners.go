package preview

import (
	"context"
	"net"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
)

// loadListeners finds the listeners of each config. It lists them for configs that have rollouts.
// For the other configs, whose listeners all receive the same content, it only counts them, in one
// query. It does nothing if Options.Listeners is nil.
func (s *Service) loadListeners(ctx context.Context, all []*configChange) {
	if s.o.Listeners == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, listenersTimeout)
	defer cancel()
	incomplete := func(nodes []peers.Answer) bool {
		return slices.ContainsFunc(nodes, func(n peers.Answer) bool { return !n.OK })
	}
	var g errgroup.Group
	g.SetLimit(listenerQueries)
	var plain []*configChange
	var keys []config.Key
	for _, c := range all {
		if len(c.itemBefore.Grays())+len(c.itemAfter.Grays()) == 0 {
			plain = append(plain, c)
			keys = append(keys, c.key)
			continue
		}
		g.Go(func() error {
			lines, nodes := s.o.Listeners.ConnectedOf(ctx, c.key)
			c.setListeners(lines, incomplete(nodes))
			return nil
		})
	}
	if len(keys) > 0 {
		counts, nodes := s.o.Listeners.CountConnected(ctx, keys)
		for _, c := range plain {
			c.setListenerCount(counts[c.key], incomplete(nodes))
		}
	}
	_ = g.Wait() // the functions return no errors
}

func (c *configChange) setListeners(lines []listeners.Line, incomplete bool) {
	c.clients = &service.AffectedClients{Total: len(lines), Incomplete: incomplete}
	c.moves = map[move]int{}
	c.addresses = map[string][]string{}
	c.proxy = possibleProxy(lines)
	for i := range lines {
		v := lines[i].Viewer()
		m := c.moveOf(v)
		c.moves[m]++
		c.addresses[m.to] = append(c.addresses[m.to], v.IP)
	}
}

func (c *configChange) moveOf(v config.Viewer) move {
	return move{rolloutNameOf(c.itemBefore.View(v)), rolloutNameOf(c.itemAfter.View(v))}
}

// possibleProxy returns the address from which all of several listeners poll, if none of them has
// another address in a forwarding header. Otherwise it returns "".
func possibleProxy(lines []listeners.Line) string {
	for i := range lines {
		host, _, _ := net.SplitHostPort(lines[i].Address) // an unknown address matches no listener
		if !lines[i].Polls() || lines[i].IP != lines[0].IP || !service.SameIP(host, lines[i].IP) {
			return ""
		}
	}
	if len(lines) < 2 {
		return ""
	}
	return lines[0].IP
}

func (c *configChange) setListenerCount(total int, incomplete bool) {
	c.clients = &service.AffectedClients{Total: total, Incomplete: incomplete}
	c.moves = map[move]int{{}: total} // all listeners stay on the main version
}

// rolloutNameOf returns the rollout name of a canary version. It returns "" if c is nil or is the
// main version.
func rolloutNameOf(c *config.Copy) string {
	if c == nil {
		return ""
	}
	return c.Gray
}
