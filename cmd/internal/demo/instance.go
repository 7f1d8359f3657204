package demo

import (
	"context"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	reconnectDelay  = time.Second
	refreshInterval = 5 * time.Second
)

// instance simulates one process of an application.
type instance struct {
	app     *application
	ip      string
	version string
	log     *slog.Logger
}

// run keeps the instance connected until ctx is done. It reports nil whenever the instance has
// started a session, and an error whenever a session fails.
func (in *instance) run(ctx context.Context, address string, report func(error)) {
	for {
		err := in.runSession(ctx, address, report)
		report(err)
		select {
		case <-ctx.Done():
			return
		case <-time.After(reconnectDelay):
			in.log.Debug("sample instance is reconnecting", "error", err)
		}
	}
}

// session is the state of an instance for the lifetime of its connections. Like an SDK, an instance
// has one connection for each module.
type session struct {
	*instance

	naming, config      *conn
	content, md5        string
	registered, healthy bool
}

func (in *instance) runSession(ctx context.Context, address string, report func(error)) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	s := &session{instance: in}
	if s.naming, err = dial(ctx, address, "naming", in); err != nil {
		return err
	}
	defer s.naming.close()
	if s.config, err = dial(ctx, address, "config", in); err != nil {
		return err
	}
	defer s.config.close()
	changed := make(chan struct{}, 1)
	g.Go(func() error { return s.naming.receive(changed) })
	g.Go(func() error { return s.config.receive(changed) })
	g.Go(func() error { return s.serve(ctx, changed, report) })
	return g.Wait()
}

func (s *session) serve(ctx context.Context, configChanged <-chan struct{}, report func(error)) error {
	for first := true; ; first = false {
		if err := s.listen(ctx); err != nil {
			return err
		}
		if err := s.register(ctx); err != nil {
			return err
		}
		if first {
			s.subscribe(ctx)
			report(nil)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-configChanged:
		case <-time.After(refreshInterval):
		}
	}
}

// listen registers the config listener, and reads the config until the content is current.
func (s *session) listen(ctx context.Context) error {
	for {
		key := object{"dataId": s.app.listensTo(), "group": group, "tenant": "", "md5": s.md5}
		r, err := s.config.call(ctx, "ConfigBatchListenRequest", object{"listen": true, "configListenContexts": []object{key}})
		if err != nil || len(r.ChangedConfigs) == 0 {
			return err
		}
		if r, err = s.config.call(ctx, "ConfigQueryRequest", key); err != nil && r.ErrorCode != configNotFound {
			return err
		}
		if r.MD5 == s.md5 { // the change was reverted before the query
			return nil
		}
		s.content, s.md5 = r.Content, r.MD5
	}
}

// register registers the instance, and does so again when a config change has altered its health.
func (s *session) register(ctx context.Context) error {
	var failure error
	if s.app.check != nil {
		failure = s.app.check(s.content)
	}
	healthy := failure == nil
	switch {
	case s.registered && s.healthy == healthy:
		return nil
	case !healthy:
		s.log.Warn("sample instance failed", "error", failure)
	case s.registered:
		s.log.Info("sample instance recovered")
	}
	s.registered, s.healthy = true, healthy
	_, err := s.naming.call(ctx, "InstanceRequest", object{
		"namespace": namespace, "groupName": group, "serviceName": s.app.name, "type": "registerInstance",
		"instance": object{
			"ip": s.ip, "port": 8080, "weight": 1, "healthy": healthy, "enabled": true, "ephemeral": true,
			"metadata": object{"version": s.version},
		},
	})
	return err
}

// subscribe subscribes to the services that the application calls. The instance keeps running if
// a subscription fails, because an intention may deny it.
func (s *session) subscribe(ctx context.Context) {
	for _, name := range s.app.calls {
		request := object{"namespace": namespace, "groupName": group, "serviceName": name, "subscribe": true, "clusters": ""}
		if _, err := s.naming.call(ctx, "SubscribeServiceRequest", request); err != nil && ctx.Err() == nil {
			s.log.Warn("sample instance failed to subscribe", "error", err)
		}
	}
}
