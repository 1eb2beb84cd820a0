package sasl

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/credentials"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// Ticketing says who gets Kerberos tickets, and for which service.
type Ticketing struct {
	// Principal and Keytab are who logs in to Kerberos, and the file with the key.
	Principal, Keytab string
	// Cache is a file with the ticket of somebody who has logged in already, which counts without a Keytab. If it is empty, the
	// environment variable KRB5CCNAME or the system's default names the file.
	Cache string
	// Service is the first part of the names of servers, such as kafka.
	Service string
}

// Tickets logs in to servers with GSSAPI. It keeps tickets until they end, so that servers stay within reach while the KDC is not. It is
// safe for concurrent use.
type Tickets struct {
	o    Ticketing
	turn chan *client.Client // has the client, or nil, unless somebody uses it
}

// NewTickets returns Tickets. It gets none before the first login.
func NewTickets(o Ticketing) *Tickets {
	t := &Tickets{o: o, turn: make(chan *client.Client, 1)}
	t.turn <- nil
	return t
}

// Forget makes the next login get new tickets. A server whose keys have changed refuses the old ones.
func (t *Tickets) Forget(ctx context.Context) {
	select {
	case c := <-t.turn:
		if c != nil {
			c.Destroy()
		}
		t.turn <- nil
	case <-ctx.Done():
	}
}

