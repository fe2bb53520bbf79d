package kubeenv

import (
	"errors"
	"os"
	"syscall"
)

// SnapshotEtcd copies etcd's data into a directory that does not exist yet.
func (e *Env) SnapshotEtcd(dir string) error {
	process := e.etcd.command.Process
	if err := process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return errors.Join(os.CopyFS(dir, os.DirFS(e.path("etcd"))), process.Signal(syscall.SIGCONT))
}

// ReplaceEtcd restarts the control plane on a directory of [Env.SnapshotEtcd]. With "" it starts
// empty, without the definitions.
func (e *Env) ReplaceEtcd(snapshot string) error {
	e.server.kill()
	e.etcd.kill()
	err := os.RemoveAll(e.path("etcd"))
	if err == nil && snapshot != "" {
		err = os.CopyFS(e.path("etcd"), os.DirFS(snapshot))
	}
	if err == nil {
		err = e.startEtcd()
	}
	if err != nil {
		return err
	}
	return e.StartAPIServer()
}
