//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	// limitName is the entry of -brokers for a stub that only decrypts requests, writes them to one file and syncs that.
	limitName = "limit"
	// limitFileBytes is where the stub begins to overwrite its file.
	limitFileBytes = 256 << 20
)

func (c *cluster) isLimit() bool { return c.launcher == limitName }

// startLimit runs this program as the stub.
func (c *cluster) startLimit(ctx context.Context) error {
	address := c.address(listeners[0], 0)
	if err := launcher.CheckFree(address); err != nil {
		return err
	}

	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := c.run([]string{self, "-serve-limit", address, c.keys.path("node"), c.dir}, c.nodeDir(0)); err != nil {
		return err
	}

	return await(ctx, func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// serveLimit is the stub. It runs until it is killed.
func serveLimit(address, certificate, dir string) error {
	identity, err := tls.LoadX509KeyPair(certificate, certificate)
	if err != nil {
		return err
	}

	listener, err := tls.Listen("tcp", address, &tls.Config{Certificates: []tls.Certificate{identity}})
	if err != nil {
		return err
	}

	file, err := os.Create(filepath.Join(dir, "requests"))
	if err != nil {
		return err
	}

	log := &syncedFile{file: file}
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}

		ends := make(chan int64, inFlight)
		go log.store(conn, ends)
		go log.answer(conn, ends)
	}
}

// syncedFile is a file that all connections write to. One sync serves all writes that have ended before it.
type syncedFile struct {
	file *os.File

	writing sync.Mutex
	written int64

	syncing sync.Mutex
	synced  int64
}

// store writes a connection's requests, and passes on where each has ended.
func (f *syncedFile) store(conn net.Conn, ends chan<- int64) {
	defer close(ends)

	var request []byte
	for {
		var err error
		if request, err = readFrame(conn, request); err != nil {
			return
		}

		f.writing.Lock()
		_, err = f.file.WriteAt(request, f.written%limitFileBytes)
		f.written += int64(len(request))
		end := f.written
		f.writing.Unlock()

		if err != nil {
			fmt.Println(err)
			return
		}
		ends <- end
	}
}

// answer acknowledges each request once it is on the disk.
func (f *syncedFile) answer(conn net.Conn, ends <-chan int64) {
	defer conn.Close()

	// The length is followed by the correlation id 0, and a response without topics.
	response := (&kmsg.ProduceResponse{Version: produceVersion}).AppendTo(make([]byte, 8))
	response[3] = byte(len(response) - 4)

	for end := range ends {
		err := f.syncTo(end)
		if err == nil {
			_, err = conn.Write(response)
		}
		if err != nil {
			fmt.Println(err)
			return
		}
	}
}

func (f *syncedFile) syncTo(end int64) error {
	f.syncing.Lock()
	defer f.syncing.Unlock()

	if f.synced >= end {
		return nil
	}

	f.writing.Lock()
	written := f.written
	f.writing.Unlock()

	err := syscall.Fdatasync(int(f.file.Fd()))
	if err == nil {
		f.synced = written
	}
	return err
}
