//go:build unix

package config

import "golang.org/x/sys/unix"

func mayWriteIn(dir string) error { return unix.Access(dir, unix.W_OK|unix.X_OK) }
