package peer

import (
	"io"
	"sync"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// fetchKey is the key of Fetch.
const fetchKey = 1

// fetchGuess is the version of Fetch that all nodes have served so far. A new connection sends its first Fetch in that version,
// right behind the request for the node's versions. That saves a round trip for each leader that a broker follows. A node that
// does not serve the version closes the connection, and the fetcher tries again.
type fetchGuess struct {
	mu      sync.Mutex // guards what follows
	version int16
	known   bool
}

// learn lowers the guess to what a node serves.
func (g *fetchGuess) learn(v versions) {
	version, err := v.of(fetchKey)
	if err != nil {
		return
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.known || version < g.version {
		g.version, g.known = version, true
	}
}

// forget makes the next connection wait for the versions.
func (g *fetchGuess) forget() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.known = false
}

// of returns the version in which to send a request before the node's versions are known; ok is false if it has to wait for them.
func (g *fetchGuess) of(q wire.Message) (version int16, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.version, g.known && q.Key() == fetchKey
}

// receiveVersions reads the response to askVersions, and nothing of the one behind it.
func (c *Conn) receiveVersions(correlation int32) error {
	size := make([]byte, 4, 1<<10)
	if _, err := io.ReadFull(c.nc, size); err == io.EOF {
		return errClosed
	} else if err != nil {
		return err
	}

	frame, err := readFrame(c.nc, size)
	if err != nil {
		return err
	}
	body, err := readResponse(frame, askVersions().Key(), versionOfAPIVersions, correlation)
	if err != nil {
		return err
	}
	return c.setVersions(body)
}

// setVersions takes the body of the response to askVersions.
func (c *Conn) setVersions(body []byte) (err error) {
	if c.versions, err = readVersions(body); err == nil {
		c.c.guess.learn(c.versions)
	}
	return err
}
