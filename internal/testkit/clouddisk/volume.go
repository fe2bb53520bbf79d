package clouddisk

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// Config describes a volume.
type Config struct {
	FileSystem          string // ext4 or xfs
	Megabytes           int64
	MegabytesPerSecond  float64
	OperationsPerSecond float64
	Latency             time.Duration
	// VolatileCache makes a power cut also lose the writes since the device's last flush.
	VolatileCache bool
	// Preallocate takes all memory at the start, so that no measurement has its page faults.
	Preallocate bool
	// ForGuest leaves the file system unmounted, for a virtual machine that gets Volume.Device.
	ForGuest bool
}

// Baseline has about the limits of an AWS gp3 volume. The latency is an assumption.
func Baseline() Config {
	return Config{
		FileSystem: "ext4", Megabytes: 7000,
		MegabytesPerSecond: 125, OperationsPerSecond: 3000, Latency: 700 * time.Microsecond,
	}
}

func (c Config) String() string {
	return fmt.Sprintf("%s, %g MB/s, %g operations/s, %g ms", c.FileSystem,
		c.MegabytesPerSecond, c.OperationsPerSecond, float64(c.Latency.Microseconds())/1000)
}

// Validate refuses figures with which no volume can work.
func (c Config) Validate() error {
	within := func(value, least float64) bool { return value >= least && value <= 1e6 }
	switch {
	case mkfsOptions[c.FileSystem] == nil:
		return fmt.Errorf("file system %q: allowed is ext4 or xfs", c.FileSystem)
	case !within(float64(c.Megabytes), 320): // mkfs.xfs refuses less
		return fmt.Errorf("a size of %d MB: allowed is 320 to 1000000", c.Megabytes)
	case !within(c.MegabytesPerSecond, 1):
		return fmt.Errorf("a bandwidth of %g MB/s: allowed is 1 to 1000000", c.MegabytesPerSecond)
	case !within(c.OperationsPerSecond, 10):
		return fmt.Errorf("%g operations a second: allowed is 10 to 1000000", c.OperationsPerSecond)
	case c.Latency < 0 || c.Latency > time.Second:
		return fmt.Errorf("a latency of %v: allowed is 0 to 1s", c.Latency)
	}
	return nil
}

// Volume is a mounted file system. Its methods are for one goroutine.
type Volume struct {
	Dir    string // the mount point
	Device string // the file that behaves as the disk

	failedWrites int
	server       *exec.Cmd
	requests     io.WriteCloser
	replies      *json.Decoder
}

// New makes an empty volume and mounts it in the temporary directory.
func New(c Config) (*Volume, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	if IsServer() {
		return nil, errors.New("main or TestMain must call clouddisk.Serve")
	}
	if os.Geteuid() != 0 {
		return nil, errors.New("a simulated disk needs root, for FUSE and a loop device")
	}
	// A real disk does not wait for a core, and each waiting operation occupies a P.
	server := exec.Command("nice", "-n", "-10", fmt.Sprintf("/proc/%d/exe", os.Getpid()))
	server.Env = append(os.Environ(), serverVariable+"=1", "GOMAXPROCS=8")
	server.Stderr = os.Stderr
	server.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // it must outlive the process group
	requests, err := server.StdinPipe()
	if err != nil {
		return nil, err
	}
	replies, err := server.StdoutPipe()
	if err != nil {
		return nil, errors.Join(err, requests.Close())
	}
	if err := server.Start(); err != nil {
		return nil, err
	}
	v := &Volume{server: server, requests: requests, replies: json.NewDecoder(replies)}
	if err := v.call(request{Action: create, Config: c}); err != nil {
		return nil, errors.Join(err, v.Close())
	}
	return v, nil
}

// CutPower makes every later write and flush fail without reaching the disk. It tears no write.
func (v *Volume) CutPower() error { return v.call(request{Action: cutPower}) }

// Remount drops the page cache, restores the power and mounts what the disk holds. No process may
// have a file of the volume open.
func (v *Volume) Remount() error { return v.call(request{Action: remount}) }

// Close unmounts the volume and discards its contents. It can be called again, and on nil.
func (v *Volume) Close() error {
	if v == nil || v.server.ProcessState != nil {
		return nil
	}
	return errors.Join(v.requests.Close(), v.server.Wait())
}

func (v *Volume) call(r request) error {
	var answer reply
	err := json.NewEncoder(v.requests).Encode(r)
	if err == nil {
		err = v.replies.Decode(&answer)
	}
	if err == nil && answer.Error != "" {
		err = errors.New(answer.Error)
	}
	if err != nil {
		return fmt.Errorf("simulated disk: %s: %w", r.Action, err)
	}
	v.Dir = answer.Dir
	v.Device = answer.Device
	v.failedWrites = answer.FailedWrites
	return nil
}
