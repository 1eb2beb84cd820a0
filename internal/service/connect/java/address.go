package java

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"

	"github.com/klamm/klamm/internal/service/connect/spec"
)

const loopback = "127.0.0.1"

// address is the REST port of a JVM.
type address struct {
	bind string // the host that it listens on
	host string // the host at which other JVMs reach it
	port string
}

// id returns what names the JVM in statuses.
func (a address) id() string { return net.JoinHostPort(a.host, a.port) }

// local returns where this machine reaches the JVM.
func (a address) local() string {
	if net.ParseIP(a.bind).IsUnspecified() {
		return net.JoinHostPort(loopback, a.port)
	}

	return net.JoinHostPort(a.bind, a.port)
}

// reserve checks that the address can be used, and chooses a free port if it has none.
func (a address) reserve() (address, error) {
	listener, err := net.Listen("tcp", net.JoinHostPort(a.bind, cmp.Or(a.port, "0")))
	if err != nil {
		return a, fmt.Errorf("%w; choose another address in klamm.connect.%s", err, spec.KeyJavaListener)
	}

	a.port = strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)
	return a, listener.Close()
}

// chooseAddress returns the address for the next JVM. The others send the configurations of tasks there when it leads them.
func (w *Worker) chooseAddress(ctx context.Context) (address, error) {
	config := w.o.Spec.Config

	var a address
	a.bind, a.port, _ = net.SplitHostPort(config.String(spec.KeyJavaListener)) // both are empty without the key
	if a.bind != "" && !net.ParseIP(a.bind).IsUnspecified() {
		a.host = a.bind
		return a.reserve()
	}

	own, err := w.hostForBrokers(ctx)
	if err != nil {
		return a, err
	}

	if a.bind == "" {
		a.bind, a.host = own, own
	} else {
		a.host = cmp.Or(config.String("rest.advertised.host.name"), own)
	}
	return a.reserve()
}

// hostForBrokers returns the address from which this machine reaches the brokers. It is the loopback address if they are
// all there, or if the worker has no peers.
func (w *Worker) hostForBrokers(ctx context.Context) (string, error) {
	if w.o.Alone {
		return loopback, nil
	}

	brokers, err := w.o.Client.Admin.ListBrokers(ctx)
	for _, broker := range brokers {
		// This only asks for a route, and sends nothing.
		conn, err := new(net.Dialer).DialContext(ctx, "udp", net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port))))
		if err != nil {
			continue
		}

		ip := conn.LocalAddr().(*net.UDPAddr).IP
		_ = conn.Close() // it has no data
		if !ip.IsLoopback() {
			return ip.String(), nil
		}
	}

	return loopback, err
}
