//go:build linux

package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// rights says what this machine lets us do. Faults that need more are skipped.
type rights struct {
	network error // why there are no network namespaces; nil if there are
	disk    error // why no file system can be mounted
	trace   error // why the system calls of a process cannot be changed
}

// probeRights finds out by trying.
func probeRights(dir string) rights {
	var r rights
	if os.Geteuid() != 0 {
		err := errors.New("needs root")
		return rights{network: err, disk: err, trace: err}
	}
	probe := fmt.Sprintf("kn%d", os.Getpid())
	r.network = errors.Join(
		command("ip", "netns", "add", probe),
		command("nsenter", "--net=/run/netns/"+probe, "iptables", "-w", "-A", "INPUT", "-s", "198.18.0.1", "-j", "DROP"),
		command("ip", "netns", "del", probe))
	d := &disk{image: filepath.Join(dir, "probe.img"), path: filepath.Join(dir, "probe")}
	r.disk = errors.Join(d.create(64<<20), d.unmount())
	os.Remove(d.image)
	os.Remove(d.bootID())
	os.Remove(d.path)
	r.trace = command("strace", "-f", "-o", "/dev/null", "-e", "trace=fsync", "-e", "inject=fsync:delay_enter=1", "true")
	return r
}

// command runs a short command of the system. Its error contains what the command said.
func command(name string, args ...string) error {
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, strings.Join(strings.Fields(string(out)), " "))
	}
	return nil
}

// network is a bridge in our own namespace, with one namespace for each host. Without the rights for it, all hosts
// share loopback.
type network struct {
	bridge string // "" on loopback
	subnet int    // third byte of the addresses, which begin with 198.18
	hosts  int
}

// newNetwork makes the bridge. The subnet is of the range that RFC 2544 sets apart for tests.
func newNetwork(ours bool) (*network, error) {
	if !ours {
		return &network{}, nil
	}
	n := &network{subnet: os.Getpid() % 250}
	for ; ; n.subnet++ {
		n.bridge = fmt.Sprintf("kn%d", n.subnet)
		if _, err := os.Stat("/sys/class/net/" + n.bridge); err != nil {
			break
		}
	}
	if err := errors.Join(
		command("ip", "link", "add", n.bridge, "type", "bridge"),
		command("ip", "addr", "add", n.address(254)+"/24", "dev", n.bridge),
		command("ip", "link", "set", n.bridge, "up")); err != nil {
		return nil, errors.Join(err, n.close())
	}
	return n, nil
}

func (n *network) address(host int) string {
	if n.bridge == "" {
		return "127.0.0.1"
	}
	return fmt.Sprintf("198.18.%d.%d", n.subnet, host)
}

// namespace and link are the names of what belongs to a host.
func (n *network) namespace(host int) string { return fmt.Sprintf("%s-%d", n.bridge, host) }
func (n *network) link(host int) string      { return fmt.Sprintf("%s.%d", n.bridge, host) }

// add makes the namespace of the next host.
func (n *network) add(host int) error {
	n.hosts = max(n.hosts, host)
	if n.bridge == "" {
		return nil
	}
	ns, link := n.namespace(host), n.link(host)
	if err := errors.Join(
		command("ip", "netns", "add", ns),
		command("ip", "link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", ns),
		command("ip", "link", "set", link, "master", n.bridge, "up")); err != nil {
		return err
	}
	return errors.Join(
		n.inside(host, "ip", "addr", "add", n.address(host)+"/24", "dev", "eth0"),
		n.inside(host, "ip", "link", "set", "eth0", "up"),
		n.inside(host, "ip", "link", "set", "lo", "up"))
}

// enter is what precedes a command that runs on the host. `ip netns exec` would do too, but its private mount namespace
// keeps our disks mounted.
func (n *network) enter(host int) []string {
	if n.bridge == "" {
		return nil
	}
	return []string{"nsenter", "--net=/run/netns/" + n.namespace(host)}
}

func (n *network) inside(host int, args ...string) error {
	args = append(n.enter(host), args...)
	return command(args[0], args[1:]...)
}

// drop loses what the host receives from peer, or what it sends to it: all of it, or the given share.
func (n *network) drop(host int, received bool, peer int, share float64) error {
	rule := []string{"iptables", "-w", "-A", "OUTPUT", "-d", n.address(peer)}
	if received {
		rule = []string{"iptables", "-w", "-A", "INPUT", "-s", n.address(peer)}
	}
	if share < 1 {
		rule = append(rule, "-m", "statistic", "--mode", "random", "--probability", strconv.FormatFloat(share, 'f', 2, 64))
	}
	return n.inside(host, append(rule, "-j", "DROP")...)
}

