package node

import (
	"context"
	"log/slog"
	"math"
	"net"
	"runtime/debug"
	"sync"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/wall"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// ServiceHealth is the health of a service beside the node.
type ServiceHealth = api.ServiceHealth

// Host is the machine that a node runs on, or a substitute for it.
type Host struct {
	// Listen opens a listening socket like net.Listen.
	Listen func(network, addr string) (net.Listener, error)
	// Dial connects to another node like net.Dialer.DialContext.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Disk holds the node's directories.
	Disk disk.FS
	// Descriptors are the file descriptors that connections share with Disk's files; nil means no limit.
	Descriptors *disk.Descriptors
	// Memory is how many bytes the node may use. The controller gives it no more partitions than fit; 0 means no limit.
	Memory int64
	// Store replaces the store that the configuration describes, if tiered storage is enabled. It may be nil.
	Store objectstore.Store
	// Processors returns the time of the machine's processors; nil means that they have time to spare.
	Processors func() disk.ProcessorTime
	// Now is the machine's wall clock; nil means time.Now. Tests of several nodes in one process let their clocks differ.
	Now wall.Clock
	// TuneDir can change the options of each log directory before it is opened, so that tests reach limits that have no
	// key. It may be nil.
	TuneDir func(*commitlog.DirOptions)
	// Interceptor is called for each request before it is handled. It may be nil, which costs nothing.
	Interceptor Interceptor
	// SchemaValidator checks records against a schema registry. If it is nil, topics that ask for that accept no records.
	SchemaValidator api.SchemaValidator
	// Services returns the health of the services in this process, without waiting. It may be nil.
	Services func() []ServiceHealth
}

// Interceptor can change how requests are handled, for example to inject faults.
type Interceptor interface {
	// Over returns the table that the server uses instead of table. topic returns the name of a topic, or ""
	// if the topic does not exist.
	Over(table rpc.Table, topic func(wire.UUID) string, log *slog.Logger) rpc.Table
}

// OSHost returns this machine, with its network and file systems.
func OSHost() Host {
	d := net.Dialer{Control: limitSilence, KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: int(silence / time.Second)}}
	fds := disk.NewDescriptors()
	return Host{
		Listen: net.Listen, Dial: counted(fds, d.DialContext), Disk: fds.Disk(), Descriptors: fds,
		Memory: usableMemory(), Processors: disk.ReadProcessorTime,
	}
}

// usableMemory returns how much memory this process may use, or 0 if that is unknown.
func usableMemory() int64 {
	total, _, err := disk.Memory()
	if err != nil {
		total = 0
	}

	// Go's limit is three quarters of the memory by default. With a lower one, the collector would never rest.
	if limit := debug.SetMemoryLimit(-1); limit < math.MaxInt64/2 && (total == 0 || limit < total/4*3) { // -1 only asks
		return limit + limit/3
	}
	return total
}

// silence is how long the machine of another node may acknowledge nothing before the connection to it ends. TCP would wait
// longer and longer between its attempts, so a follower would go on only seconds after the network works again. A node that is
// merely slow or paused is not affected, as its system answers.
const silence = 3 * time.Second

// dialed is a connection to another node, which counts among the descriptors until it is closed.
type dialed struct {
	*net.TCPConn
	raw    syscall.RawConn
	closed func()
}

// Close closes the connection.
func (d dialed) Close() error {
	d.closed()
	return d.TCPConn.Close()
}

// counted returns a function that connects like dial and counts TCP connections.
func counted(fds *disk.Descriptors, dial func(ctx context.Context, network, addr string) (net.Conn, error)) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := dial(ctx, network, addr)
		if t, ok := c.(*net.TCPConn); ok && err == nil {
			raw, _ := t.SyscallConn() // fails only for a nil connection
			fds.Dialed()
			return dialed{t, raw, sync.OnceFunc(fds.Disconnect)}, nil
		}
		return c, err
	}
}

// MemHost returns this machine's network with an empty disk in memory. Everything on that disk is lost when the
// process ends.
func MemHost() Host {
	h := OSHost()
	h.Disk = disk.NewRAM()
	return h
}
