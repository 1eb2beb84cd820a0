// Package mqtt has a source and a sink for brokers of MQTT 3.1.1, with the class names and keys of Confluent's connectors.
package mqtt

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/eclipse/paho.mqtt.golang/packets"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
)

const (
	// protocolLevel is MQTT 3.1.1. Without it, the library answers each failure with an attempt in 3.1.
	protocolLevel = 4
	// disconnectMillis is how long the last acknowledgements may take to leave.
	disconnectMillis = 1000
	maxTopicBytes    = 65535
)

var tlsNames = connecttls.Names{Prefix: "mqtt.", Renamed: map[string]string{
	"ssl.truststore.location": "mqtt.ssl.trust.store.path",
	"ssl.truststore.password": "mqtt.ssl.trust.store.password",
	"ssl.keystore.location":   "mqtt.ssl.key.store.path",
	"ssl.keystore.password":   "mqtt.ssl.key.store.password",
}}

// schemes are the schemes of a broker's URI.
var schemes = map[string]struct {
	port string
	tls  bool
}{
	"tcp": {"1883", false}, "mqtt": {"1883", false}, "ws": {"80", false},
	"ssl": {"8883", true}, "mqtts": {"8883", true}, "wss": {"443", true},
}

func definition(class string, own ...connect.Key) connect.Definition {
	keys := []connect.Key{
		{Name: "mqtt.server.uri", Type: connect.KeyList, Required: true, Importance: connect.High,
			Doc: "The brokers, such as tcp://host:1883 or ssl://host:8883. They are tried in order."},
		{Name: "mqtt.username", Doc: "The user name."},
		{Name: "mqtt.password", Type: connect.KeyPassword, Doc: "The password."},
		{Name: "mqtt.qos", Type: connect.KeyInt, Default: "1", Values: []string{"0", "1", "2"},
			Doc: "The quality of service. 0 can lose messages."},
		{Name: "mqtt.connect.timeout.seconds", Type: connect.KeyInt, Default: "30", Validate: connect.AtLeast(1),
			Doc: "How long connecting, or the answer to a request, may take."},
		{Name: "mqtt.keepalive.interval.seconds", Type: connect.KeyInt, Default: "60", Validate: connect.AtLeast(0),
			Doc: "How often an idle connection is tested; 0 for never."},
		{Name: "klamm.mqtt.client.id", Doc: "The client id; by default, klamm- and the connector's name. A sink adds the task's number."},
	}
	return connect.Definition{
		Class:          class,
		Keys:           slices.Concat(keys, own, tlsNames.Keys(), connect.NoEffect("max.retry.time.ms")),
		CheckUndefined: connecttls.RefuseDemands,
		Validate: func(c connect.Config) error {
			_, err := servers(c)
			return err
		},
	}
}

func servers(c connect.Config) (list []*url.URL, _ error) {
	invalid := &connect.KeyError{Key: "mqtt.server.uri", Reason: "expected tcp://, ssl://, ws:// or wss://, a host and perhaps a port"}
	for _, text := range c.List("mqtt.server.uri") {
		u, err := url.Parse(text)
		if err != nil || u.Hostname() == "" {
			return nil, invalid
		}
		scheme, known := schemes[u.Scheme]
		if !known {
			return nil, invalid
		}
		if err := tlsNames.Unused(c, "use ssl:// or wss:// in mqtt.server.uri"); err != nil && !scheme.tls {
			return nil, err
		}
		if err := connecttls.RefuseQuery(u.RawQuery); err != nil && u.Scheme != "ws" && u.Scheme != "wss" { // those send it
			return nil, &connect.KeyError{Key: invalid.Key, Reason: err.Error()}
		}
		u.Host = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), scheme.port))
		list = append(list, u)
	}
	if len(list) == 0 {
		return nil, invalid
	}
	return list, nil
}

func clientID(env connect.Env) string {
	return cmp.Or(env.Config.String("klamm.mqtt.client.id"), "klamm-"+env.Name)
}

// session says how a connection introduces itself.
type session struct {
	clientID string
	clean    bool
	// receive gets the messages, in order. It is set before connecting, because a broker sends what it has queued at once.
	receive func(paho.Message)
}

