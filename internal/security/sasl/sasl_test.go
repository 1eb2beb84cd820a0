package sasl

import (
	"encoding/base64"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/scram"
	"github.com/klamm/klamm/internal/testing/mutate"
)

// The exchange of RFC 7677, section 3.
const (
	clientNonce = "rOprNGfwEbeRWgbNEkqO"
	serverNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	firstOfRFC  = "n,,n=user,r=" + clientNonce
	proofOfRFC  = "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
)

func rfc(t *testing.T) *scramServer {
	t.Helper()
	salt, err := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	if err != nil {
		t.Fatal(err)
	}
	salted, err := scram.SHA256.Salted("pencil", salt, 4096)
	if err != nil {
		t.Fatal(err)
	}
	return &scramServer{family: scram.SHA256, nonce: serverNonce, unknown: func(string) scram.Credential { return scram.Credential{Iterations: 4096} }, lookup: func(name string, token bool, _ time.Time) (scram.Credential, *Identity) {
		if name != "user" || token {
			return scram.Credential{}, nil
		}
		return scram.SHA256.Credential(salted, salt, 4096), user(name)
	}}
}

func TestScramIsThatOfTheRFC(t *testing.T) {
	s := rfc(t)
	first, _, err := s.next([]byte(firstOfRFC), time.Now())
	if want := "r=" + clientNonce + serverNonce + ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"; string(first) != want || err != nil {
		t.Fatalf("%s, %v; want %s", first, err, want)
	}
	last, who, err := s.next([]byte("c=biws,r="+clientNonce+serverNonce+",p="+proofOfRFC), time.Now())
	if string(last) != "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=" || err != nil || who == nil || who.Principal.String() != "User:user" {
		t.Errorf("%s, %v, %v", last, who, err)
	}
	c := &scramClient{family: scram.SHA256, name: "user", password: "pencil", nonce: clientNonce}
	if got := string(c.first()); got != firstOfRFC {
		t.Errorf("the client begins with %s", got)
	}
	if got, err := c.next(first); err != nil || !strings.HasSuffix(string(got), ",p="+proofOfRFC) {
		t.Errorf("the client goes on with %s, %v", got, err)
	}
	if got, err := c.next(last); got != nil || err != nil {
		t.Errorf("the client ends with %s, %v", got, err)
	}
}

// Case 51 of the failure catalogue (CVE-2024-56128): the server compares the whole nonce, and the channel binding.
func TestScramComparesNonceAndChannelBinding(t *testing.T) {
	for name, last := range map[string]string{
		"the client's nonce alone":  "c=biws,r=" + clientNonce,
		"the server's nonce alone":  "c=biws,r=" + serverNonce,
		"another nonce before it":   "c=biws,r=x" + clientNonce + serverNonce,
		"another channel binding":   "c=eSws,r=" + clientNonce + serverNonce,
		"no channel binding":        "r=" + clientNonce + serverNonce,
		"an extension before these": "m=1,c=biws,r=" + clientNonce + serverNonce,
	} {
		s := rfc(t)
		if _, _, err := s.next([]byte(firstOfRFC), time.Now()); err != nil {
			t.Fatal(err)
		}
		if _, who, err := s.next([]byte(last+",p="+proofOfRFC), time.Now()); who != nil || err == nil || errors.Is(err, errCredentials) {
			t.Errorf("%s: %v, %v", name, who, err)
		}
	}
	for _, first := range []string{"", "n", "n,,", "n,,n=,r=x", "n,,n=user", "n,,r=x,n=user", "n,,n=us=er,r=x", "n,,m=1,n=user,r=x", "x,,n=user,r=x", "p=tls-unique,,n=user,r=x", "n,,n=user,r=" + strings.Repeat("x", 2000)} {
		if _, _, err := rfc(t).next([]byte(first), time.Now()); err == nil {
			t.Errorf("%.40q was accepted", first)
		}
	}
}

