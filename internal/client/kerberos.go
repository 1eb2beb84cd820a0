package client

import (
	"cmp"
	"context"
	logins "github.com/klamm/klamm/internal/security/sasl"
	"github.com/twmb/franz-go/pkg/sasl"
	"net"
	"strings"
)

// kerberos logs in to brokers with Kerberos tickets. It is a sasl.Mechanism.
type kerberos struct{ tickets *logins.Tickets }

// kerberos returns the GSSAPI mechanism. It uses the ticket from kinit, or a keytab. The properties have the names that the Java client and
// librdkafka give them.
func (c *Config) kerberos() sasl.Mechanism {
	o := logins.Ticketing{Principal: c.values["sasl.kerberos.principal"], Keytab: c.values["sasl.kerberos.keytab"], Service: c.values["sasl.kerberos.service.name"]}
	for option, field := range map[string]*string{"principal": &o.Principal, "keyTab": &o.Keytab, "ticketCache": &o.Cache, "serviceName": &o.Service} {
		if v, ok := jaasValue(c.values["sasl.jaas.config"], option); ok {
			*field = v
		}
	}
	o.Keytab = strings.TrimPrefix(o.Keytab, "FILE:")
	o.Service = cmp.Or(o.Service, "kafka")
	return kerberos{logins.NewTickets(o)}
}

// Name implements sasl.Mechanism.
func (kerberos) Name() string { return logins.GSSAPI }

// Authenticate implements sasl.Mechanism.
func (k kerberos) Authenticate(ctx context.Context, addr string) (sasl.Session, []byte, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		host = addr
	}
	g, token, err := k.tickets.Begin(ctx, host)
	return kerberosSession{g}, token, err
}

// kerberosSession is one login. It is a sasl.Session.
type kerberosSession struct{ g *logins.GSSClient }

// Challenge implements sasl.Session.
func (s kerberosSession) Challenge(reply []byte) (bool, []byte, error) {
	token, last, err := s.g.Next(reply)
	return last, token, err
}
