package services

import (
	"net"
	"os"
	"sync"
)

// sockets passes the listeners of a service on to its successor. Clients that connect in between wait instead of being
// refused, and a port that the system has chosen stays the same. It is safe for concurrent use.
type sockets struct {
	listen func(network, addr string) (net.Listener, error)

	mu      sync.Mutex // guards what follows
	all     []*socket  // in the order in which a service opens them
	opening bool       // between begin and end
	next    int        // the index of the one that the service opens next
}

type socket struct {
	listener net.Listener
	// kept holds the socket open while no service has it. It may be nil.
	kept *os.File
}

// begin says that a service is about to open its listeners.
func (s *sockets) begin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opening, s.next = true, 0
}

// end says that it has done so, or has failed.
func (s *sockets) end() {
	s.release()

	s.mu.Lock()
	defer s.mu.Unlock()
	s.opening = false
}

// Listen implements service.Env.Listen.
func (s *sockets) Listen(network, addr string) (listener net.Listener, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch {
	case !s.opening: // a listener has failed
		return s.listen(network, addr)
	case s.next == len(s.all):
		listener, err = s.listen(network, addr)
	case s.all[s.next].kept != nil:
		listener, err = net.FileListener(s.all[s.next].kept)
	default:
		listener, err = s.listen(network, s.all[s.next].listener.Addr().String())
	}
	if err != nil {
		return nil, err
	}

	if s.next == len(s.all) {
		s.all = append(s.all, &socket{})
	}
	s.all[s.next].listener = listener
	s.next++
	return listener, nil
}

// keep holds the sockets open when the service closes its listeners.
func (s *sockets) keep() {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, one := range s.all {
		if tcp, ok := one.listener.(*net.TCPListener); ok {
			one.kept, _ = tcp.File() // without it, the successor listens on the address again
		}
	}
}

// release undoes keep.
func (s *sockets) release() {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, one := range s.all {
		if one.kept != nil {
			_ = one.kept.Close()
			one.kept = nil
		}
	}
}