// Old releases of librdkafka send their part of the nonce twice, and sign what they send.
func TestScramAcceptsTheNonceOfOldLibrdkafka(t *testing.T) {
	for password, right := range map[string]bool{"pencil": true, "pen": false} {
		s := rfc(t)
		first, _, err := s.next([]byte(firstOfRFC), time.Now())
		if err != nil {
			t.Fatal(err)
		}
		salted, err := scram.SHA256.Salted(password, s.credential.Salt, 4096)
		if err != nil {
			t.Fatal(err)
		}
		last := "c=biws,r=" + clientNonce + clientNonce + serverNonce
		key := scram.SHA256.ClientKey(salted)
		proof := scram.SHA256.HMAC(scram.SHA256.Sum(key), []byte(firstOfRFC[3:]+","+string(first)+","+last))
		for i := range proof {
			proof[i] ^= key[i]
		}
		if _, who, err := s.next([]byte(last+",p="+base64.StdEncoding.EncodeToString(proof)), time.Now()); (who != nil) != right {
			t.Errorf("password %s: %v, %v", password, who, err)
		}
	}
}

// loggedIn runs a whole login, and returns who it is, or the last response.
func loggedIn(t *testing.T, e *Exchange, mechanism string, now time.Time, first []byte, next func([]byte) ([]byte, error)) (*Identity, *wire.SaslAuthenticateResponse) {
	t.Helper()
	q := wire.NewSaslHandshakeRequest()
	q.Mechanism = mechanism
	if a := e.Handshake(q, now); a.ErrorCode != 0 {
		t.Fatalf("%s: %v", mechanism, code.Error(a.ErrorCode))
	}
	for token := first; ; {
		q := wire.NewSaslAuthenticateRequest()
		q.AuthBytes = token
		a := e.Authenticate(q, now)
		if a.ErrorCode != 0 || next == nil {
			return e.Identity(), a
		}
		var err error
		if token, err = next(a.AuthBytes); err != nil {
			t.Fatal(err)
		}
		if token == nil {
			return e.Identity(), a
		}
	}
}

