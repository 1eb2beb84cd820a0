//go:build unix

package main

import (
	"fmt"
	"net"
)

const (
	// blockSize is enough for nemesis, which uses the most ports.
	blockSize = 250
	// lastPort is below the ports that the system hands to clients, so that none takes a server's port between two starts.
	lastPort = 32000
)

// portBlock is the ports of one suite. A listener on the first keeps other lanes and other runs away.
type portBlock struct {
	first int
	lock  net.Listener
}

func reservePorts(from int) (portBlock, error) {
	for first := from; first+blockSize <= lastPort; first += blockSize {
		lock, err := listen(first)
		if err != nil {
			continue
		}

		block := portBlock{first: first, lock: lock}
		if block.free() {
			return block, nil
		}
		block.release()
	}

	return portBlock{}, fmt.Errorf("there are no %d free ports in a row between %d and %d; set PORT", blockSize, from, lastPort)
}

// broker returns the first port of the runner's broker.
func (b portBlock) broker() int { return b.first + 1 }

// suite returns the first port that the suite may use.
func (b portBlock) suite() int { return b.first + 10 }

func (b portBlock) release() { b.lock.Close() }

func (b portBlock) free() bool {
	for port := b.first + 1; port < b.first+blockSize; port++ {
		l, err := listen(port)
		if err != nil {
			return false
		}
		l.Close()
	}

	return true
}

func listen(port int) (net.Listener, error) { return net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)) }
