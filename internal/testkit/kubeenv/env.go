package kubeenv

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"kaas/internal/loopback"
)

// Options selects the optional parts of a control plane.
type Options struct {
	// Bin is the directory of etcd, kube-apiserver and kubectl. The default is $KUBERNETES_BIN.
	Bin string
	// CRDs is the directory of the definitions. The default is deploy/crds of the module
	// that contains the working directory.
	CRDs string
	// NoCRDs starts the server without the definitions; see [Env.ApplyCRDs].
	NoCRDs bool
	// ControllerManager also runs the garbage collector and the namespace controller.
	// Without them owned objects stay, and a deleted namespace stays in phase Terminating.
	ControllerManager bool
	// Audit records the requests of service accounts for [Env.Requests].
	Audit bool
}

// Env is a running control plane.
type Env struct {
	Bin        string // directory of the programs
	URL        string // https://host:port of the API server, the same after a restart
	Kubeconfig string // file that authenticates as a member of system:masters

	options     Options
	dir         string
	host        string
	token       string
	certificate tls.Certificate
	transport   *http.Transport
	serverArgs  []string
	etcdURLs    [2]string // for clients and for peers

	etcd, server *child
	components   []*child
}

// Start starts a control plane and returns when it serves. Its processes end with [Env.Stop] or
// with this process.
func Start(options Options) (_ *Env, err error) {
	options.Bin = cmp.Or(options.Bin, os.Getenv("KUBERNETES_BIN"))
	if options.Bin == "" {
		return nil, errors.New("KUBERNETES_BIN must name the directory that e2e/kubernetes/build prints; run the tests with `make kubernetes`")
	}
	e := &Env{Bin: options.Bin, options: options, host: loopback.RandomHost(), token: rand.Text()}
	if e.dir, err = os.MkdirTemp("", "kaas-kubernetes-"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			e.Stop()
		}
	}()
	var addresses [3]string
	for i := range addresses {
		if addresses[i], err = loopback.FreeAddress(e.host); err != nil {
			return nil, err
		}
	}
	etcd, peers := "http://"+addresses[0], "http://"+addresses[1]
	e.URL = "https://" + addresses[2]
	if err := e.writeCredentials(); err != nil {
		return nil, err
	}
	if e.Kubeconfig, err = e.writeKubeconfig(e.URL, "default", e.token); err != nil {
		return nil, err
	}
	e.etcdURLs = [2]string{etcd, peers}
	if err := e.startEtcd(); err != nil {
		return nil, err
	}
	if err := e.configureAPIServer(etcd, addresses[2]); err != nil {
		return nil, err
	}
	if err := e.StartAPIServer(); err != nil {
		return nil, err
	}
	if !options.NoCRDs {
		if err := e.ApplyCRDs(context.Background()); err != nil {
			return nil, err
		}
	}
	if options.ControllerManager {
		err = e.StartComponent("kube-controller-manager", "--controllers=garbage-collector-controller,namespace-controller")
	}
	return e, err
}

// StartComponent runs kube-controller-manager or kube-scheduler until [Env.Stop].
func (e *Env) StartComponent(program string, arguments ...string) error {
	arguments = append([]string{"--kubeconfig=" + e.Kubeconfig, "--secure-port=0", "--leader-elect=false"}, arguments...)
	component, err := spawn(filepath.Join(e.Bin, program), e.path(program+".log"), arguments...)
	if err == nil {
		e.components = append(e.components, component)
	}
	return err
}

// Stop kills the processes and removes their files.
func (e *Env) Stop() {
	for _, component := range e.components {
		component.kill()
	}
	e.server.kill()
	e.etcd.kill()
	if e.transport != nil {
		e.transport.CloseIdleConnections()
	}
	_ = os.RemoveAll(e.dir) // a leftover in the temporary directory harms no result
}

// KillAPIServer ends kube-apiserver with SIGKILL. etcd keeps the objects.
func (e *Env) KillAPIServer() { e.server.kill() }

// StartAPIServer starts kube-apiserver after [Env.KillAPIServer] and waits until it is ready.
func (e *Env) StartAPIServer() (err error) {
	if e.server, err = spawn(filepath.Join(e.Bin, "kube-apiserver"), e.path("apiserver.log"), e.serverArgs...); err != nil {
		return err
	}
	return e.awaitOK(e.server, e.URL+"/readyz")
}

func (e *Env) startEtcd() (err error) {
	clients, peers := e.etcdURLs[0], e.etcdURLs[1]
	e.etcd, err = spawn(filepath.Join(e.Bin, "etcd"), e.path("etcd.log"), "--data-dir="+e.path("etcd"), "--unsafe-no-fsync",
		"--listen-client-urls="+clients, "--advertise-client-urls="+clients, "--listen-peer-urls="+peers,
		"--initial-advertise-peer-urls="+peers, "--initial-cluster=default="+peers, "--heartbeat-interval=20", "--election-timeout=200")
	if err != nil {
		return err
	}
	return e.awaitOK(e.etcd, clients+"/health")
}

func (e *Env) configureAPIServer(etcd, address string) error {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return err
	}
	e.serverArgs = []string{
		"--etcd-servers=" + etcd, "--bind-address=" + e.host, "--advertise-address=" + e.host, "--secure-port=" + port,
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
		"--tls-cert-file=" + e.path(certificateFile), "--tls-private-key-file=" + e.path(keyFile),
		"--token-auth-file=" + e.path(tokensFile), "--authorization-mode=RBAC",
		// OpenShift turns this on: an owner reference with blockOwnerDeletion then needs a permission.
		"--enable-admission-plugins=OwnerReferencesPermissionEnforcement",
		"--service-account-issuer=https://127.0.0.1", "--service-account-key-file=" + e.path(keyFile),
		"--service-account-signing-key-file=" + e.path(keyFile),
	}
	if !e.options.Audit {
		return nil
	}
	e.serverArgs = append(e.serverArgs, "--audit-policy-file="+e.path("audit.yaml"), "--audit-log-path="+e.path(auditFile), "--audit-log-maxsize=10000")
	return os.WriteFile(e.path("audit.yaml"), []byte(auditPolicy), 0o600)
}

func (e *Env) path(name string) string { return filepath.Join(e.dir, name) }

// awaitOK polls a URL of a child process until it answers with status 200.
func (e *Env) awaitOK(c *child, url string) error {
	client := &http.Client{Transport: e.transport, Timeout: 5 * time.Second}
	tick, deadline := time.NewTicker(50*time.Millisecond), time.After(3*time.Minute)
	defer tick.Stop()
	for {
		response, err := client.Get(url)
		if err == nil {
			_ = response.Body.Close() // only the status matters
			if response.StatusCode == http.StatusOK {
				return nil
			}
			err = errors.New(response.Status)
		}
		select {
		case <-tick.C:
		case <-c.ended:
			return fmt.Errorf("the server of %s has exited:\n%s", url, c.logTail())
		case <-deadline:
			return fmt.Errorf("%s is not ready: %w\n%s", url, err, c.logTail())
		}
	}
}

// Shared is a control plane that starts on first use, for all tests of a package.
// TestMain calls Stop after the tests.
type Shared struct {
	Options Options

	once sync.Once
	env  *Env
	err  error
}

// Get returns the control plane, and starts it on the first call.
func (s *Shared) Get() (*Env, error) {
	s.once.Do(func() { s.env, s.err = Start(s.Options) })
	return s.env, s.err
}

// Stop stops the control plane if it was started.
func (s *Shared) Stop() {
	if s.env != nil {
		s.env.Stop()
	}
}
