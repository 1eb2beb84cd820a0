// Package rabbitmq has a source and a sink for RabbitMQ, with the class names and keys of Confluent's connectors.
package rabbitmq

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
)

const (
	// closeTimeout is how long the server may take to process the last acknowledgements.
	closeTimeout = 2 * time.Second
	// maxShortString is the protocol's limit for names and properties, in bytes.
	maxShortString = 255
)

var tlsNames = connecttls.Names{Prefix: "rabbitmq.https."}

func definition(class string, own ...connect.Key) connect.Definition {
	const useProtocol = "set rabbitmq.security.protocol=SSL"
	keys := []connect.Key{
		{Name: "rabbitmq.host", Default: "localhost", Required: true, Importance: connect.High, Doc: "The server's host."},
		{Name: "rabbitmq.port", Type: connect.KeyInt, Validate: connect.AtLeast(1), Doc: "The server's port; by default 5672, or 5671 with SSL."},
		{Name: "rabbitmq.username", Default: "guest", Importance: connect.High, Doc: "The user name."},
		{Name: "rabbitmq.password", Type: connect.KeyPassword, Default: "guest", Importance: connect.High, Doc: "The password."},
		{Name: "rabbitmq.virtual.host", Default: "/", Required: true, Validate: checkShortString, Doc: "The virtual host."},
		{Name: "rabbitmq.security.protocol", Default: "PLAINTEXT", Values: []string{"PLAINTEXT", "SSL"}, Doc: "Whether to use TLS."},
		{Name: "rabbitmq.connection.timeout.ms", Type: connect.KeyInt, Default: "60000", Validate: connect.AtLeast(0),
			Doc: "How long connecting may take; 0 for no limit."},
		{Name: "rabbitmq.requested.heartbeat.seconds", Type: connect.KeyInt, Default: "60", Validate: connect.AtLeast(0),
			Doc: "The heartbeat timeout to ask the server for."},
		{Name: "rabbitmq.ssl", Type: connect.KeyBoolean, Default: "false", Unsupported: useProtocol},
		{Name: "rabbitmq.use.ssl", Type: connect.KeyBoolean, Default: "false", Unsupported: useProtocol},
	}
	ignored := connect.NoEffect("rabbitmq.automatic.recovery.enabled", "rabbitmq.topology.recovery.enabled",
		"rabbitmq.network.recovery.interval.ms", "rabbitmq.handshake.timeout.ms", "rabbitmq.shutdown.timeout.ms",
		"rabbitmq.requested.channel.max", "rabbitmq.requested.frame.max")
	return connect.Definition{
		Class:          class,
		Keys:           slices.Concat(keys, own, tlsNames.Keys(), ignored),
		CheckUndefined: connecttls.RefuseDemands,
		Validate: func(c connect.Config) error {
			if c.String("rabbitmq.security.protocol") == "SSL" {
				return nil
			}
			return tlsNames.Unused(c, useProtocol)
		},
	}
}

func checkShortString(text string) error {
	if len(text) > maxShortString {
		return fmt.Errorf("expected at most %d bytes", maxShortString)
	}
	return nil
}

// connection is a connection with one channel. It never reconnects: that is the worker's decision.
type connection struct {
	*amqp.Channel
	socket net.Conn
	conn   *amqp.Connection
	closed chan *amqp.Error // gets the reason why the channel was closed
}

// dial connects and calls prepare, both within the timeout.
func dial(ctx context.Context, env connect.Env, prepare func(*connection) error) (*connection, error) {
	config := env.Config
	if timeout := config.Millis("rabbitmq.connection.timeout.ms"); timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	socket, err := dialSocket(ctx, env)
	if err != nil {
		return nil, err
	}
	c := &connection{socket: socket}
	defer c.abortAfter(ctx)()
	credentials := amqp.PlainAuth{Username: config.String("rabbitmq.username"), Password: config.String("rabbitmq.password")}
	properties := amqp.NewConnectionProperties()
	properties.SetClientConnectionName(fmt.Sprintf("klamm-%s-%d", env.Name, env.Task))
	c.conn, err = amqp.Open(socket, amqp.Config{
		SASL:       []amqp.Authentication{&login{credentials, properties}},
		Vhost:      config.String("rabbitmq.virtual.host"),
		Heartbeat:  time.Duration(config.Int("rabbitmq.requested.heartbeat.seconds")) * time.Second,
		Locale:     "en_US",
		Properties: properties,
	})
	if err == nil {
		c.Channel, err = c.conn.Channel()
	}
	if err != nil {
		_ = socket.Close()
		if errors.Is(err, amqp.ErrCredentials) || errors.Is(err, amqp.ErrVhost) { // the library's guesses without an answer
			err = errors.New("the connection ended during the handshake")
		}
		return nil, serverError("connect to RabbitMQ", cmp.Or(ctx.Err(), err))
	}
	c.closed = c.NotifyClose(make(chan *amqp.Error, 1))
	if err := prepare(c); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func dialSocket(ctx context.Context, env connect.Env) (net.Conn, error) {
	port, open := "5672", new(net.Dialer).DialContext
	if env.Config.String("rabbitmq.security.protocol") == "SSL" {
		conf, err := tlsNames.Config(env)
		if err != nil {
			return nil, err
		}
		port, open = "5671", (&tls.Dialer{Config: conf}).DialContext
	}
	if configured := env.Config.String("rabbitmq.port"); configured != "" {
		port = configured
	}
	socket, err := open(ctx, "tcp", net.JoinHostPort(env.Config.String("rabbitmq.host"), port))
	return socket, serverError("connect to RabbitMQ", err)
}

// abortAfter closes the socket when ctx ends, unless stop is called first. Nothing else interrupts the library's calls.
func (c *connection) abortAfter(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, func() { _ = c.socket.Close() })
}

// reason returns why the channel was closed. It may be called once.
func (c *connection) reason() error {
	if err := <-c.closed; err != nil {
		return err
	}
	return amqp.ErrClosed
}

func (c *connection) close() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	defer c.abortAfter(ctx)()
	_ = c.Close() // the server delivers again what it has not heard about
	_ = c.conn.Close()
	_ = c.socket.Close()
}

// check connects and calls prepare.
func check(ctx context.Context, env connect.Env, prepare func(*connection) error) error {
	c, err := dial(ctx, env, prepare)
	if err == nil {
		c.close()
	}
	return err
}

// serverError marks an error as an outage, unless a person has to do something about it. A missing queue or exchange counts as an
// outage, because applications declare them when they start. It returns nil for nil.
func serverError(action string, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("%s: %w", action, err)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return err
	}

	e, ok := errors.AsType[*amqp.Error](err)
	if ok && (e.Code == amqp.AccessRefused || e.Code == amqp.NotAllowed && !strings.Contains(e.Reason, "connection limit")) {
		return err
	}
	return connect.Retriable(err)
}
