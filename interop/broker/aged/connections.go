//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/security/sasl"
)

const (
	// clientUser is the user of the connections, whom the file for klamm apply declares.
	clientUser     = "shop"
	clientPassword = "aged-suite"

	// concurrency is how many logins or requests the suite has in flight.
	concurrency = 32
)

// connections are idle clients that have authenticated with SCRAM over TLS, and are spread evenly over the nodes.
type connections struct {
	cluster *cluster
	conns   []net.Conn // nil for one that is not open
}

// open connects the clients that have no connection, as they would after a restart of their node.
func (cs *connections) open(ctx context.Context) error {
	if len(cs.conns) == 0 {
		return nil
	}

	config, err := cs.cluster.TLSConfig()
	if err != nil {
		return err
	}

	ids := cs.cluster.IDs()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)

	for i, conn := range cs.conns {
		group.Go(func() (err error) {
			if conn != nil {
				// The request also keeps the node from closing the connection as idle.
				if ping(ctx, conn, i) == nil {
					return nil
				}
				_ = conn.Close() // it has failed already
			}

			cs.conns[i], err = logIn(ctx, config, cs.cluster.Address(ids[i%len(ids)]))
			if err != nil {
				return fmt.Errorf("client %d: %w", i, err)
			}
			return ping(ctx, cs.conns[i], i)
		})
	}

	return group.Wait()
}

func (cs *connections) close() {
	for _, conn := range cs.conns {
		if conn != nil {
			_ = conn.Close() // nothing is left to send
		}
	}
}

func logIn(ctx context.Context, config *tls.Config, address string) (net.Conn, error) {
	dialer := tls.Dialer{Config: config}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}

	account := sasl.Account{Mechanism: "SCRAM-SHA-512", User: clientUser, Password: clientPassword}
	if err := account.Login()(ctx, address, conn); err != nil {
		_ = conn.Close() // the login's error says more
		return nil, err
	}

	return conn, nil
}

// ping sends a small request with the id of a client, and reads the response.
func ping(ctx context.Context, conn net.Conn, client int) error {
	deadline, _ := ctx.Deadline() // without one, it is zero
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}

	request := kmsg.NewPtrMetadataRequest()
	request.Version = 1
	request.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all topics

	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(fmt.Sprintf("client-%05d", client)))
	if _, err := conn.Write(formatter.AppendRequest(nil, request, 0)); err != nil {
		return err
	}

	var length int32
	if err := binary.Read(conn, binary.BigEndian, &length); err != nil {
		return err
	}

	_, err := io.CopyN(io.Discard, conn, int64(length))
	return err
}