// trialSession neither takes over a running task's session, nor leaves one behind.
func trialSession() session { return session{clientID: "klamm" + rand.Text()[:18], clean: true} }

// connection is one connection to a broker. It never reconnects: that is the worker's decision.
type connection struct {
	client  paho.Client
	timeout time.Duration
	lost    context.Context // ends, with the cause, when the connection does
	resumed bool            // the broker had a session for the client id
}

func dial(ctx context.Context, env connect.Env, s session) (*connection, error) {
	config := env.Config
	lost, lose := context.WithCancelCause(context.Background())
	c := &connection{timeout: time.Duration(config.Int("mqtt.connect.timeout.seconds")) * time.Second, lost: lost}
	o := paho.NewClientOptions().
		SetProtocolVersion(protocolLevel).
		SetClientID(s.clientID).
		SetCleanSession(s.clean).
		SetUsername(config.String("mqtt.username")).
		SetPassword(config.String("mqtt.password")).
		SetConnectTimeout(c.timeout).
		SetWriteTimeout(c.timeout).
		SetPingTimeout(c.timeout).
		SetKeepAlive(time.Duration(config.Int("mqtt.keepalive.interval.seconds")) * time.Second).
		SetAutoReconnect(false).
		SetAutoAckDisabled(true).
		SetConnectionLostHandler(func(_ paho.Client, err error) {
			lose(fmt.Errorf("the connection to the MQTT broker was lost: %w", err))
		})
	if s.receive != nil {
		o.SetDefaultPublishHandler(func(_ paho.Client, m paho.Message) { s.receive(m) })
	}
	var serversErr, tlsErr error
	o.Servers, serversErr = servers(config)
	o.TLSConfig, tlsErr = tlsNames.Config(env)
	if err := errors.Join(serversErr, tlsErr); err != nil {
		return nil, err
	}
	o.Dialer.Cancel = ctx.Done() //lint:ignore SA1019 the library takes no context
	c.client = paho.NewClient(o)
	token := c.client.Connect()
	select {
	case <-token.Done():
	case <-ctx.Done():
		c.close()
		return nil, ctx.Err()
	}
	if err := token.Error(); err != nil {
		return nil, connectError(err)
	}

	c.resumed = token.(*paho.ConnectToken).SessionPresent()
	return c, nil
}

func connectError(err error) error {
	err = fmt.Errorf("connect to the MQTT broker: %w", err)
	if errors.Is(err, packets.ErrorRefusedNotAuthorised) || errors.Is(err, packets.ErrorRefusedBadUsernameOrPassword) {
		return fmt.Errorf("%w; check mqtt.username and mqtt.password", err)
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	if !untrusted && (errors.Is(err, packets.ErrorNetworkError) || errors.Is(err, packets.ErrorRefusedServerUnavailable)) {
		return connect.Retriable(err)
	}
	return err
}

// await waits for the answer to a request.
func (c *connection) await(ctx context.Context, token paho.Token) error {
	select {
	case <-token.Done():
	case <-c.lost.Done():
		select {
		case <-token.Done(): // the answer came first
		default:
			return connect.Retriable(context.Cause(c.lost))
		}
	case <-time.After(c.timeout):
		return connect.Retriable(errors.New("the MQTT broker did not answer within mqtt.connect.timeout.seconds"))
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := token.Error(); err != nil {
		return connect.Retriable(fmt.Errorf("send to the MQTT broker: %w", err))
	}
	return nil
}

func (c *connection) close() { c.client.Disconnect(disconnectMillis) }

// check tries the login.
func check(ctx context.Context, env connect.Env) error {
	c, err := dial(ctx, env, trialSession())
	if err == nil {
		c.close()
	}
	return err
}

// isText reports whether text may be in a topic or a filter. Brokers close the connection otherwise (MQTT 3.1.1, section 1.5.3).
func isText(text string) bool {
	return text != "" && len(text) <= maxTopicBytes && utf8.ValidString(text) &&
		!strings.ContainsFunc(text, func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Noncharacter_Code_Point) })
}
