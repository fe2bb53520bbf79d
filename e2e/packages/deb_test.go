//go:build packages

package packages

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/harness"
)

// privateRoot is a copy-on-write view of the host's root file system. Changes go to a tmpfs.
type privateRoot struct {
	t   *testing.T
	in  namespace
	dir string
}

func newPrivateRoot(t *testing.T) privateRoot {
	t.Helper()
	scratch := t.TempDir()
	n := newNamespace(t)
	r := privateRoot{t: t, in: n, dir: scratch + "/root"}
	n.mount(t, "tmpfs", scratch, "tmpfs", 0, "")
	n.output(t, exec.Command("mkdir", "-m", "755", scratch+"/upper", scratch+"/work", r.dir))
	n.mount(t, "overlay", r.dir, "overlay", 0, fmt.Sprintf("lowerdir=/,upperdir=%s/upper,workdir=%[1]s/work", scratch))
	n.mount(t, "proc", r.dir+"/proc", "proc", syscall.MS_RDONLY, "")
	// An empty /run keeps the package's scripts away from the host's systemd.
	for _, dir := range []string{"/run", "/tmp", "/dev"} {
		n.mount(t, "tmpfs", r.dir+dir, "tmpfs", 0, "")
	}
	n.output(t, exec.Command("touch", r.dir+"/dev/null"))
	n.mount(t, "/dev/null", r.dir+"/dev/null", "", syscall.MS_BIND, "")
	return r
}

func (r privateRoot) command(script string) *exec.Cmd {
	return &exec.Cmd{
		Path: "/bin/sh", Args: []string{"sh", "-exc", script}, Dir: "/", Env: []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"},
		SysProcAttr: &syscall.SysProcAttr{Chroot: r.dir},
	}
}

func (r privateRoot) sh(script string) string {
	r.t.Helper()
	return r.in.output(r.t, r.command(script))
}

const unitPath = "/usr/lib/systemd/system/kaas.service"

// unitValues returns the values of all lines of the installed unit that set key.
func (r privateRoot) unitValues(key string) []string {
	r.t.Helper()
	return strings.Split(r.sh("sed -n 's/^"+key+"=//p' "+unitPath), "\n")
}

// startService runs the unit's command as the unit's user, and appends its system calls to /tmp/trace.
func (r privateRoot) startService() *harness.Broker {
	r.t.Helper()
	var user syscall.Credential
	name := r.unitValues("User")[0]
	if _, err := fmt.Sscan(r.sh("id -u "+name+"; id -g "+name), &user.Uid, &user.Gid); err != nil || user.Uid == 0 || user.Uid >= 1000 {
		r.t.Fatalf("%s has uid %d, want a system user (%v)", name, user.Uid, err)
	}
	// With -D the broker, and not strace, is the child that gets the signals.
	cmd := r.command("exec strace -D -f -qq -A -o /tmp/trace " + r.unitValues("ExecStart")[0])
	cmd.Dir, cmd.SysProcAttr.Credential = r.unitValues("WorkingDirectory")[0], &user
	return r.in.startBroker(r.t, cmd, "127.0.0.1:9092")
}

func TestInstallFromDeb(t *testing.T) {
	t.Parallel()
	r := newPrivateRoot(t)
	r.in.output(t, exec.Command("cp", packageFile(t, runtime.GOARCH, ".deb"), r.dir+"/tmp/kaas.deb"))
	// The host may have kaas installed; this hides it in the private root only.
	r.sh("dpkg --purge kaas; rm -rf /var/lib/kaas /etc/kaas")

	r.sh("dpkg --install /tmp/kaas.deb")
	expectVersion(t, r.sh("kaas version"), checkoutVersion(t))
	if got := r.sh("stat -c '%U:%G %a' /var/lib/kaas /etc/kaas"); got != "kaas:kaas 750\nroot:kaas 750" {
		t.Errorf("owners and modes of /var/lib/kaas and /etc/kaas:\n%s", got)
	}
	r.sh("systemd-analyze verify " + unitPath)
	r.sh("systemd-analyze security --offline=true --threshold=20 " + unitPath) // an exposure of at most 2.0
	r.sh("systemctl --root=/ enable kaas; test -L /etc/systemd/system/multi-user.target.wants/kaas.service")
	b := r.startService()
	roundTrip(t, b, "first")
	b.StopCleanly()

	// An upgrade and a removal keep the edited configuration. A purge removes it and keeps the data.
	r.sh(`echo num.partitions=3 >>/etc/kaas/server.properties
		dpkg --install /tmp/kaas.deb
		dpkg --remove kaas
		test ! -e /usr/bin/kaas
		grep -qx num.partitions=3 /etc/kaas/server.properties
		dpkg --purge kaas
		test ! -e /etc/kaas
		test ! -L /etc/systemd/system/multi-user.target.wants/kaas.service
		dpkg --install /tmp/kaas.deb`)
	b = r.startService()
	roundTrip(t, b, "second", "first")
	b.StopCleanly()

	checkSystemCallFilter(t, r)
}

// checkSystemCallFilter compares the unit's filter with the calls that were traced, and with
// those that the broker's source makes by number, some of which only rare paths reach.
func checkSystemCallFilter(t *testing.T, r privateRoot) {
	allowed := map[string]bool{}
	var set func(name string, allow bool)
	set = func(name string, allow bool) {
		if !strings.HasPrefix(name, "@") {
			allowed[name] = allow
			return
		}
		for _, member := range strings.Fields(r.sh("systemd-analyze syscall-filter " + name + " | grep -v '#'"))[1:] {
			set(member, allow)
		}
	}
	for _, line := range r.unitValues("SystemCallFilter") {
		names, deny := strings.CutPrefix(line, "~")
		for _, name := range strings.Fields(names) {
			set(name, !deny)
		}
	}

	used := map[string]bool{}
	for _, match := range regexp.MustCompile(`(?m)^\d+ +(\w+)\(`).FindAllStringSubmatch(r.sh("cat /tmp/trace"), -1) {
		used[match[1]] = true
	}
	if !used["listen"] {
		t.Fatalf("the trace lacks the broker's calls: %v", used)
	}
	sources := run(t, repository, "go", "list", "-deps", "-f",
		`{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.ImportPath}}/{{.}} {{end}}{{end}}`, "./server")
	for _, path := range strings.Fields(sources) {
		text, err := os.ReadFile(filepath.Join(repository, strings.TrimPrefix(path, "kaas/")))
		must(t, err)
		for _, match := range regexp.MustCompile(`\b(?:unix|syscall)\.SYS_(\w+)`).FindAllStringSubmatch(string(text), -1) {
			used[strings.ToLower(match[1])] = true
		}
	}
	for name := range used {
		// An old strace prints a call that it does not know by its number.
		if name == fmt.Sprintf("syscall_%#x", unix.SYS_CACHESTAT) {
			name = "cachestat"
		}
		if !allowed[name] {
			t.Errorf("kaas calls %s, which SystemCallFilter of the unit denies", name)
		}
	}
	t.Logf("checked %d system calls", len(used))
}