func listener(t *testing.T, o Options) *Listener {
	t.Helper()
	l, err := New(o, nil)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// Case 48 of the failure catalogue (CVE-2017-12610): nobody logs in as somebody else by asking for it.
func TestNobodyActsForAnotherUser(t *testing.T) {
	l := listener(t, Options{Mechanisms: []string{Plain, "SCRAM-SHA-256"}, Passwords: map[string]string{"alice": "a"}, Own: Account{Mechanism: "SCRAM-SHA-256", User: "alice", Password: "a"}})
	for token, want := range map[string]string{
		"\x00alice\x00a":      "",
		"alice\x00alice\x00a": "",
		"admin\x00alice\x00a": "cannot act for admin",
		"\x00alice\x00b":      "or the password is wrong",
		"\x00bob\x00a":        "or the password is wrong",
		"\x00bob\x00":         "password of user bob is empty",
		"\x00\x00":            "user name is empty",
		"alice\x00a":          "2 parts",
		"\x00alice\x00a\x00a": "4 parts",
	} {
		who, a := loggedIn(t, l.Begin(), Plain, time.Now(), []byte(token), nil)
		if want == "" && (who == nil || who.Principal != auth.Principal{Type: "User", Name: "alice"} || a.ErrorCode != 0) {
			t.Errorf("%q: %v, %+v", token, who, a)
		} else if want != "" && (who != nil || a.ErrorMessage == nil || !strings.Contains(*a.ErrorMessage, want)) {
			t.Errorf("%q: %v, %+v; want %s", token, who, a, want)
		}
	}
	for as, refused := range map[string]bool{"": false, "a=alice": false, "a=admin": true} {
		_, a := loggedIn(t, l.Begin(), "SCRAM-SHA-256", time.Now(), []byte("n,"+as+",n=alice,r=x"), nil)
		if (a.ErrorCode != 0) != refused {
			t.Errorf("SCRAM with %q: %+v", as, a)
		}
	}
}

// Case 50 of the failure catalogue (CVE-2021-38153): a name that does not exist is treated like a wrong password, with a salt that
// looks like all others and stays the same.
func TestUnknownUsersAreNotGivenAway(t *testing.T) {
	l := listener(t, Options{Mechanisms: []string{"SCRAM-SHA-512"}, Own: Account{Mechanism: "SCRAM-SHA-512", User: "alice", Password: "right"}})
	salts := map[string]int{}
	messages := map[string]bool{}
	for range 2 {
		for _, name := range []string{"alice", "bob", "carol"} {
			c := &scramClient{family: scram.SHA512, name: name, password: "wrong", nonce: "x"}
			who, a := loggedIn(t, l.Begin(), "SCRAM-SHA-512", time.Now(), c.first(), func(b []byte) ([]byte, error) {
				salts[strings.Split(string(b), ",")[1]]++
				return c.next(b)
			})
			if who != nil || a.ErrorCode != int16(code.SaslAuthenticationFailed) {
				t.Errorf("%s: %v, %+v", name, who, a)
			}
			messages[*a.ErrorMessage] = true
		}
	}
	if len(salts) != 3 || len(messages) != 1 {
		t.Errorf("salts %v, messages %v", salts, messages)
	}
	lengths := map[int]bool{}
	for s := range maps.Keys(salts) {
		lengths[len(s)] = true
	}
	if len(lengths) != 1 {
		t.Errorf("salts of different lengths: %v", salts)
	}
}

// The salts of two nodes, or of one before and after a restart, do not tell who exists either.
func TestEveryNodeHasTheSameSalts(t *testing.T) {
	salts := func() map[string]string {
		l := listener(t, Options{Mechanisms: []string{"SCRAM-SHA-256", "SCRAM-SHA-512"}, Own: Account{Mechanism: "SCRAM-SHA-512", User: "node", Password: "right"}, Secret: func() []byte { return []byte("shared") }})
		got := map[string]string{}
		for _, mechanism := range l.o.Mechanisms {
			for _, name := range []string{"node", "bob"} {
				_, a := loggedIn(t, l.Begin(), mechanism, time.Now(), []byte("n,,n="+name+",r=x"), nil)
				got[name+" "+mechanism] = strings.Split(string(a.AuthBytes), ",")[1]
			}
		}
		return got
	}
	first, again := salts(), salts()
	if !maps.Equal(first, again) {
		t.Errorf("salts %v, and then %v", first, again)
	}
	if different := slices.Compact(slices.Sorted(maps.Values(first))); len(different) != 4 {
		t.Errorf("a salt belongs to two mechanisms or names: %v", first)
	}
}

// Java clients never try again once they were refused. A node that has just started must not do that to users it will know soon.
func TestUsersAreNotRefusedBeforeAllAreKnown(t *testing.T) {
	known := false
	l := listener(t, Options{Mechanisms: []string{"SCRAM-SHA-512"}, Own: Account{Mechanism: "SCRAM-SHA-512", User: "node", Password: "right"}, Known: func() bool { return known }})
	login := func(name string) (*Identity, *wire.SaslAuthenticateResponse) {
		e, q := l.Begin(), wire.NewSaslHandshakeRequest()
		q.Mechanism = "SCRAM-SHA-512"
		e.Handshake(q, time.Now())
		c := &scramClient{family: scram.SHA512, name: name, password: "right", nonce: "x"}
		first, last := wire.NewSaslAuthenticateRequest(), wire.NewSaslAuthenticateRequest()
		first.AuthBytes = c.first()
		var err error
		if last.AuthBytes, err = c.next(e.Authenticate(first, time.Now()).AuthBytes); err != nil {
			t.Fatal(err)
		}
		a := e.Authenticate(last, time.Now())
		return e.Identity(), a
	}
	if who, _ := login("node"); who == nil {
		t.Error("the other nodes cannot log in")
	}
	if who, a := login("alice"); who != nil || a != nil {
		t.Errorf("an unknown user gets %+v, %v, want no response", a, who)
	}
	known = true
	if who, a := login("alice"); who != nil || a == nil || a.ErrorCode != int16(code.SaslAuthenticationFailed) {
		t.Errorf("an unknown user gets %+v, %v", a, who)
	}
}

func TestAUserIsNotRefusedIfAllBecomeKnownDuringTheLogin(t *testing.T) {
	known := false
	e := listener(t, Options{Mechanisms: []string{"SCRAM-SHA-512"}, Known: func() bool { return known }}).Begin()
	e.Handshake(&wire.SaslHandshakeRequest{Mechanism: "SCRAM-SHA-512"}, time.Now())

	c := &scramClient{family: scram.SHA512, name: "late", password: "right", nonce: "x"}
	challenge := e.Authenticate(&wire.SaslAuthenticateRequest{AuthBytes: c.first()}, time.Now())
	proof, err := c.next(challenge.AuthBytes)
	if err != nil {
		t.Fatal(err)
	}

	known = true
	if a := e.Authenticate(&wire.SaslAuthenticateRequest{AuthBytes: proof}, time.Now()); a != nil {
		t.Errorf("the client gets the code %d instead of a closed connection", a.ErrorCode)
	}
}

func TestSessionsEndUnlessTheClientAuthenticatesAgain(t *testing.T) {
	l := listener(t, Options{Mechanisms: []string{Plain, "SCRAM-SHA-256"}, Passwords: map[string]string{"alice": "a", "bob": "b"}, MaxSession: map[string]time.Duration{Plain: time.Hour}})
	now := time.Unix(1000, 0)
	e := l.Begin()
	login := func(mechanism, token string) string {
		_, a := loggedIn(t, e, mechanism, now, []byte(token), nil)
		if a.ErrorCode == 0 {
			return (time.Duration(a.SessionLifetimeMs) * time.Millisecond).String()
		}
		return *a.ErrorMessage
	}
	if got := login(Plain, "\x00alice\x00a"); got != "1h0m0s" {
		t.Errorf("the first login lasts %s", got)
	}
	if now = now.Add(time.Hour); e.Ended(now) {
		t.Error("the session ended too early")
	}
	if !e.Ended(now.Add(time.Second)) {
		t.Error("the session does not end")
	}
	if got := login(Plain, "\x00alice\x00a"); got != "1h0m0s" || e.Ended(now.Add(time.Hour)) {
		t.Errorf("the second login lasts %s", got)
	}
	q := wire.NewSaslHandshakeRequest()
	q.Mechanism = Plain
	if a := e.Handshake(q, now); a.ErrorCode != int16(code.IllegalSaslState) || e.Failed() != nil {
		t.Errorf("two logins in the same second: %+v", a)
	}
	now = now.Add(time.Minute)
	if got := login("SCRAM-SHA-256", "n,,n=alice,r=x"); !strings.Contains(got, "cannot authenticate again with SCRAM") || e.Failed() == nil {
		t.Errorf("another mechanism: %s", got)
	}
	e = l.Begin()
	login(Plain, "\x00alice\x00a")
	now = now.Add(time.Minute)
	if got := login(Plain, "\x00bob\x00b"); !strings.Contains(got, "cannot authenticate again as User:bob") || e.Failed() == nil || e.Identity().Principal.Name != "alice" {
		t.Errorf("another user: %s", got)
	}
}

func FuzzLogin(f *testing.F) {
	mutate.Add(f, 100, []byte(firstOfRFC), []byte("c=biws,r="+clientNonce+serverNonce+",p="+proofOfRFC))
	mutate.Add(f, 100, []byte("\x00alice\x00a"), []byte("n,a=x,n=a=2Cb,r=x,tokenauth=true"))
	l, err := New(Options{Mechanisms: []string{Plain, "SCRAM-SHA-256"}, Passwords: map[string]string{"alice": "a"}, Own: Account{Mechanism: "SCRAM-SHA-256", User: "user", Password: "pencil"}}, nil)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		for _, mechanism := range []string{Plain, "SCRAM-SHA-256"} {
			m := l.start(mechanism)
			_, who, err := m.next(first, time.Now())
			if err == nil && who == nil {
				_, who, _ = m.next(second, time.Now())
			}
			if who != nil && mechanism != Plain {
				t.Errorf("logged in as %v without the password", who)
			}
		}
	})
}

