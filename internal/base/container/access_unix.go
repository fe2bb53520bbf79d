//go:build unix

package container

import "golang.org/x/sys/unix"

func mayWriteIn(dir string) error { return unix.Access(dir, unix.W_OK|unix.X_OK) }
