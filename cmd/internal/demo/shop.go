package demo

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"

	"go.yaml.in/yaml/v3"
)

// The fleet runs in the default namespace and group, so that commands need no flags.
const (
	namespace = "public"
	group     = "DEFAULT_GROUP"
)

// application describes a service of the sample shop.
type application struct {
	name      string
	instances int
	calls     []string // the services that it subscribes to
	config    string   // the initial content of NAME.yaml

	wrongDataID string                     // if set, the application listens to this data ID by mistake
	newVersion  string                     // if set, the last instance runs this version
	check       func(content string) error // if it returns an error, the instance is unhealthy
}

func (a *application) dataID() string    { return a.name + ".yaml" }
func (a *application) listensTo() string { return cmp.Or(a.wrongDataID, a.dataID()) }

// shop returns the applications. Their order determines their addresses: see [instanceIP].
func shop() []*application {
	database := func(name string) string {
		return "datasource:\n  url: jdbc:mysql://db-1.internal/" + name + "\n  pool: 20\n"
	}
	return []*application{
		{
			name: "orders", instances: 4, calls: []string{"stock", "payments", "shipping"}, newVersion: "2.0", check: checkPool,
			config: "# The sample service fails if the pool size is less than 1.\n" + database("orders"),
		},
		{name: "gateway", instances: 2, calls: []string{"accounts", "cart", "catalog", "orders", "search"}, config: "rate-limit: 2000\n"},
		{name: "accounts", instances: 2, calls: []string{"mail"}, config: "session-minutes: 30\n"},
		{name: "cart", instances: 2, calls: []string{"orders", "pricing", "stock"}, config: "max-items: 50\n"},
		{name: "catalog", instances: 3, calls: []string{"pricing", "reviews"}, config: "page-size: 24\n"},
		{name: "mail", instances: 1, config: "retries: 5\n", wrongDataID: "mail.yml"},
		{name: "payments", instances: 2, config: database("payments") + "retries: 2\n"},
		{name: "pricing", instances: 2, config: "currency: EUR\n"},
		{name: "reviews", instances: 1, config: "moderated: true\n"},
		{name: "search", instances: 2, calls: []string{"catalog"}, config: "max-results: 100\n"},
		{name: "shipping", instances: 1, calls: []string{"mail"}, config: "free-above: 50\n"},
		{name: "stock", instances: 2, config: database("stock") + "reserve-minutes: 15\n"},
	}
}

// instanceIP returns the address that an instance reports for itself. The fleet never binds or dials
// these addresses, so it also runs on macOS, where only 127.0.0.1 exists.
func instanceIP(appIndex, instanceIndex int) string {
	return fmt.Sprintf("127.0.%d.%d", appIndex+1, instanceIndex+1)
}

// checkPool returns an error if an application could not open its connection pool with this config.
func checkPool(content string) error {
	var config struct{ Datasource struct{ Pool string } } // like Spring, accept a quoted number
	if err := yaml.Unmarshal([]byte(content), &config); err != nil {
		return err
	}
	if size, err := strconv.Atoi(config.Datasource.Pool); err != nil || size < 1 {
		return errors.New("datasource.pool must be at least 1")
	}
	return nil
}
