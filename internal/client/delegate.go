package client

import (
	"context"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
)

// As returns a copy of a configuration without a login that acts for somebody else: it logs in to brokers with a mechanism, and
// to HTTP servers with the present value of an Authorization header. Unlike properties, these credentials
// cannot refer to a file or a command.
func (c *Config) As(mechanism sasl.Mechanism, authorization func() string) *Config {
	other := *c
	other.opts, other.authorization = append(slices.Clip(c.opts), kgo.SASL(mechanism)), authorization
	other.values = maps.Clone(c.values)
	other.values["security.protocol"] = "SASL_" + strings.ToUpper(c.values["security.protocol"])
	return &other
}

// UseDialer makes all connections to brokers and registries with dial, which replaces the network and TLS.
func (c *Config) UseDialer(dial func(ctx context.Context, network, addr string) (net.Conn, error)) {
	c.network = dial
	c.opts = append(slices.Clip(c.opts), kgo.Dialer(dial))
}

// Transport returns how the configuration connects and logs in, for a library that takes no options of franz-go. mechanism may be nil.
func (c *Config) Transport() (dial func(ctx context.Context, network, addr string) (net.Conn, error), mechanism sasl.Mechanism, err error) {
	// The library reveals both only through a client. This one never connects.
	model, err := kgo.NewClient(c.opts...)
	if err != nil {
		return nil, nil, err
	}
	defer model.Close()
	if mechanisms, _ := model.OptValue(kgo.SASL).([]sasl.Mechanism); len(mechanisms) > 0 {
		mechanism = mechanisms[0]
	}
	return model.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error)), mechanism, nil
}

// Protocol reports what security.protocol consists of.
func (c *Config) Protocol() (usesTLS, usesSASL bool) {
	return c.encrypted(), strings.HasPrefix(strings.ToUpper(c.values["security.protocol"]), "SASL_")
}
