//go:build power && kernels

package power

import (
	"bufio"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"kaas/e2e/process"
	"kaas/internal/testkit/clouddisk"
	"kaas/internal/testkit/harness"
)

// guest is a platform with one of Debian's kernels. QEMU emulates the processor, so that it needs no
// KVM. The guest can reach nothing, and two ports of the loopback interface lead to its broker.
type guest struct {
	t          *testing.T
	volume     *clouddisk.Volume
	fileSystem string
	dir        string // with kernel and initrd

	cpus           int
	memoryMiB      int
	commandTimeout time.Duration

	qemu                 *process.Process // nil while it is off
	shell                net.Conn
	output               *bufio.Scanner
	address, httpAddress string
}

// newGuest puts the broker and the static programs on the guest's PATH.
func newGuest(t *testing.T, series string, config clouddisk.Config, programs ...string) *guest {
	config.ForGuest = true
	g := &guest{
		t: t, volume: createVolume(t, config), fileSystem: config.FileSystem, dir: t.TempDir(),
		cpus: 1, memoryMiB: 1024, commandTimeout: 3 * time.Minute,
	}
	script := exec.Command("./make-initrd", series, g.fileSystem, harness.Binary(t), g.dir)
	script.Args = append(script.Args, programs...)
	if output, err := script.CombinedOutput(); err != nil {
		t.Fatalf("make-initrd: %v: %s", err, output)
	}
	t.Cleanup(g.halt)
	return g
}

// machine lends the guest to a test, with an empty volume.
func (g *guest) machine(t *testing.T, settings ...string) *machine {
	owner := g.t
	g.t = t
	t.Cleanup(func() {
		defer func() { g.t = owner }()
		if g.qemu == nil {
			return
		}
		if t.Failed() {
			t.Log(g.run("tail -n 40 /tmp/log | cut -c 1-500; dmesg | tail -n 10"))
		}
		must(t, g.volume.SetFault(clouddisk.Fault{}))
		g.stopBroker("KILL")
		g.remount()
		g.run("rm -rf /volume/data /tmp/log && sync")
	})
	return &machine{platform: g, t: t, volume: g.volume, settings: settings}
}

func (g *guest) boot() {
	t := g.t
	serial, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	defer serial.Close()
	g.address, g.httpAddress = harness.FreeAddress(t), harness.FreeAddress(t)
	qemu, err := process.Start("", "qemu-system-x86_64", "-accel", "tcg", "-m", fmt.Sprint(g.memoryMiB),
		// QEMU 7.2's cmpxchg16b can corrupt the flags, and the guest's kernel then dies of a double fault.
		"-cpu", "qemu64,-cx16", "-smp", fmt.Sprint(g.cpus),
		"-nodefaults", "-display", "none", "-no-reboot",
		"-kernel", filepath.Join(g.dir, "kernel"), "-initrd", filepath.Join(g.dir, "initrd"),
		// e2e/faults/nfs-guest gives the reason for tsc=reliable.
		"-append", "console=ttyS0 no_timer_check tsc=reliable loglevel=2 panic=-1 "+
			"mitigations=off cryptomgr.notests",
		"-serial", "stdio", "-serial", "tcp:"+serial.Addr().String()+",nodelay=on",
		"-drive", "file="+g.volume.Device+",format=raw,if=virtio,werror=report,file.locking=off",
		"-device", "virtio-net-pci,netdev=net,romfile=",
		"-netdev", fmt.Sprintf("user,id=net,restrict=on,hostfwd=tcp:%s-:9092,hostfwd=tcp:%s-:9093",
			g.address, g.httpAddress))
	must(t, err)
	must(t, serial.SetDeadline(time.Now().Add(time.Minute)))
	if g.shell, err = serial.Accept(); err != nil {
		qemu.Kill()
		t.Fatalf("QEMU did not start: %v: %s", err, qemu.Said)
	}
	g.qemu = qemu
	g.output = bufio.NewScanner(g.shell)
	t.Log("booted Linux", g.result("the boot"))
	g.mount()
}

func (g *guest) halt() {
	if g.qemu != nil {
		g.qemu.Kill()
		g.qemu = nil
		must(g.t, g.shell.Close())
	}
}

// run returns the output of a line of the guest's shell, which must succeed.
func (g *guest) run(command string) string {
	g.t.Helper()
	_, err := fmt.Fprintln(g.shell, command)
	must(g.t, err)
	return g.result(command)
}

func (g *guest) result(command string) string {
	g.t.Helper()
	must(g.t, g.shell.SetReadDeadline(time.Now().Add(g.commandTimeout)))
	var lines []string
	for g.output.Scan() {
		status, ended := strings.CutPrefix(g.output.Text(), "exit status ")
		if ended && status == "0" {
			return strings.Join(lines, "\n")
		}
		if ended {
			g.t.Fatalf("%s: exit status %s: %q", command, status, lines)
		}
		lines = append(lines, g.output.Text())
	}
	g.t.Fatalf("%s: no answer (%v): %q\n%s", command, g.output.Err(), lines, g.qemu.Said)
	return ""
}

func (g *guest) holds(condition string) bool {
	return g.run("if "+condition+" 2>/dev/null; then echo yes; fi") == "yes"
}

// mount uses the option that durability.md requires for ext4. Without it, Linux 6.1 goes on after
// a failed write of a directory block, and the unmount discards that block's copy in the journal.
func (g *guest) mount() {
	options := "rw"
	if g.fileSystem == "ext4" {
		options += ",errors=remount-ro"
	}
	g.run("mount -t " + g.fileSystem + " -o " + options + " /dev/vda /volume")
}

// remount empties the page cache.
func (g *guest) remount() {
	g.run("umount /volume")
	g.mount()
}

func (g *guest) startBroker(settings []string) (address, httpAddress string) {
	if g.qemu == nil {
		g.boot()
	}
	own := []string{
		"log.dirs=/volume/data", "listeners=PLAINTEXT://:9092", "http.address=:9093",
		"advertised.listeners=PLAINTEXT://" + g.address,
	}
	arguments := "broker " + strings.Join(harness.Overrides(append(own, settings...)...), " ")
	g.run("kaas " + arguments + " >>/tmp/log 2>&1 & broker=$!")
	return g.address, g.httpAddress
}

func (g *guest) stopBroker(signal string) { g.run("kill -" + signal + " $broker; wait $broker; true") }

func (g *guest) brokerRuns() bool { return g.holds("test -e /proc/$broker/exe") }

func (g *guest) hasLogged(text string) bool { return g.holds("grep -qF '" + text + "' /tmp/log") }

func (g *guest) countSegments(topic string) int {
	count, err := strconv.Atoi(g.run("ls /volume/data/" + topic + "-0/*.log | wc -l"))
	must(g.t, err)
	return count
}
