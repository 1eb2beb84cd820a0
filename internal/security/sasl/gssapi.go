package sasl

import (
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/types"
)

// GSSAPI is the name of the mechanism with which clients show a Kerberos ticket (RFC 4752, RFC 4121).
const GSSAPI = "GSSAPI"

// The messages of RFC 4120, as far as they are needed here.
type (
	apRequest struct {
		Version       int            `asn1:"explicit,tag:0"`
		Type          int            `asn1:"explicit,tag:1"`
		Options       asn1.BitString `asn1:"explicit,tag:2"`
		Ticket        asn1.RawValue  `asn1:"explicit,tag:3"`
		Authenticator encrypted      `asn1:"explicit,tag:4"`
	}
	encrypted struct {
		Type       int32  `asn1:"explicit,tag:0"`
		KeyVersion int64  `asn1:"explicit,optional,tag:1"`
		Cipher     []byte `asn1:"explicit,tag:2"`
	}
	kerberosName struct {
		Type  int32    `asn1:"explicit,tag:0"`
		Parts []string `asn1:"explicit,tag:1"`
	}
	kerberosKey struct {
		Type  int32  `asn1:"explicit,tag:0"`
		Value []byte `asn1:"explicit,tag:1"`
	}
	ticket struct {
		Version int          `asn1:"explicit,tag:0"`
		Realm   string       `asn1:"explicit,tag:1"`
		Service kerberosName `asn1:"explicit,tag:2"`
		Secret  encrypted    `asn1:"explicit,tag:3"`
	}
	ticketSecret struct { // addresses and authorization data follow, which Java does not check either
		Flags     asn1.BitString `asn1:"explicit,tag:0"`
		Key       kerberosKey    `asn1:"explicit,tag:1"`
		Realm     string         `asn1:"explicit,tag:2"`
		Client    kerberosName   `asn1:"explicit,tag:3"`
		Transited asn1.RawValue  `asn1:"explicit,tag:4"`
		LoggedIn  time.Time      `asn1:"generalized,explicit,tag:5"`
		Begins    time.Time      `asn1:"generalized,explicit,optional,tag:6"`
		Ends      time.Time      `asn1:"generalized,explicit,tag:7"`
	}
	authenticator struct {
		Version  int          `asn1:"explicit,tag:0"`
		Realm    string       `asn1:"explicit,tag:1"`
		Client   kerberosName `asn1:"explicit,tag:2"`
		Checksum kerberosKey  `asn1:"explicit,optional,tag:3"` // it has the fields of a key
		Micros   int          `asn1:"explicit,tag:4"`
		Time     time.Time    `asn1:"generalized,explicit,tag:5"`
		Key      kerberosKey  `asn1:"explicit,optional,tag:6"`
		Sequence int64        `asn1:"explicit,optional,tag:7"`
	}
	apReply struct {
		Version int       `asn1:"explicit,tag:0"`
		Type    int       `asn1:"explicit,tag:1"`
		Secret  encrypted `asn1:"explicit,tag:2"`
	}
	apReplySecret struct {
		Time     time.Time   `asn1:"generalized,explicit,tag:0"`
		Micros   int         `asn1:"explicit,tag:1"`
		Key      kerberosKey `asn1:"explicit,optional,tag:2"`
		Sequence int64       `asn1:"explicit,optional,tag:3"`
	}
)

// Numbers of RFC 4120 and RFC 4121.
const (
	useTicket        = 2 // what keys are used for
	useAuthenticator = 11
	useReply         = 12
	useFromServer    = 22
	useFromClient    = 24

	tokenRequest = 0x0100 // kinds of tokens
	tokenReply   = 0x0200

	flagInvalid = 7      // of a ticket
	gssChecksum = 0x8003 // the kind of checksum that has the flags of GSS
	flagMutual  = 2      // the client wants a proof that the server has its key
	noLayer     = 1      // the messages after the login are not protected

	byServer       = 1 // flags of a wrapped message
	isEncrypted    = 2
	withServersKey = 4
	wrapHeader     = 16 // the size of its header
	blockSize      = 16 // of AES
)