// FuzzExchange runs whole conversations: clients name mechanisms, begin again in the middle, send right, wrong and old tokens, and come back
// later. Nobody is taken for a user whose password was not proved, and nobody becomes somebody else.
func FuzzExchange(f *testing.F) {
	l, err := New(Options{Mechanisms: []string{Plain, "SCRAM-SHA-256"}, Passwords: map[string]string{"alice": "a", "bob": "b"}, Own: Account{Mechanism: "SCRAM-SHA-256", User: "alice", Password: "a"},
		MaxSession: map[string]time.Duration{Plain: time.Minute, "SCRAM-SHA-256": time.Minute}}, nil)
	if err != nil {
		f.Fatal(err)
	}
	// Each letter is a step: P, S and X name a mechanism, a and b are passwords for PLAIN, f begins with SCRAM as alice and g with a wrong
	// password, n goes on with SCRAM, o repeats the last token, z sends garbage, and t lets time pass.
	mutate.Add(f, 50, "Pa")
	mutate.Add(f, 50, "SfnntPb")
	mutate.Add(f, 50, "SfPantSfn")
	mutate.Add(f, 50, "PatPat")
	mutate.Add(f, 50, "SgnaXz")
	mutate.Add(f, 50, "SfSno")
	f.Fuzz(func(t *testing.T, steps string) {
		e, now := l.Begin(), time.Unix(1000, 0)
		proved := map[string]bool{}
		var client *scramClient
		var reply, token []byte
		var who auth.Principal
		for _, step := range steps[:min(len(steps), 50)] {
			right := ""
			switch step {
			case 'P', 'S', 'X':
				a := e.Handshake(&wire.SaslHandshakeRequest{Mechanism: map[rune]string{'P': Plain, 'S': "SCRAM-SHA-256", 'X': "X"}[step]}, now)
				if e.Failed() != nil {
					return
				}
				if a.ErrorCode == 0 {
					client = nil
				}
				continue
			case 't':
				now = now.Add(40 * time.Second)
				continue
			case 'a', 'b':
				right = map[rune]string{'a': "alice", 'b': "bob"}[step]
				token = []byte("\x00" + right + "\x00" + string(step))
			case 'f', 'g':
				client = &scramClient{family: scram.SHA256, name: "alice", password: map[rune]string{'f': "a", 'g': "g"}[step], nonce: "n"}
				token = client.first()
			case 'n':
				if client == nil {
					continue
				}
				next, err := client.next(reply)
				if err != nil || next == nil {
					continue
				}
				if token = next; client.password == "a" {
					right = "alice"
				}
			case 'o':
			default:
				token = []byte(string(step))
			}
			proved[right] = true
			a := e.Authenticate(&wire.SaslAuthenticateRequest{AuthBytes: token}, now)
			reply = a.AuthBytes
			if id := e.Identity(); id != nil {
				if !proved[id.Principal.Name] || who != (auth.Principal{}) && who != id.Principal {
					t.Fatalf("%q: taken for %s, and for %s before", steps, id.Principal, who)
				}
				who = id.Principal
			}
			if e.Failed() != nil {
				if a.ErrorCode == 0 {
					t.Fatalf("%q: the client is not told that it failed", steps)
				}
				return // the server ends the connection
			}
		}
	})
}
