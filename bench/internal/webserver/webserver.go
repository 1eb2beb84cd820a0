// Package webserver starts HTTP servers on loopback, and measures the CPU time that they spend on a request.
package webserver

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/klamm/klamm/bench/internal/usage"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	// maxConnections is more than any benchmark uses at once.
	maxConnections = 256
	// outputBytes is how much of a server's output an error shows.
	outputBytes = 2000
)

var client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: maxConnections}, Timeout: time.Minute}

// Addresses returns n addresses on loopback, from a port on. It fails if one is in use.
func Addresses(port, n int) ([]string, error) {
	addresses := make([]string, n)
	for i := range addresses {
		addresses[i] = fmt.Sprint("127.0.0.1:", port+i)
	}
	return addresses, launcher.CheckFree(addresses...)
}

// Server is a process that runs until it is stopped.
type Server struct {
	process launcher.Process
	output  bytes.Buffer
}

// Start runs a command, and returns once it answers at a URL.
func Start(ctx context.Context, readyURL string, args ...string) (*Server, error) {
	s := new(Server)
	s.process = launcher.Process{Args: args, Output: &s.output}
	if err := s.process.Start(); err != nil {
		return nil, err
	}

	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		_, err := Request(ctx, http.MethodGet, readyURL, "application/json", nil)
		if err == nil {
			return s, nil
		}
		if time.Since(began) > time.Minute || ctx.Err() != nil {
			return nil, s.Failure(err)
		}
	}
}

// Stop kills the server. It may be called twice.
func (s *Server) Stop() { s.process.Kill() }

// Failure stops the server, and returns an error with the end of its output.
func (s *Server) Failure(err error) error {
	s.Stop()

	output := s.output.Bytes()
	return fmt.Errorf("%s: %w; the end of its output:\n%s", s.process.Args[0], err, output[max(0, len(output)-outputBytes):])
}

// Load sends requests for some time, and returns how many were answered.
type Load func(time.Duration) (requests int64, err error)

// CPUPerRequest warms the server up with a load, and then measures it.
func (s *Server) CPUPerRequest(load Load, warmUp, duration time.Duration) (time.Duration, error) {
	if _, err := load(warmUp); err != nil {
		return 0, s.Failure(err)
	}

	before, err := usage.CPUTime(s.process.Pid())
	if err != nil {
		return 0, err
	}
	requests, err := load(duration)
	if err != nil {
		return 0, s.Failure(err)
	}
	after, err := usage.CPUTime(s.process.Pid())
	if err != nil {
		return 0, err
	}

	return (after - before) / time.Duration(max(requests, 1)), nil
}

// Request returns the body of a response with the status 200.
func Request(ctx context.Context, method, url, contentType string, body []byte) ([]byte, error) {
	q, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	q.Header.Set("Content-Type", contentType)

	response, err := client.Do(q)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, url, response.Status, answer)
	}
	return answer, err
}
