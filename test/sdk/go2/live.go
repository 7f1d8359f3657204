package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	_ "unsafe" // for reported

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/clients/config_client"
	"github.com/nacos-group/nacos-sdk-go/v2/clients/naming_client"
	"github.com/nacos-group/nacos-sdk-go/v2/model"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

// reported is the client IP address that the SDK sends. The SDK has no setting for it.
//
//go:linkname reported github.com/nacos-group/nacos-sdk-go/v2/util.localIP
var reported string //nolint:gochecknoglobals // the variable belongs to the SDK

// application registers instances, subscribes to services and listens to configs until its standard
// input is closed. It prints each notification.
type application struct {
	name   string
	naming naming_client.INamingClient
	config config_client.IConfigClient

	mu sync.Mutex // held while a line is printed
}

// live runs an application. It executes steps, and then each line of standard input:
//
//   - register SERVICE:PORT
//   - deregister SERVICE:PORT
//   - sick SERVICE:PORT
//   - subscribe SERVICE
//   - listen DATA_ID
//
// It prints each completed step and each notification as a line of JSON. SDK_LOGIN, SDK_NAMESPACE,
// SDK_ADDRESS and SDK_VERSION (an instance label) set its identity.
func live(name string, steps []string) {
	reported = os.Getenv("SDK_ADDRESS")
	a := &application{name: name}
	for _, s := range steps {
		a.do(s)
	}
	in := bufio.NewScanner(os.Stdin) // stops when the parent exits
	for in.Scan() {
		a.do(in.Text())
	}
}

func (a *application) say(v map[string]any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	_ = json.NewEncoder(os.Stdout).Encode(v)
}

func (a *application) do(step string) {
	what, of, _ := strings.Cut(step, " ")
	if err := a.try(what, of); err != nil {
		fmt.Fprintln(os.Stderr, step, err)
		os.Exit(1)
	}
	a.say(map[string]any{"done": step})
}

func (a *application) try(what, of string) (err error) {
	p := clientParam(os.Getenv("SDK_NAMESPACE"), credentials("SDK_LOGIN"))
	p.ClientConfig.AppName = a.name
	if what == "listen" && a.config == nil {
		a.config, err = clients.NewConfigClient(p)
	} else if what != "listen" && a.naming == nil {
		a.naming, err = clients.NewNamingClient(p)
	}
	if err != nil {
		return err
	}
	svc, text, _ := strings.Cut(of, ":")
	port, _ := strconv.ParseUint(text, 10, 16)
	switch what {
	case "register":
		return register(a.naming, own(svc, port))
	case "sick":
		_, err = a.naming.UpdateInstance(vo.UpdateInstanceParam{ServiceName: svc, Ip: own(svc, port).Ip, Port: port, ClusterName: "DEFAULT", Weight: 1, Enable: true, Ephemeral: true})
		return err
	case "deregister":
		_, err = a.naming.DeregisterInstance(vo.DeregisterInstanceParam{ServiceName: svc, Ip: own(svc, port).Ip, Port: port, Cluster: "DEFAULT", Ephemeral: true})
		return err
	case "subscribe":
		return a.naming.Subscribe(&vo.SubscribeParam{ServiceName: svc, SubscribeCallback: func(all []model.Instance, _ error) { a.tell(svc, all) }})
	case "listen":
		return a.config.ListenConfig(vo.ConfigParam{DataId: of, Group: "DEFAULT_GROUP", OnChange: func(_, _, _, content string) {
			a.say(map[string]any{"dataId": of, "content": content})
		}})
	default:
		return fmt.Errorf("there is no such step")
	}
}

// own returns an instance with this application's address and version label.
func own(svc string, port uint64) vo.RegisterInstanceParam {
	one := instance(svc, port, nil)
	one.Ip = cmp.Or(os.Getenv("SDK_ADDRESS"), address)
	if version := os.Getenv("SDK_VERSION"); version != "" {
		one.Metadata = map[string]string{"version": version}
	}
	return one
}

// tell prints the instances of a service.
func (a *application) tell(svc string, all []model.Instance) {
	hosts := []map[string]any{}
	for _, one := range all {
		hosts = append(hosts, map[string]any{"ip": one.Ip, "port": one.Port, "weight": one.Weight, "enabled": one.Enable, "healthy": one.Healthy})
	}
	a.say(map[string]any{"service": svc, "hosts": hosts})
}