// kerberosOID is the object identifier of Kerberos among the mechanisms of GSS.
var kerberosOID = asn1.ObjectIdentifier{1, 2, 840, 113554, 1, 2, 2}

// gssServer is the server's side of a GSSAPI exchange.
type gssServer struct {
	service *service
	random  []byte // for the key of this connection
	step    func(token []byte, now time.Time) ([]byte, *Identity, error)

	key      kerberosKey
	flags    byte // of the server's messages
	sequence uint64
	who      *Identity
}

// next implements mechanism.
func (g *gssServer) next(token []byte, now time.Time) ([]byte, *Identity, error) {
	if g.step == nil {
		g.step = g.request
	}
	return g.step(token, now)
}

// request takes the client's ticket. The reply proves that this is the right server, if the client asks for it.
func (g *gssServer) request(token []byte, now time.Time) ([]byte, *Identity, error) {
	message, err := unframe(token, tokenRequest)
	if err != nil {
		return nil, nil, err
	}
	ticket, a, err := g.service.open(message, now)
	if err != nil {
		return nil, nil, err
	}
	principal, err := g.service.names.Principal(ticket.Client.Parts, ticket.Realm)
	if err != nil {
		return nil, nil, refusal("%v", err)
	}
	g.who = &Identity{Principal: principal}
	g.key, g.flags, g.sequence = ticket.Key, byServer, uint64(uint32(a.Sequence))
	if len(a.Key.Value) > 0 {
		if _, err := cipherOf(a.Key); err != nil {
			return nil, nil, err
		}
		g.key = a.Key
	}
	if a.Checksum.Type != gssChecksum || len(a.Checksum.Value) < 24 {
		return nil, nil, errors.New("the client's request has no GSS checksum")
	}
	if a.Checksum.Value[20]&flagMutual == 0 {
		return g.offer()
	}
	// A key that is new for each connection makes recorded messages useless.
	g.key = kerberosKey{g.key.Type, g.random[:len(g.key.Value)]}
	g.flags |= withServersKey
	secret, err := marshal(apReplySecret{a.Time, a.Micros, g.key, int64(g.sequence)}, 27)
	if err != nil {
		return nil, nil, err
	}
	sealed, err := crypto.GetEncryptedData(secret, types.EncryptionKey{KeyType: ticket.Key.Type, KeyValue: ticket.Key.Value}, useReply, 0)
	if err != nil {
		return nil, nil, err
	}
	reply, err := marshal(apReply{5, 15, encrypted{Type: sealed.EType, Cipher: sealed.Cipher}}, 15)
	if err != nil {
		return nil, nil, err
	}
	g.step = func(token []byte, _ time.Time) ([]byte, *Identity, error) {
		if len(token) > 0 {
			return nil, nil, fmt.Errorf("the client sent %d bytes instead of an empty token", len(token))
		}
		return g.offer()
	}
	return frame(reply, tokenReply), nil, nil
}

// offer tells the client that there is no security layer. The answer is the end of the login.
func (g *gssServer) offer() ([]byte, *Identity, error) {
	g.step = g.choice
	token, err := wrap([]byte{noLayer, 0, 0, 0}, g.key, g.flags, useFromServer, g.sequence)
	return token, nil, err
}

// choice takes the security layer that the client has chosen, and the name of whom it wants to be. As in Kafka, that name means nothing:
// kafka-python sends the name of the service, and everybody is who the ticket says.
func (g *gssServer) choice(token []byte, _ time.Time) ([]byte, *Identity, error) {
	message, err := unwrap(token, g.key, g.flags&^byServer, useFromClient)
	switch {
	case err != nil:
		return nil, nil, err
	case len(message) < 4:
		return nil, nil, errors.New("the message about the security layer is too short")
	case message[0]&noLayer == 0:
		return nil, nil, refusal("the client asks for a security layer of SASL, which Kafka does not have; use TLS")
	}
	return []byte{}, g.who, nil
}

