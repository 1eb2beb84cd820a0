package client

import (
	"context"
	"crypto/tls"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/security/auth"
)

// maxDialTime limits a connection with its TLS handshake, unless the client's timeout is shorter.
const maxDialTime = 5 * time.Second

// certificateKeys are the properties that name files with certificates or private keys.
var certificateKeys = []string{
	"ssl.ca.location", "ssl.truststore.location", "ssl.keystore.location", "ssl.certificate.location", "ssl.key.location",
}

// certificates is a client's TLS configuration. It follows the files, so that a service keeps working after its certificate or
// the authority was renewed. It is safe for concurrent use.
type certificates struct {
	config *Config

	mu      sync.Mutex            // guards what follows
	stamps  map[string]auth.Stamp // of the files, from before current was read
	current *tls.Config
}

// loadCertificates reads the certificates that the properties name. The warnings are about settings that it skips.
func (c *Config) loadCertificates() (_ *certificates, warnings []string, err error) {
	loaded := &certificates{config: c, stamps: c.stampCertificates()}
	loaded.current, warnings, err = c.tlsWithWarnings()
	return loaded, warnings, err
}

// fresh returns what the files say now. While they cannot be used, as when only one of a pair is renewed, it returns the last
// configuration, and the next call reads them again.
func (c *certificates) fresh() *tls.Config {
	// The stamps come first, so that a change during the reading leads to another one.
	stamps := c.config.stampCertificates()

	c.mu.Lock()
	defer c.mu.Unlock()

	if maps.Equal(stamps, c.stamps) {
		return c.current
	}
	if config, err := c.config.tls(); err == nil {
		c.current = config
		c.stamps = stamps
	}
	return c.current
}

// dialer returns a function that connects with TLS, and gives up after timeout.
func (c *certificates) dialer(timeout time.Duration) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		dialer := &tls.Dialer{NetDialer: &net.Dialer{Timeout: timeout}, Config: c.fresh()}
		return dialer.DialContext(ctx, network, addr)
	}
}

func (c *Config) stampCertificates() map[string]auth.Stamp {
	stamps := map[string]auth.Stamp{}
	for _, key := range certificateKeys {
		path := c.values[key]
		if path == "" {
			continue
		}

		inDirectory, _ := pemFiles(path)
		for _, file := range append(inDirectory, path) {
			stamps[file], _ = auth.StampOf(file) // a missing file has the zero stamp
		}
	}
	return stamps
}

// dialTimeout returns how long a connection to a broker may take.
func (c *Config) dialTimeout() time.Duration {
	return max(min(maxDialTime, c.Timeout), time.Millisecond)
}
