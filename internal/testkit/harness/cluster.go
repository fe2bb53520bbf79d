package harness

import (
	"fmt"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/process"
	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
)

// ClusterOptions say how a cluster runs. With the zero value it has a new namespace, and its
// processes have the permissions that the Helm chart gives them.
type ClusterOptions struct {
	// Namespace holds the cluster's resources.
	Namespace string
	// Name is the value of kubernetes.cluster.name.
	Name string
	// Accounts replace the service accounts of the Helm chart.
	Accounts kubeenv.Release
	// PodNames gives a broker its id in MY_POD_NAME, as a StatefulSet does, instead of in node.id.
	PodNames bool
	// Brokers are the options of every broker. Their log directory is the shared volume.
	Brokers Options
}

// Cluster is an operator and brokers in cluster mode.
type Cluster struct {
	// ClusterOptions apply to the processes that start from now on, as do the proxies and Overrides.
	ClusterOptions
	// BrokerProxy and OperatorProxy, if set, stand between those processes and the API server.
	BrokerProxy, OperatorProxy *kubeenv.Proxy
	// Overrides are KEY=VALUE settings that win over those in Brokers.
	Overrides []string

	Kubernetes *kubeenv.Env
	// Operator is the one that was started last.
	Operator *process.Process
	// Running has the brokers that the cluster has launched and has not stopped, killed or suspended.
	Running map[int32]*Broker

	t     testing.TB
	nodes map[int32]*Broker
}

// NewCluster prepares a cluster on an API server. It starts no process.
func NewCluster(t testing.TB, kubernetes *kubeenv.Env, options ClusterOptions) *Cluster {
	t.Helper()
	c := &Cluster{
		ClusterOptions: options,
		Kubernetes:     kubernetes,
		Running:        map[int32]*Broker{},
		t:              t,
		nodes:          map[int32]*Broker{},
	}
	if c.Brokers.Dir == "" {
		c.Brokers.Dir = t.TempDir()
	}
	if c.Namespace == "" {
		namespace, err := kubernetes.Namespace(t.Context())
		testutil.Must(t, err)
		c.Namespace = namespace
	}
	if c.Accounts == (kubeenv.Release{}) {
		c.InstallAccounts()
	}
	return c
}

// NewAdminCluster is NewCluster in a new namespace, with processes that may do everything.
// It is quicker, because it does not render the Helm chart.
func NewAdminCluster(t testing.TB, kubernetes *kubeenv.Env, options ClusterOptions) *Cluster {
	t.Helper()
	namespace, err := kubernetes.Namespace(t.Context())
	testutil.Must(t, err)
	admin, err := kubernetes.Admin(namespace)
	testutil.Must(t, err)
	options.Namespace = namespace
	options.Accounts = kubeenv.Release{Broker: admin, Operator: admin}
	return NewCluster(t, kubernetes, options)
}

// InstallAccounts applies the chart's service accounts and roles, and takes new tokens for them.
func (c *Cluster) InstallAccounts() {
	c.t.Helper()
	accounts, err := c.Kubernetes.InstallRBAC(c.t.Context(), c.Namespace, c.Name)
	testutil.Must(c.t, err)
	c.Accounts = accounts
}

// NewProxy returns a connection to the API server that the test can cut, stall or intercept.
func (c *Cluster) NewProxy(account kubeenv.Account) *kubeenv.Proxy {
	c.t.Helper()
	proxy, err := c.Kubernetes.Proxy(account)
	testutil.Must(c.t, err)
	c.t.Cleanup(proxy.Close)
	return proxy
}

// BrokerFlags returns the flags that connect a broker to the cluster's namespace.
func (c *Cluster) BrokerFlags() []string { return c.flags(c.Accounts.Broker, c.BrokerProxy) }

func (c *Cluster) flags(account kubeenv.Account, proxy *kubeenv.Proxy) []string {
	kubeconfig := account.Kubeconfig
	if proxy != nil {
		kubeconfig = proxy.Kubeconfig
	}
	return []string{"--kubeconfig", kubeconfig, "--namespace", c.Namespace}
}