// open returns what a request of a client says, if the ticket in it is for this service and valid now.
func (s *service) open(message []byte, now time.Time) (*ticketSecret, *authenticator, error) {
	var q apRequest
	if err := unmarshal(message, &q, 14); err != nil {
		return nil, nil, fmt.Errorf("the client's Kerberos request cannot be read: %w", err)
	}
	var t ticket
	if err := unmarshal(q.Ticket.Bytes, &t, 1); err != nil {
		return nil, nil, fmt.Errorf("the client's Kerberos ticket cannot be read: %w", err)
	}
	var secret ticketSecret
	key, err := s.key(t.Secret)
	if err == nil && decrypt(t.Secret.Cipher, key, useTicket, &secret, 3) != nil {
		err = fmt.Errorf("the key in %s does not open it; export the keytab again", s.keytab)
	}
	if name := strings.Join(t.Service.Parts, "/") + "@" + t.Realm; err != nil && name != s.principal { // another name for the same key is fine
		return nil, nil, fmt.Errorf("the client has a ticket for %.200q, but this node is %s; check sasl.kerberos.service.name and the host name in the client's configuration", name, s.principal)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("the client has a ticket for %s: %w", s.principal, err)
	}
	client := strings.Join(secret.Client.Parts, "/") + "@" + secret.Realm
	var a authenticator
	if err := decrypt(q.Authenticator.Cipher, secret.Key, useAuthenticator, &a, 2); err != nil {
		return nil, nil, fmt.Errorf("the request with the ticket of %q: %w", client, err)
	}
	begins := secret.Begins
	if begins.IsZero() {
		begins = secret.LoggedIn
	}
	sent := a.Time.Add(time.Duration(a.Micros) * time.Microsecond)
	switch {
	case !utf8.ValidString(client):
		return nil, nil, fmt.Errorf("the name %q in the ticket is not valid UTF-8", client)
	case a.Realm != secret.Realm || !slices.Equal(a.Client.Parts, secret.Client.Parts):
		return nil, nil, fmt.Errorf("somebody else shows the ticket of %q", client)
	case now.After(secret.Ends.Add(s.skew)):
		return nil, nil, fmt.Errorf("the ticket of %q ended at %s; the client has to log in to Kerberos again", client, secret.Ends.Format(time.RFC3339))
	case begins.After(now.Add(s.skew)) || secret.Flags.At(flagInvalid) == 1:
		return nil, nil, fmt.Errorf("the ticket of %q is not valid before %s; %w", client, begins.Format(time.RFC3339), ErrLater)
	case sent.Sub(now).Abs() > s.skew:
		return nil, nil, fmt.Errorf("the clocks of %q and of this node differ by %s; set them by NTP, or raise clockskew in krb5.conf", client, sent.Sub(now).Abs().Round(time.Second))
	case !s.seen.add(q.Authenticator.Cipher, now, 2*s.skew):
		return nil, nil, fmt.Errorf("somebody has recorded a request of %q and repeats it, or this node gets too many; %w", client, ErrLater)
	}
	return &secret, &a, nil
}

// cipherOf checks a key. RC4 and DES are not accepted, because they can be broken.
func cipherOf(k kerberosKey) (hash int, err error) {
	switch k.Type {
	case 17, 18, 19, 20:
	default:
		return 0, fmt.Errorf("encryption type %d is obsolete or unknown; let the KDC use AES", k.Type)
	}
	e, err := crypto.GetEtype(k.Type)
	if err != nil {
		return 0, err
	}
	size := 16
	if k.Type == 18 || k.Type == 20 {
		size = 32
	}
	if len(k.Value) != size {
		return 0, fmt.Errorf("a key of encryption type %d has %d bytes instead of %d", k.Type, len(k.Value), size)
	}
	return e.GetHMACBitLength() / 8, nil
}

