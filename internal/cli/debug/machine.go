package debug

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/admins"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/storage/disk"
)

// The limits of the disk measurement.
const (
	diskWithin = time.Second // for writing, and again for syncing
	diskMost   = 16 << 20
)

// diskSpeed is the result of a disk measurement.
type diskSpeed struct {
	bytes  int64
	took   time.Duration // including the sync at the end
	syncs  int
	median time.Duration // of writing and syncing 4 KiB
	most   time.Duration
}

// existing returns dir, or its nearest parent that exists.
func existing(dir string) string {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return dir
	}
	for {
		if st, err := os.Stat(abs); err == nil && st.IsDir() {
			return abs
		}
		up := filepath.Dir(abs)
		if up == abs {
			return abs
		}
		abs = up
	}
}

// measureDisk writes to a temporary directory in dir.
func measureDisk(dir string) (s diskSpeed, err error) {
	own, err := os.MkdirTemp(dir, ".klamm-doctor-*")
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(own)) }()
	f, err := os.OpenFile(filepath.Join(own, "write"), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return s, err
	}
	defer f.Close()
	// Random bytes, because disks and file systems may compress.
	chunk := make([]byte, 1<<20)
	random := rand.NewChaCha8([32]byte{1})
	_, _ = random.Read(chunk)
	began := time.Now()
	for s.bytes < diskMost && time.Since(began) < diskWithin {
		n, err := f.Write(chunk)
		s.bytes += int64(n)
		if err != nil {
			return s, err
		}
	}
	if err := f.Sync(); err != nil {
		return s, err
	}
	s.took = time.Since(began)
	if err := f.Truncate(0); err != nil {
		return s, err
	}
	var each []time.Duration
	for began = time.Now(); len(each) < 100 && time.Since(began) < diskWithin; {
		at := time.Now()
		if _, err := f.WriteAt(chunk[:4096], int64(len(each))*4096); err != nil {
			return s, err
		}
		if err := f.Sync(); err != nil {
			return s, err
		}
		each = append(each, time.Since(at))
	}
	slices.Sort(each)
	s.syncs, s.median, s.most = len(each), each[len(each)/2], each[len(each)-1]
	return s, nil
}

// checkDisk measures the disk of dir.
func checkDisk(dir string) []check {
	at := existing(dir)
	s, err := measureDisk(at)
	if err != nil {
		return []check{{"disk_write", bad, fmt.Sprintf("%s is not writable: %v", at, err), "make it writable, or use another directory"}}
	}
	rate := float64(s.bytes) / max(s.took.Seconds(), 1e-6)
	write := check{"disk_write", ok, fmt.Sprintf("%s/s, measured with %s in %s", humanize.Bytes(int64(rate)), humanize.Bytes(s.bytes), at), ""}
	if rate < 20e6 {
		write.Status, write.Try = warn, "a faster disk, which limits how fast records can be produced"
	}
	sync := check{"disk_fsync", ok, fmt.Sprintf("median %s, slowest %s of %d", shortText(s.median), shortText(s.most), s.syncs), ""}
	if s.median > 20*time.Millisecond {
		sync.Status, sync.Try = warn, "a dedicated disk, or one with a power-safe write cache; producers with acks=all wait for every sync"
	}
	return []check{write, sync}
}

// shortText formats a duration with three digits.
func shortText(d time.Duration) string {
	switch {
	case d < 10*time.Microsecond:
		return d.String()
	case d < time.Millisecond:
		return fmt.Sprintf("%d µs", d.Microseconds())
	case d < time.Second:
		return fmt.Sprintf("%.3g ms", float64(d.Microseconds())/1000)
	}
	return humanize.Duration(d)
}

// checkSpace checks the free space on the disk of dir.
func checkSpace(dir string) check {
	at := existing(dir)
	total, free, err := disk.OS().Free(at)
	if err != nil {
		return check{"disk_space", warn, fmt.Sprintf("could not find out how much is free in %s: %v", at, err), ""}
	}
	if total <= 0 {
		return check{"disk_space", warn, fmt.Sprintf("the file system of %s reports no size", at), ""}
	}
	c := check{"disk_space", ok, fmt.Sprintf("%s free of %s in %s", humanize.Bytes(free), humanize.Bytes(total), at), ""}
	switch {
	case free < 1<<30:
		c.Status = bad
	case free < 10<<30 && free < total/10, free < total/20:
		c.Status = warn
	}
	if c.Status != ok {
		c.Try = "free some space, use another disk, or shorten the retention: klamm topic alter NAME --set retention.ms=..."
	}
	return c
}

// checkFiles checks the limit of open files.
func checkFiles() check {
	n, known := openFiles()
	c := check{"open_files", ok, fmt.Sprintf("a process can open %d", n), ""}
	switch {
	case !known:
		c.Detail = "the limit is unknown on " + runtime.GOOS
		return c
	case n > 1<<40:
		c.Detail = "no limit"
	case n < 1024:
		c.Status = bad
	case n < 10000:
		c.Status = warn
	}
	if c.Status != ok {
		c.Try = "LimitNOFILE=1048576 in the systemd unit, or ulimit -Hn 1048576; connections and segments need a file each"
	}
	return c
}

// port is an address on which a node would listen.
type port struct {
	host   string // empty for all interfaces
	number int
	try    string // the remedy if it is not free
}

// defaultPorts returns the ports of a node without a configuration.
func defaultPorts() []port {
	return []port{
		{"127.0.0.1", 9092, "klamm dev --listen localhost:19092, to run a broker on another port"},
		{"127.0.0.1", 9644, "admin.listener=127.0.0.1:19644, to run a node on another port"},
	}
}

// addr returns the port's address.
func (p port) addr() string { return net.JoinHostPort(p.host, strconv.Itoa(p.number)) }

// serves reports whether a client that connects to addr reaches this port.
func (p port) serves(addr string) bool {
	_, number, err := net.SplitHostPort(addr)
	return addr == p.addr() || err == nil && number == strconv.Itoa(p.number) && admins.Loopback(addr)
}

// check checks whether the port is free. running reports whether the broker that was asked uses it.
func (p port) check(running bool) check {
	c := check{fmt.Sprintf("port_%d", p.number), ok, "free", ""}
	l, err := net.Listen("tcp", p.addr())
	if err == nil {
		_ = l.Close()
		return c
	}
	holder := cmp.Or(app.PortHolder(p.number), "another process")
	_, unknownHost := errors.AsType[*net.DNSError](err)
	switch {
	case unknownHost || errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, fs.ErrPermission):
		c.Status, c.Detail, c.Try = bad, err.Error(), p.try
	case running:
		c.Detail = fmt.Sprintf("used by %s, the broker that was checked", holder)
	default:
		c.Status, c.Detail, c.Try = warn, "used by "+holder, p.try
	}
	return c
}
