// Run runs a program next to a temporary Kubernetes API server that has the definitions of kaas.
//
//	KUBERNETES_BIN=$(e2e/kubernetes/build) go run ./e2e/kubernetes/run [-namespace NAME] PROGRAM [ARGUMENT...]
//
// The program finds an administrator's kubeconfig in KUBECONFIG and KAAS_KUBECONFIG, and kubectl on
// its PATH. The server ends with the program, and the exit code is the program's.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"kaas/internal/testkit/kubeenv"
)

func main() {
	namespace := flag.String("namespace", "kaas", "the namespace to create, which is the kubeconfig's default")
	controllers := flag.Bool("controller-manager", false, "also run the garbage collector and the namespace controller")
	flag.Parse()
	if flag.NArg() == 0 {
		fmt.Fprintln(os.Stderr, "usage: run [FLAG...] PROGRAM [ARGUMENT...]")
		flag.PrintDefaults()
		os.Exit(2)
	}
	err := run(kubeenv.Options{ControllerManager: *controllers}, *namespace, flag.Args())
	if exit, ok := err.(*exec.ExitError); ok && exit.Exited() { // a wrapped one is a failure of the setup
		os.Exit(exit.ExitCode())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(options kubeenv.Options, namespace string, program []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	env, err := kubeenv.Start(options)
	if err != nil {
		return err
	}
	defer env.Stop()
	if err := env.Apply(ctx, namespace, fmt.Sprintf("apiVersion: v1\nkind: Namespace\nmetadata: {name: %q}\n", namespace)); err != nil {
		return err
	}
	admin, err := env.Admin(namespace)
	if err != nil {
		return err
	}
	// PATH is set for this process too, so that PROGRAM may be kubectl.
	if err := os.Setenv("PATH", env.Bin+string(os.PathListSeparator)+os.Getenv("PATH")); err != nil {
		return err
	}
	command := exec.CommandContext(ctx, program[0], program[1:]...)
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
	command.Env = append(os.Environ(), "KUBECONFIG="+admin.Kubeconfig, "KAAS_KUBECONFIG="+admin.Kubeconfig)
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, os.Stderr
	return command.Run()
}