// Begin returns the client's side of a login at a server, and its first token.
func (t *Tickets) Begin(ctx context.Context, host string) (*GSSClient, []byte, error) {
	var c *client.Client
	select {
	case c = <-t.turn:
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	type result struct {
		g     *GSSClient
		token []byte
		err   error
	}
	done := make(chan result, 1)
	go func() { // the library cannot be stopped, but each of its attempts ends within seconds
		g, token, err := t.begin(&c, host)
		t.turn <- c
		done <- result{g, token, err}
	}()
	select {
	case r := <-done:
		return r.g, r.token, r.err
	case <-ctx.Done():
		return nil, nil, fmt.Errorf("getting a Kerberos ticket for %s/%s: %w", t.o.Service, host, ctx.Err())
	}
}

// begin does the work of Begin with the client in c. If its tickets have ended, it logs in to Kerberos again.
func (t *Tickets) begin(c **client.Client, host string) (g *GSSClient, token []byte, err error) {
	defer func() { // the library panics when it reads a damaged file of tickets
		if r := recover(); r != nil {
			err = fmt.Errorf("the Kerberos ticket for %s/%s: %v", t.o.Service, host, r)
		}
	}()
	for old := *c; ; old = nil {
		if *c = old; old == nil {
			if *c, err = t.login(); err != nil {
				return nil, nil, err
			}
		}
		ticket, key, err := (*c).GetServiceTicket(t.o.Service + "/" + host)
		if err == nil {
			return newGSSClient(ticket, key, (*c).Credentials, time.Now())
		}
		(*c).Destroy()
		if *c = nil; old == nil {
			return nil, nil, fmt.Errorf("there is no Kerberos ticket for %s/%s: %w", t.o.Service, host, err)
		}
	}
}

// login logs in to Kerberos.
func (t *Tickets) login() (*client.Client, error) {
	conf, err := kerberosConfig()
	if err != nil {
		return nil, err
	}
	if t.o.Keytab == "" {
		name := strings.TrimPrefix(cmp.Or(t.o.Cache, os.Getenv("KRB5CCNAME"), fmt.Sprintf("/tmp/krb5cc_%d", os.Getuid())), "FILE:")
		cache, err := credentials.LoadCCache(name)
		if err != nil {
			return nil, fmt.Errorf("there is no Kerberos ticket in %s; log in with kinit, or name a keytab: %w", name, err)
		}
		findKDC(conf.LibDefaults.DefaultRealm, conf)
		c, err := client.NewFromCCache(cache, conf, client.DisablePAFXFAST(true))
		if err == nil {
			err = c.AffirmLogin()
		}
		if err != nil {
			return nil, fmt.Errorf("the Kerberos ticket in %s cannot be used; log in with kinit: %w", name, err)
		}
		return c, nil
	}
	if t.o.Principal == "" {
		return nil, fmt.Errorf("it is not said whose key in the keytab %s to use; name the principal", t.o.Keytab)
	}
	keys, err := loadKeytab(t.o.Keytab)
	if err != nil {
		return nil, fmt.Errorf("the keytab %s: %w", t.o.Keytab, err)
	}
	name, realm, _ := strings.Cut(t.o.Principal, "@")
	realm = cmp.Or(realm, conf.LibDefaults.DefaultRealm)
	findKDC(realm, conf)
	c := client.NewWithKeytab(name, realm, keys, conf, client.DisablePAFXFAST(true))
	if err := c.Login(); err != nil {
		return nil, fmt.Errorf("%s@%s cannot log in to Kerberos with %s: %w", name, realm, t.o.Keytab, err)
	}
	return c, nil
}

// GSSClient is the client's side of a GSSAPI exchange.
type GSSClient struct {
	key   kerberosKey
	sent  time.Time // when the request was sent, which the server has to repeat
	step  func(reply []byte) ([]byte, bool, error)
	flags byte // of the server's messages
}

func newGSSClient(ticket messages.Ticket, key types.EncryptionKey, who *credentials.Credentials, now time.Time) (*GSSClient, []byte, error) {
	if _, err := cipherOf(kerberosKey{key.KeyType, key.KeyValue}); err != nil {
		return nil, nil, err
	}
	a, err := types.NewAuthenticator(who.Domain(), who.CName())
	if err != nil {
		return nil, nil, err
	}
	now = now.UTC().Truncate(time.Microsecond)
	a.CTime, a.Cusec = now.Truncate(time.Second), now.Nanosecond()/1000
	a.Cksum = types.Checksum{CksumType: gssChecksum, Checksum: make([]byte, 24)}
	binary.LittleEndian.PutUint32(a.Cksum.Checksum, 16)
	a.Cksum.Checksum[20] = flagMutual
	q, err := messages.NewAPReq(ticket, key, a)
	if err != nil {
		return nil, nil, err
	}
	types.SetFlag(&q.APOptions, flags.APOptionMutualRequired)
	message, err := q.Marshal()
	if err != nil {
		return nil, nil, err
	}
	g := &GSSClient{key: kerberosKey{key.KeyType, key.KeyValue}, sent: now, flags: byServer}
	g.step = g.proof
	return g, frame(message, tokenRequest), nil
}

// Next takes the server's reply, and returns the next token. The login is complete once the server has accepted the last one.
func (g *GSSClient) Next(reply []byte) (token []byte, last bool, err error) { return g.step(reply) }

// proof takes the server's proof that it has its key.
func (g *GSSClient) proof(reply []byte) ([]byte, bool, error) {
	message, err := unframe(reply, tokenReply)
	if err != nil {
		return nil, false, err
	}
	var r apReply
	if err := unmarshal(message, &r, 15); err != nil {
		return nil, false, err
	}
	var secret apReplySecret
	if err := decrypt(r.Secret.Cipher, g.key, useReply, &secret, 27); err != nil {
		return nil, false, err
	}
	if !secret.Time.Add(time.Duration(secret.Micros) * time.Microsecond).Equal(g.sent) {
		return nil, false, errors.New("the server repeats an older reply")
	}
	if len(secret.Key.Value) > 0 {
		if _, err := cipherOf(secret.Key); err != nil {
			return nil, false, err
		}
		g.key = secret.Key
		g.flags |= withServersKey
	}
	g.step = g.choose
	return []byte{}, false, nil
}

// choose takes the security layers that the server offers, and chooses none.
func (g *GSSClient) choose(reply []byte) ([]byte, bool, error) {
	offer, err := unwrap(reply, g.key, g.flags, useFromServer)
	if err != nil {
		return nil, false, err
	}
	if len(offer) < 4 || offer[0]&noLayer == 0 {
		return nil, false, errors.New("the server asks for a security layer, which Kafka does not have")
	}
	token, err := wrap([]byte{noLayer, 0, 0, 0}, g.key, g.flags&^byServer, useFromClient, 0)
	return token, true, err
}