// decrypt reads an encrypted message with an application tag.
func decrypt(sealed []byte, key kerberosKey, use uint32, into any, tag int) error {
	hash, err := cipherOf(key)
	if err != nil {
		return err
	}
	if len(sealed) < blockSize+hash {
		return errors.New("an encrypted part is too short")
	}
	plain, err := crypto.DecryptMessage(sealed, types.EncryptionKey{KeyType: key.Type, KeyValue: key.Value}, use)
	if err != nil {
		return err
	}
	return unmarshal(plain, into, tag)
}

// unmarshal reads a Kerberos message with the given tag.
func unmarshal(message []byte, into any, tag int) error {
	_, err := asn1.UnmarshalWithParams(message, into, fmt.Sprintf("application,explicit,tag:%d", tag))
	return err
}

// marshal writes a Kerberos message with the given tag.
func marshal(message any, tag int) ([]byte, error) {
	return asn1.MarshalWithParams(message, fmt.Sprintf("application,explicit,tag:%d", tag))
}

// unframe returns the message in the first token of GSS (RFC 2743, section 3.1).
func unframe(token []byte, id uint16) ([]byte, error) {
	var outer asn1.RawValue
	if rest, err := asn1.Unmarshal(token, &outer); err != nil || len(rest) > 0 || outer.Class != asn1.ClassApplication || outer.Tag != 0 {
		return nil, errors.New("the first token is not one of GSSAPI")
	}
	var mechanism asn1.ObjectIdentifier
	message, err := asn1.Unmarshal(outer.Bytes, &mechanism)
	if err != nil || !mechanism.Equal(kerberosOID) {
		return nil, fmt.Errorf("the first token is for the GSS mechanism %v instead of Kerberos", mechanism)
	}
	if len(message) < 2 || binary.BigEndian.Uint16(message) != id {
		return nil, errors.New("the first token has another Kerberos message than expected")
	}
	return message[2:], nil
}

// frame returns a message as a token of GSS.
func frame(message []byte, id uint16) []byte {
	oid, _ := asn1.Marshal(kerberosOID)
	token, _ := asn1.Marshal(asn1.RawValue{Class: asn1.ClassApplication, IsCompound: true, Bytes: append(binary.BigEndian.AppendUint16(oid, id), message...)})
	return token
}

// wrap returns a message with a checksum (RFC 4121, section 4.2.6.2).
func wrap(message []byte, key kerberosKey, flags byte, use uint32, sequence uint64) ([]byte, error) {
	header := binary.BigEndian.AppendUint64([]byte{5, 4, flags, 0xff, 0, 0, 0, 0}, sequence)
	e, err := crypto.GetEtype(key.Type)
	if err != nil {
		return nil, err
	}
	sum, err := e.GetChecksumHash(key.Value, slices.Concat(message, header), use)
	if err != nil {
		return nil, err
	}
	binary.BigEndian.PutUint16(header[4:], uint16(len(sum)))
	return slices.Concat(header, message, sum), nil
}

// unwrap returns a message that has a valid checksum. Its sequence number is not checked: there is only one such message, and some
// clients do not count.
func unwrap(token []byte, key kerberosKey, flags byte, use uint32) ([]byte, error) {
	if len(token) < wrapHeader || token[0] != 5 || token[1] != 4 || token[2]&isEncrypted != 0 || token[2]&(byServer|withServersKey) != flags {
		return nil, errors.New("the message about the security layer is not wrapped, or encrypted")
	}
	sum, rotated := int(binary.BigEndian.Uint16(token[4:])), int(binary.BigEndian.Uint16(token[6:]))
	body := token[wrapHeader:]
	if sum > len(body) {
		return nil, errors.New("the message about the security layer is too short")
	}
	if len(body) > 0 {
		rotated %= len(body)
		body = slices.Concat(body[rotated:], body[:rotated])
	}
	message := body[:len(body)-sum]
	header := slices.Clone(token[:wrapHeader])
	clear(header[4:8])
	e, err := crypto.GetEtype(key.Type)
	if err != nil {
		return nil, err
	}
	if !e.VerifyChecksum(key.Value, slices.Concat(message, header), body[len(message):], use) {
		return nil, errors.New("the checksum of the message about the security layer is wrong")
	}
	return message, nil
}
