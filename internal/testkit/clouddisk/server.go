package clouddisk

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

const serverVariable = "KAAS_CLOUDDISK_SERVER"

type action string

const (
	create      action = "create"
	cutPower    action = "cut the power"
	remount     action = "remount"
	setFault    action = "set a fault"
	countFailed action = "count the failed writes"
)

type request struct {
	Action action
	Config Config
	Fault  Fault
}

type reply struct {
	Dir, Device, Error string
	FailedWrites       int
}

// Lazy initialization would write in the background of a measurement.
var mkfsOptions = map[string][]string{
	"ext4": {"-q", "-F", "-b", "4096", "-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=0"},
	"xfs":  {"-q", "-K"},
}

// IsServer reports whether [New] has started this process.
func IsServer() bool { return os.Getenv(serverVariable) != "" }

// Serve serves one volume until the standard input ends, and returns the exit code.
func Serve() int {
	signal.Ignore(unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGPIPE)
	s := &server{}
	if err := errors.Join(s.serve(), s.remove()); err != nil {
		fmt.Fprintln(os.Stderr, "simulated disk:", err)
		return 1
	}
	return 0
}

// server leaves all I/O on its own device to child processes. A process that is killed while it
// waits for itself in the kernel would never end.
type server struct {
	config  Config
	image   *os.File
	dir     string
	device  *device // nil unless FUSE is mounted
	mounted bool    // the file system

	devicePath string
}

func (s *server) fuseDir() string   { return filepath.Join(s.dir, "fuse") }
func (s *server) volumeDir() string { return filepath.Join(s.dir, "volume") }

func (s *server) serve() error {
	requests := json.NewDecoder(os.Stdin)
	for {
		var r request
		err := requests.Decode(&r)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		var answer reply
		if err := s.handle(r); err != nil {
			answer.Error = err.Error()
		}
		answer.Dir = s.volumeDir()
		if s.device != nil {
			answer.Device = s.devicePath
			answer.FailedWrites = s.device.failedWrites()
		}
		if err := json.NewEncoder(os.Stdout).Encode(answer); err != nil {
			return err
		}
	}
}

func (s *server) handle(r request) error {
	switch {
	case r.Action == create:
		s.config = r.Config
		return s.create()
	case r.Action == remount:
		if err := s.unmount(); err != nil {
			return err
		}
		return s.mount()
	case s.device == nil:
		return errors.New("the volume is not mounted")
	case r.Action == setFault:
		s.device.setFault(r.Fault)
		return nil
	case r.Action == countFailed: // each reply has the count
		return nil
	}
	return s.device.cutPower()
}

func (s *server) create() error {
	var machine unix.Sysinfo_t
	if err := unix.Sysinfo(&machine); err != nil {
		return err
	}
	if most := int64(machine.Totalram) * int64(machine.Unit) / 2e6; s.config.Megabytes > most {
		return fmt.Errorf("a size of %d MB: allowed is half of the memory, %d", s.config.Megabytes, most)
	}
	fd, err := unix.MemfdCreate("clouddisk", unix.MFD_CLOEXEC)
	if err != nil {
		return err
	}
	s.image = os.NewFile(uintptr(fd), fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), fd))
	size := (s.config.Megabytes * 1e6) &^ (1<<20 - 1)
	if err := s.image.Truncate(size); err != nil {
		return err
	}
	kind := s.config.FileSystem
	if _, err := run("mkfs."+kind, append(slices.Clone(mkfsOptions[kind]), s.image.Name())...); err != nil {
		return fmt.Errorf("%w; Debian has it in e2fsprogs or xfsprogs", err)
	}
	if s.config.Preallocate { // after mkfs, which punches holes
		if _, err := io.CopyBuffer(io.NewOffsetWriter(s.image, 0), io.NewSectionReader(s.image, 0, size),
			make([]byte, 256<<10)); err != nil {
			return err
		}
	}
	if s.dir, err = os.MkdirTemp("", "kaas-clouddisk-"); err != nil {
		return err
	}
	if err := errors.Join(os.Mkdir(s.fuseDir(), 0o700), os.Mkdir(s.volumeDir(), 0o700)); err != nil {
		return err
	}
	return s.mount()
}

// mount uses a new device each time. Another mount namespace may have kept a copy of the earlier
// mount, which must stay without power.
func (s *server) mount() error {
	d := &device{config: s.config, image: s.image}
	path, err := d.serveIn(s.fuseDir())
	if err != nil {
		return fmt.Errorf("mount with /dev/fuse: %w", err)
	}
	s.device = d
	s.devicePath = path
	// A child that inherits /dev/fuse would wait for itself if this process is killed.
	if err := unix.CloseRange(3, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC); err != nil {
		return fmt.Errorf("close_range, which needs Linux 5.11: %w", err)
	}
	if s.config.ForGuest {
		return nil
	}
	loop, err := run("losetup", "--find", "--show", "--direct-io=on", path)
	if err != nil {
		return err
	}
	options := "defaults"
	if s.config.FileSystem == "xfs" {
		options = "nouuid" // such a copy has the same one
	}
	_, err = run("mount", "-t", s.config.FileSystem, "-o", options, loop, s.volumeDir())
	s.mounted = err == nil
	_, detachErr := run("losetup", "--detach", loop) // takes effect when the mount ends
	return errors.Join(err, detachErr)
}

func (s *server) unmount(options ...string) error {
	if s.mounted {
		if _, err := run("umount", append(options, s.volumeDir())...); err != nil {
			return err
		}
		s.mounted = false
	}
	d := s.device
	if d == nil {
		return nil
	}
	s.device = nil
	return errors.Join(d.cutPower(), unix.Unmount(s.fuseDir(), unix.MNT_DETACH))
}

func (s *server) remove() error {
	if s.dir == "" {
		return nil
	}
	if s.device != nil {
		s.device.unlimited.Store(true) // gigabytes may be dirty
	}
	if err := s.unmount("--lazy"); err != nil {
		return err
	}
	return os.RemoveAll(s.dir)
}

func run(program string, arguments ...string) (string, error) {
	var complaint strings.Builder
	command := exec.Command(program, arguments...)
	command.Stderr = &complaint
	output, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", program, err, strings.TrimSpace(complaint.String()))
	}
	return strings.TrimSpace(string(output)), nil
}