// plug connects the host with everybody, clients included, or disconnects it.
func (n *network) plug(host int, in bool) error {
	state := "down"
	if in {
		state = "up"
	}
	return command("ip", "link", "set", n.link(host), state)
}

// slow limits what the host sends.
func (n *network) slow(host int) error {
	return n.inside(host, "tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", "2mbit", "burst", "8kb", "latency", "400ms")
}

// heal ends all faults of the host's network. It is no error if there were none.
func (n *network) heal(host int) error {
	if n.bridge == "" {
		return nil
	}
	n.inside(host, "tc", "qdisc", "del", "dev", "eth0", "root")
	return errors.Join(n.inside(host, "iptables", "-w", "-F"), n.plug(host, true))
}

func (n *network) close() error {
	if n.bridge == "" {
		return nil
	}
	var errs []error
	for host := 1; host <= n.hosts; host++ {
		errs = append(errs, command("ip", "netns", "del", n.namespace(host)))
	}
	return errors.Join(append(errs, command("ip", "link", "del", n.bridge))...)
}

// disk is an ext4 file system in a file, which can lose power, freeze and fill up without the machine's own disk.
// Without the rights for it, a disk is only a directory.
type disk struct {
	image string // "" for a plain directory
	path  string // where it is mounted
}

// boots is what precedes a command that runs on the disk's machine. After a power cut, the machine has another boot id:
// brokers may use it to tell a loss of everything unsynced from the end of a process. The command sees no other disk of
// ours, or it would keep that mounted.
func (d *disk) boots() []string {
	if d.image == "" {
		return nil
	}
	const script = `mount --bind "$0" /proc/sys/kernel/random/boot_id
for d in "$1"/*/; do [ "$d" = "$2/" ] || umount "$d" 2>/dev/null; done
shift 2; exec "$@"`
	return []string{"unshare", "--mount", "sh", "-c", script, d.bootID(), filepath.Dir(d.path), d.path}
}

func (d *disk) bootID() string { return d.path + ".boot" }

// boot gives the machine a new boot id.
func (d *disk) boot() error {
	id := make([]byte, 16)
	rand.Read(id)
	return os.WriteFile(d.bootID(), fmt.Appendf(nil, "%x-%x-%x-%x-%x\n", id[:4], id[4:6], id[6:8], id[8:10], id[10:]), 0o644)
}

func (d *disk) create(size int64) error {
	if err := os.MkdirAll(d.path, 0o755); err != nil || d.image == "" {
		return err
	}
	f, err := os.Create(d.image)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Truncate(size), f.Close(), command("mkfs.ext4", "-q", "-m", "0", d.image)); err != nil {
		return err
	}
	return d.mount()
}

// mount lets the journal commit only every five minutes, so that a power cut loses everything that nobody has synced.
func (d *disk) mount() error {
	return errors.Join(d.boot(), command("mount", "-o", "loop,commit=300", d.image, d.path))
}

func (d *disk) unmount() error { return command("umount", d.path) }

// cutPower makes the file system forget everything that has not reached the disk. Until it is mounted again, every access fails.
func (d *disk) cutPower() error {
	f, err := os.Open(d.path)
	if err != nil {
		return err
	}
	defer f.Close()
	const fsIocShutdown, withoutFlushingTheJournal = 0x8004587d, 2
	flag := uint32(withoutFlushingTheJournal)
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), fsIocShutdown, uintptr(unsafe.Pointer(&flag))); errno != 0 {
		return fmt.Errorf("cut the power of %s: %w", d.path, errno)
	}
	return nil
}

func (d *disk) freeze() error { return command("fsfreeze", "-f", d.path) }
func (d *disk) thaw() error   { return command("fsfreeze", "-u", d.path) }

// fill leaves no space; empty gives it back.
func (d *disk) fill() error {
	f, err := os.Create(filepath.Join(d.path, "filler"))
	if err != nil {
		return err
	}
	defer f.Close()
	var at int64
	for size := int64(64 << 20); size >= 4096; {
		switch err := unix.Fallocate(int(f.Fd()), 0, at, size); {
		case err == nil:
			at += size
		case errors.Is(err, unix.ENOSPC):
			size /= 2
		case !errors.Is(err, unix.EINTR):
			return fmt.Errorf("fill %s: %w", d.path, err)
		}
	}
	return nil
}

func (d *disk) empty() error { return os.Remove(filepath.Join(d.path, "filler")) }