// StartOperator starts an operator, and leaves an earlier one running. An operator that needs the
// brokers' settings takes a [Broker.ConfigFile] as its argument.
func (c *Cluster) StartOperator(arguments ...string) {
	c.t.Helper()
	flags := c.flags(c.Accounts.Operator, c.OperatorProxy)
	overrides := Overrides(append(c.nameSetting(), "http.address=")...)
	arguments = slices.Concat([]string{"operator"}, flags, overrides, arguments)
	c.Operator = Spawn(c.t, "the operator", "", c.Brokers.binary(c.t), arguments...)
}

// nameSetting returns the setting for the cluster's name, if it has one.
func (c *Cluster) nameSetting() []string {
	if c.Name == "" {
		return nil
	}
	return []string{"kubernetes.cluster.name=" + c.Name}
}

// Node returns the broker with an id. The first call creates it, without starting it.
func (c *Cluster) Node(id int32) *Broker {
	c.t.Helper()
	if c.nodes[id] == nil {
		b := NewBroker(c.t, c.nodeOptions(id, nil))
		b.Cluster = c
		c.nodes[id] = b
	}
	return c.nodes[id]
}

func (c *Cluster) nodeOptions(id int32, flags []string) Options {
	options := c.Brokers
	identity := c.nameSetting()
	if c.PodNames {
		options.Env = slices.Concat(options.Env, []string{fmt.Sprint("MY_POD_NAME=kaas-", id)})
	} else {
		identity = append(identity, fmt.Sprint("node.id=", id))
	}
	options.Settings = slices.Concat(identity, options.Settings)

	var connection []string
	if !slices.Contains(flags, "--standalone") {
		connection = c.BrokerFlags()
	}
	options.Flags = slices.Concat(options.Flags, connection, Overrides(c.Overrides...), flags)
	return options.withDefaults(c.t)
}

// Launch starts a broker with the cluster's current options and more flags, and does not wait for
// it. With the flag --standalone, the broker gets the volume but no kubeconfig.
func (c *Cluster) Launch(id int32, flags ...string) *Broker {
	c.t.Helper()
	b := c.Node(id)
	b.Options = c.nodeOptions(id, flags)
	b.Launch()
	c.Running[id] = b
	return b
}

// Start launches brokers together and waits until all of them are ready.
func (c *Cluster) Start(ids ...int32) {
	c.t.Helper()
	for _, id := range ids {
		c.Launch(id)
	}
	for _, id := range ids {
		c.Node(id).AwaitReady()
	}
}

// Stop stops a broker and requires the exit code 0.
func (c *Cluster) Stop(id int32) {
	c.t.Helper()
	c.Node(id).StopCleanly()
	delete(c.Running, id)
}

// Kill kills a broker.
func (c *Cluster) Kill(id int32) {
	c.Node(id).Kill()
	delete(c.Running, id)
}

// Suspend sends SIGSTOP to a broker, and returns the function that lets it continue.
func (c *Cluster) Suspend(id int32) (resume func()) {
	b := c.Node(id)
	b.Signal(syscall.SIGSTOP)
	delete(c.Running, id)
	return func() {
		b.Signal(syscall.SIGCONT)
		c.Running[id] = b
	}
}

// Client returns a client of the running brokers that is closed when t ends.
func (c *Cluster) Client(t testing.TB, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	var seeds []string
	for _, b := range c.Running {
		seeds = append(seeds, b.Address)
	}
	return newClient(t, seeds, options)
}

// Kubectl runs kubectl in the cluster's namespace as an administrator, and returns its output.
func (c *Cluster) Kubectl(arguments ...string) string {
	c.t.Helper()
	arguments = append([]string{"--namespace", c.Namespace}, arguments...)
	output, err := c.Kubernetes.Kubectl(c.t.Context(), arguments...)
	testutil.Must(c.t, err)
	return output
}
