package sasl

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/credentials"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/testing/mutate"
)

const realm = "EXAMPLE.COM"

var ticketTime = time.Date(2026, 3, 1, 12, 0, 0, 123456000, time.UTC)

// kdc has the keys of a service, and gives tickets for it.
type kdc struct {
	keys    *keytab.Keytab
	file    string
	service string
}

// newKDC writes a keytab for kafka/localhost with keys of one version.
func newKDC(t testing.TB, version uint8, kinds ...int32) *kdc {
	t.Helper()
	k := &kdc{service: "kafka/localhost", file: filepath.Join(t.TempDir(), "keytab")}
	k.replace(t, "secret", version, kinds...)
	return k
}

func (k *kdc) replace(t testing.TB, password string, version uint8, kinds ...int32) {
	t.Helper()
	k.keys = keytab.New()
	for _, kind := range kinds {
		if err := k.keys.AddEntry(k.service, realm, password, ticketTime, version, kind); err != nil {
			t.Fatal(err)
		}
	}
	text, err := k.keys.Marshal()
	if err == nil {
		err = os.WriteFile(k.file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// server returns the server's side.
func (k *kdc) server(t testing.TB) *service {
	t.Helper()
	names, err := auth.ParseShortNames([]string{"RULE:[2:$1-$2](.*-admin)", "DEFAULT"}, realm)
	if err != nil {
		t.Fatal(err)
	}
	s, err := newService(Kerberos{Principal: "kafka/localhost@" + realm, Keytab: k.file, Names: names, Skew: 5 * time.Minute}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// ticket returns a ticket for kafka/localhost that lasts for ten hours.
func (k *kdc) ticket(t testing.TB, client string, begins time.Time, version int, kind int32) (messages.Ticket, types.EncryptionKey) {
	t.Helper()
	ticket, key, err := messages.NewTicket(types.NewPrincipalName(1, client), realm, types.NewPrincipalName(1, k.service), realm, types.NewKrbFlags(), k.keys, kind, version, begins, begins, begins.Add(10*time.Hour), begins.Add(10*time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	return ticket, key
}

// shown returns the client's side with such a ticket, and its first token.
func (k *kdc) shown(t testing.TB, client string, begins, now time.Time, kind int32) (*GSSClient, []byte) {
	t.Helper()
	ticket, key := k.ticket(t, client, begins, int(k.keys.Entries[0].KVNO), kind)
	g, token, err := newGSSClient(ticket, key, credentials.New(client, realm), now)
	if err != nil {
		t.Fatal(err)
	}
	return g, token
}

// converse runs a login to its end.
func converse(t testing.TB, m mechanism, c *GSSClient, token []byte) (*Identity, error) {
	t.Helper()
	for last := false; ; {
		reply, who, err := m.next(token, ticketTime)
		if err != nil || last {
			return who, err
		}
		if token, last, err = c.Next(reply); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTicketsLogIn(t *testing.T) {
	k := newKDC(t, 3, 17, 18, 19)
	s := k.server(t)
	for client, want := range map[string]string{"alice": "alice", "alice/host": "alice", "alice/admin": "alice-admin"} {
		for _, kind := range []int32{17, 18, 19} {
			c, token := k.shown(t, client, ticketTime.Add(-time.Hour), ticketTime, kind)
			if who, err := converse(t, &gssServer{service: s, random: make([]byte, 32)}, c, token); err != nil || who == nil || who.Principal.String() != "User:"+want {
				t.Errorf("%s with encryption %d: %+v, %v; want %s", client, kind, who, err, want)
			}
		}
	}
}

// franz-go and other clients of gokrb5 want no proof of the server, but have a key of their own.
func TestTicketsLogInWithoutProofOfTheServer(t *testing.T) {
	k := newKDC(t, 1, 18)
	for _, own := range []bool{false, true} {
		ticket, key := k.ticket(t, "alice", ticketTime, 1, 18)
		a, err := types.NewAuthenticator(realm, types.NewPrincipalName(1, "alice"))
		if err != nil {
			t.Fatal(err)
		}
		a.CTime, a.Cusec, a.SeqNumber = ticketTime, 0, -5
		a.Cksum = types.Checksum{CksumType: gssChecksum, Checksum: make([]byte, 24)}
		used := kerberosKey{key.KeyType, key.KeyValue}
		if own {
			if err := a.GenerateSeqNumberAndSubKey(17, 16); err != nil {
				t.Fatal(err)
			}
			used = kerberosKey{a.SubKey.KeyType, a.SubKey.KeyValue}
		}
		q, err := messages.NewAPReq(ticket, key, a)
		if err != nil {
			t.Fatal(err)
		}
		message, err := q.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		g := &GSSClient{key: used, flags: byServer}
		g.step = g.choose
		if who, err := converse(t, &gssServer{service: k.server(t)}, g, frame(message, tokenRequest)); err != nil || who == nil || who.Principal.Name != "alice" {
			t.Errorf("with a key of its own %v: %+v, %v", own, who, err)
		}
	}
}

func TestTicketsAreRefusedWithAReason(t *testing.T) {
	k := newKDC(t, 3, 17, 18)
	s := k.server(t)
	other := newKDC(t, 3, 18, 19)
	other.replace(t, "other", 3, 18, 19)
	older := newKDC(t, 2, 18)
	others := newKDC(t, 3, 18)
	others.service = "kafka/other"
	others.replace(t, "other", 3, 18)
	for name, test := range map[string]struct {
		from        *kdc
		client      string
		begins, now time.Time
		kind        int32
		want        string
		later       bool
	}{
		"an expired ticket":         {k, "alice", ticketTime.Add(-11 * time.Hour), ticketTime, 18, "ended at 2026-03-01T11:00:00Z", false},
		"a ticket for tomorrow":     {k, "alice", ticketTime.Add(24 * time.Hour), ticketTime, 18, "not valid before", true},
		"a wrong clock":             {k, "alice", ticketTime, ticketTime.Add(6 * time.Minute), 18, "differ by 6m0s", false},
		"an older key":              {older, "alice", ticketTime, ticketTime, 18, "needs version 2 of the key, and " + k.file + " has [3]", false},
		"a key of another kind":     {other, "alice", ticketTime, ticketTime, 19, "encrypted with type 19", false},
		"a key that was not ours":   {other, "alice", ticketTime, ticketTime, 18, "does not open it", false},
		"a ticket for others":       {others, "alice", ticketTime, ticketTime, 18, "this node is kafka/localhost@EXAMPLE.COM; check sasl.kerberos.service.name", false},
		"a name that no rule takes": {k, "a/b/c", ticketTime, ticketTime, 18, "has 3 parts", false},
	} {
		_, token := test.from.shown(t, test.client, test.begins, test.now, test.kind)
		_, who, err := (&gssServer{service: s, random: make([]byte, 32)}).next(token, ticketTime)
		if who != nil || err == nil || !strings.Contains(err.Error(), test.want) || errors.Is(err, ErrLater) != test.later {
			t.Errorf("%s: %v, %v; want %q", name, who, err, test.want)
		}
	}
}

func TestARecordedLoginIsUseless(t *testing.T) {
	k := newKDC(t, 3, 18)
	s := k.server(t)
	_, token := k.shown(t, "alice", ticketTime, ticketTime, 18)
	for _, test := range []struct {
		at time.Duration
		ok bool
	}{{0, true}, {0, false}, {4 * time.Minute, false}} {
		_, _, err := (&gssServer{service: s, random: make([]byte, 32)}).next(token, ticketTime.Add(test.at))
		if test.ok != (err == nil) || !test.ok && !errors.Is(err, ErrLater) {
			t.Errorf("after %s: %v", test.at, err)
		}
	}
}

func TestKeytabIsReadAgainWhenItChanges(t *testing.T) {
	k := newKDC(t, 1, 18)
	s := k.server(t)
	works := func() error {
		s.looked = time.Time{}
		_, token := k.shown(t, "alice", ticketTime, ticketTime, 18)
		_, _, err := (&gssServer{service: s, random: make([]byte, 32)}).next(token, ticketTime)
		return err
	}
	k.replace(t, "new", 2, 17, 18)
	if err := works(); err != nil {
		t.Error(err)
	}
	if err := os.WriteFile(k.file, []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := works(); err != nil {
		t.Errorf("the last keys are not used: %v", err)
	}
}

func TestUselessKeytabsAreRefused(t *testing.T) {
	k := newKDC(t, 1, 23)
	for principal, want := range map[string]string{"kafka/localhost": "let the KDC create keys for AES", "kafka/other": "klist -k"} {
		if _, err := newService(Kerberos{Principal: principal + "@" + realm, Keytab: k.file}, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", principal, err)
		}
	}
}

func TestErrorsDoNotQuoteKeys(t *testing.T) {
	k := newKDC(t, 1, 18)
	text, err := os.ReadFile(k.file)
	if err == nil {
		err = os.WriteFile(k.file, text[:len(text)-1], 0o600) // somebody is writing the file
	}
	if err != nil {
		t.Fatal(err)
	}
	_, err = newService(Kerberos{Principal: "kafka/localhost@" + realm, Keytab: k.file}, nil)
	_, err2 := NewTickets(Ticketing{Principal: "kafka/localhost@" + realm, Keytab: k.file}).login()
	for _, err := range []error{err, err2} {
		if err == nil || strings.Contains(err.Error(), string(k.keys.Entries[0].Key.KeyValue[:8])) || !strings.Contains(err.Error(), "damaged") {
			t.Errorf("%q", err)
		}
	}
}

// Anybody may send tokens. What is encrypted in them can only come from the KDC and from its users, but these are not all friends.
func FuzzTickets(f *testing.F) {
	k := newKDC(f, 1, 18)
	s := k.server(f)
	key := k.keys.Entries[0].Key
	session := types.EncryptionKey{KeyType: 18, KeyValue: make([]byte, 32)}
	ticket, sessionKey := k.ticket(f, "alice", ticketTime, 1, 18)
	secret, err := crypto.DecryptEncPart(ticket.EncPart, key, useTicket)
	if err != nil {
		f.Fatal(err)
	}
	copy(secret[strings.Index(string(secret), string(sessionKey.KeyValue)):], session.KeyValue)
	a, err := types.NewAuthenticator(realm, types.NewPrincipalName(1, "alice"))
	if err != nil {
		f.Fatal(err)
	}
	a.CTime, a.Cusec, a.Cksum = ticketTime, 0, types.Checksum{CksumType: gssChecksum, Checksum: make([]byte, 24)}
	proof, err := a.Marshal()
	if err != nil {
		f.Fatal(err)
	}
	choice, err := wrap([]byte{noLayer, 0, 0, 0}, kerberosKey{18, session.KeyValue}, 0, useFromClient, 0)
	if err != nil {
		f.Fatal(err)
	}
	_, whole := k.shown(f, "alice", ticketTime, ticketTime, 18)
	mutate.Add(f, 300, whole, secret, proof, choice)
	f.Fuzz(func(t *testing.T, first, secret, proof, second []byte) {
		g := &gssServer{service: s, random: make([]byte, 32)}
		if _, _, err := g.next(first, ticketTime); err == nil {
			if _, who, err := g.next(second, ticketTime); err == nil && who != nil {
				t.Error("logged in without knowing a key")
			}
		}
		sealed, err := crypto.GetEncryptedData(secret, key, useTicket, 1)
		if err != nil {
			return
		}
		shown, err := crypto.GetEncryptedData(proof, session, useAuthenticator, 0)
		if err != nil {
			return
		}
		q := messages.APReq{PVNO: 5, MsgType: 14, APOptions: types.NewKrbFlags(), EncryptedAuthenticator: shown,
			Ticket: messages.Ticket{TktVNO: 5, Realm: realm, SName: types.NewPrincipalName(1, "kafka/localhost"), EncPart: sealed}}
		message, err := q.Marshal()
		if err != nil {
			return
		}
		g = &gssServer{service: s, random: make([]byte, 32)}
		if _, _, err := g.next(frame(message, tokenRequest), ticketTime); err == nil {
			_, _, _ = g.next(second, ticketTime)
			_, _, _ = g.next(second, ticketTime)
		}
	})
}
