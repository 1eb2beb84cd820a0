package main

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"strconv"
	"strings"
)

// serveFloor answers requests with the least work that a server can do: it reads each one, and writes a prepared
// response. It checks nothing and stores nothing, so nearly all its CPU time is the kernel's.
func serveFloor(addr string) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}

	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}

		go func() {
			defer conn.Close()
			_ = answerAll(conn) // the client notices
		}()
	}
}

func answerAll(conn net.Conn) error {
	const maxRequestBytes = 64 << 10

	in := bufio.NewReaderSize(conn, maxRequestBytes)
	responses := map[int][]byte{} // by the length of the request's body

	for {
		length, err := readHead(in)
		if err != nil {
			return err
		}
		body, err := in.Peek(length)
		if err != nil {
			return err
		}

		if responses[length] == nil {
			responses[length] = responseFor(bytes.Count(body, []byte(`"key"`)))
		}
		_, _ = in.Discard(length) // Peek has buffered it

		if _, err := conn.Write(responses[length]); err != nil {
			return err
		}
	}
}

// readHead reads the lines before a body, and returns the body's length.
func readHead(in *bufio.Reader) (length int, err error) {
	for {
		line, err := in.ReadSlice('\n')
		if err != nil {
			return 0, err
		}

		line = bytes.TrimSpace(line)
		if len(line) == 0 {
			return length, nil
		}
		if digits, ok := bytes.CutPrefix(line, []byte("Content-Length: ")); ok {
			if length, err = strconv.Atoi(string(digits)); err != nil {
				return 0, err
			}
		}
	}
}

func responseFor(records int) []byte {
	offsets := strings.Repeat(`{"partition":0,"offset":0},`, records)
	body := `{"offsets":[` + strings.TrimSuffix(offsets, ",") + `]}`
	return fmt.Appendf(nil, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
}
