package app

import (
	"errors"
	"fmt"
	"net"
	"syscall"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/node/admin"
)

// StartFailure explains why a node did not start, and names the process that has its port if that is the reason.
// otherPort is the advice in that case, and otherwise the advice in all others.
func StartFailure(err error, what, otherPort, otherwise string) *failure.Error {
	f := &failure.Error{Code: failure.CodeStart, What: what + " could not start", Why: err.Error(), Try: otherwise}
	var op *net.OpError
	if !errors.As(err, &op) || !errors.Is(err, syscall.EADDRINUSE) {
		return f
	}
	f.What, f.Why, f.Try = "the address is in use", op.Error(), otherPort
	if errors.Is(err, admin.ErrListener) {
		f.Try = "another port in admin.listener, or admin.listener= to do without it"
	}
	if tcp, ok := op.Addr.(*net.TCPAddr); ok {
		f.What = fmt.Sprintf("port %d is in use", tcp.Port)
		if who := PortHolder(tcp.Port); who != "" {
			f.What += " by " + who
		}
	}
	return f
}

// OtherPort returns another local address to try when listen is in use.
func OtherPort(listen string) string {
	if _, port, _ := net.SplitHostPort(listen); port == "19092" {
		return "localhost:29092"
	}
	return "localhost:19092"
}

// PortTaken returns the error of listening on an address that is in use, and nil for every other address.
func PortTaken(addr string) error {
	l, err := net.Listen("tcp", addr)
	if err == nil {
		return l.Close()
	}
	if !errors.Is(err, syscall.EADDRINUSE) {
		return nil
	}
	return err
}
