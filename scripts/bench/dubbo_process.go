package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

// dubboMetadata has the keys that a Dubbo 3.3.6 provider registers for an interface with default settings.
// Its last line adds common settings. The arguments are the interface, methods, application, timestamp,
// and the marker of the application's version.
const dubboMetadata = `{"application":%[3]q,"category":"providers","deprecated":"false","dubbo":"2.0.2","dynamic":"true","generic":"false",` +
	`"interface":%[1]q,"methods":%[2]q,"path":%[1]q,"prefer.serialization":"hessian2,fastjson2","protocol":"dubbo","release":"3.3.6",` +
	`"service-name-mapping":"true","side":"provider","timestamp":"%[4]d",` +
	`"version":"1.0.0","revision":"1.4%[5]c","timeout":"3000","retries":"0"}`

func dubboInterface(app, i int) string {
	return fmt.Sprintf("com.example.trade.app%d.api.Order%dFacade", app, i)
}

func dubboService(app, i int) string { return "providers:" + dubboInterface(app, i) + ":1.0.0:" }

// dubboProcess is one JVM of a dubboFleet. It does not reconnect.
type dubboProcess struct {
	*sdk

	fleet *dubboFleet
	appID int  // 0 is the popular application
	mark  byte // markOld, or markNew for a process that the deployment started
	slow  bool
	link  atomic.Pointer[link]
	lists [popularImports]subscription // guarded by fleet.mu
}

func (p *dubboProcess) usesPopular() bool { return p.appID%2 == 1 }

// startProcess connects a process and registers its interfaces. The process runs until ctx is canceled.
func (f *dubboFleet) startProcess(ctx context.Context, id int, mark byte, over *link) (p *dubboProcess, err error) {
	p = &dubboProcess{fleet: f, mark: mark}
	if id >= f.popular() {
		p.appID = 1 + (id-f.popular())/instancesPerService
	}
	p.slow = f.withSlow && p.usesPopular() && id%slowShare == 0
	p.link.Store(over)
	o := sdkOptions{ip: loopback(1 + id), app: "trade-app" + strconv.Itoa(p.appID), noGzip: f.noGzip, readBuffer: 64 << 10, pushed: p.handlePush}
	if mark == markNew {
		o.ip = loopback(1 + f.processes + id)
	}
	o.received = func(size int) {
		p.link.Load().receive(size)
		f.received.Add(int64(size))
	}
	err = retryLikeSDK(ctx, func() (err error) {
		p.sdk, err = connectWith(ctx, f.hosts[id%len(f.hosts)], o)
		return err
	})
	if err != nil {
		return nil, err
	}
	go func() {
		defer p.close()
		for pause(ctx, healthCheckInterval) && !p.closed.Load() {
			p.sendHealthCheck()
		}
	}()
	return p, p.sendInstances(ctx, "registerInstance")
}

// retryLikeSDK makes up to three attempts.
func retryLikeSDK(ctx context.Context, attempt func() error) error {
	err := attempt()
	for n := 1; n < 3 && err != nil && pause(ctx, retryDelay); n++ {
		err = attempt()
	}
	return err
}

func (p *dubboProcess) request(ctx context.Context, kind, service, fields string) (response []byte, err error) {
	err = retryLikeSDK(ctx, func() (err error) {
		response, err = p.call(kind, namingBody(service, fields))
		return err
	})
	return response, err
}

// sendInstances registers or deregisters each interface of the process.
func (p *dubboProcess) sendInstances(ctx context.Context, action string) error {
	const (
		fields = `"type":%q,"instance":{"ip":%q,"port":20880,"weight":1.0,"healthy":true,"enabled":true,"ephemeral":true,"clusterName":"DEFAULT",` +
			`"metadata":%s,"instanceHeartBeatInterval":5000,"instanceHeartBeatTimeOut":15000,"ipDeleteTimeout":30000}`
		methods = "cancel*,confirm*,count*,create*,export*,list*,lock*,query*,refund*,update*"
	)
	f := p.fleet
	for i := range f.exports {
		names := strings.ReplaceAll(methods, "*", fmt.Sprintf("Order%dById", p.appID*f.exports+i))
		metadata := fmt.Sprintf(dubboMetadata, dubboInterface(p.appID, i), names, p.app, time.Now().UnixMilli(), p.mark)
		if p.mark == markNew && i < popularImports {
			f.mu.Lock()
			f.registeredAt[i] = append(f.registeredAt[i], time.Now())
			f.mu.Unlock()
		}
		if _, err := p.request(ctx, "InstanceRequest", dubboService(p.appID, i), fmt.Sprintf(fields, action, p.ip, metadata)); err != nil {
			return err
		}
	}
	return nil
}

// subscribe subscribes to the interfaces that the application uses, which are the same in every run.
func (p *dubboProcess) subscribe(ctx context.Context) error {
	f := p.fleet
	var services []string
	if p.usesPopular() {
		services = append(services, f.watched[:]...)
	}
	others := rand.New(rand.NewPCG(uint64(p.appID), 1)).Perm((f.processes - f.popular()) / instancesPerService * f.exports)
	for _, i := range others[:min(f.imports-len(services), len(others))] {
		services = append(services, dubboService(1+i/f.exports, i%f.exports))
	}
	for _, name := range services {
		list, err := p.request(ctx, "SubscribeServiceRequest", name, `"subscribe":true,"clusters":""`)
		if err != nil {
			return err
		}
		p.recordList(name, list, false)
	}
	return nil
}

func (p *dubboProcess) handlePush(m *message.Payload) {
	if m.Type == "NotifySubscriberRequest" {
		p.fleet.pushes.Add(1)
		p.recordList(jsonString(m.Body, "name"), m.Body, true)
	}
}

// recordList records a list of the popular application, and ignores other lists. It only counts the
// instances, so it attributes the nth new instance in a list to the nth registration.
func (p *dubboProcess) recordList(service string, body []byte, pushed bool) {
	f := p.fleet
	i := slices.Index(f.watched[:], service)
	if i < 0 {
		return
	}
	old, fresh := bytes.Count(body, []byte{markOld}), bytes.Count(body, []byte{markNew})
	f.mu.Lock()
	defer f.mu.Unlock()
	l := &p.lists[i]
	if l.pushed && !pushed {
		return
	}
	if old+fresh == 0 {
		f.emptyLists++
	}
	for n := l.fresh; n < min(fresh, len(f.registeredAt[i])) && !p.slow; n++ {
		f.delays = append(f.delays, time.Since(f.registeredAt[i][n]))
	}
	l.old, l.fresh, l.pushed = old, fresh, pushed
}
