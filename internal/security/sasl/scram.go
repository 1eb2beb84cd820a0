package sasl

import (
	"bytes"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/security/scram"
)

// longestNonce bounds what a client sends as its part of the nonce.
const longestNonce = 1024

// scramServer is the server's side of a SCRAM exchange (RFC 5802), without channel binding.
type scramServer struct {
	family scram.Mechanism
	// lookup returns the credential of a user, or of a delegation token, and who it belongs to.
	lookup func(name string, token bool, now time.Time) (scram.Credential, *Identity)
	// unknown returns a made-up credential, always the same one for a name.
	unknown func(name string) scram.Credential
	nonce   string // the server's part, and later the whole
	own     string // the client's part

	credential scram.Credential
	who        *Identity // nil if there is no such user
	header     string    // the beginning of the first message, before the part that is signed
	signed     string    // what both sides sign, except for the client's last message
}

// next implements mechanism.
func (s *scramServer) next(token []byte, now time.Time) ([]byte, *Identity, error) {
	if s.header == "" {
		reply, err := s.first(string(token), now)
		return reply, nil, err
	}
	return s.last(string(token))
}

// first takes the client's first message: n,[a=authzid],n=user,r=nonce[,extensions].
func (s *scramServer) first(message string, now time.Time) ([]byte, error) {
	binding, rest, _ := strings.Cut(message, ",")
	as, bare, ok := strings.Cut(rest, ",")
	switch {
	case strings.HasPrefix(binding, "p="):
		return nil, refusal("channel binding is not supported")
	case binding != "n" && binding != "y" || !ok:
		return nil, errors.New("the first SCRAM message is malformed")
	}
	fields := strings.Split(bare, ",")
	if len(fields) < 2 || !strings.HasPrefix(fields[0], "n=") || !strings.HasPrefix(fields[1], "r=") || len(fields[1]) < 3 || len(fields[1]) > longestNonce {
		return nil, errors.New("the first SCRAM message is malformed, or has an extension that is not supported")
	}
	name, ok := saslName(fields[0][2:])
	if !ok || name == "" {
		return nil, errors.New("the name in the first SCRAM message is malformed")
	}
	if as != "" {
		if as, ok = saslName(strings.TrimPrefix(as, "a=")); !ok || as != name {
			return nil, refusal("user %s cannot act for %s", name, as)
		}
	}
	token := false
	for _, f := range fields[2:] {
		token = token || strings.EqualFold(f, "tokenauth=true")
	}
	if s.credential, s.who = s.lookup(name, token, now); s.who == nil || s.credential.Iterations < scram.LeastIterations {
		s.credential, s.who = s.unknown(name), nil
	}
	s.header = message[:len(message)-len(bare)]
	s.own = fields[1][2:]
	s.nonce = s.own + s.nonce
	reply := "r=" + s.nonce + ",s=" + base64.StdEncoding.EncodeToString(s.credential.Salt) + ",i=" + strconv.Itoa(s.credential.Iterations)
	s.signed = bare + "," + reply + ","
	return []byte(reply), nil
}

// last takes the client's last message: c=channel binding,r=nonce[,extensions],p=proof.
func (s *scramServer) last(message string) ([]byte, *Identity, error) {
	at := strings.LastIndex(message, ",p=")
	fields := strings.Split(message[:max(at, 0)], ",")
	if len(fields) < 2 {
		return nil, nil, errors.New("the last SCRAM message is malformed")
	}
	proof, err := base64.StdEncoding.DecodeString(message[at+3:])
	switch {
	case err != nil:
		return nil, nil, errors.New("the proof in the last SCRAM message is malformed")
	case fields[0] != "c="+base64.StdEncoding.EncodeToString([]byte(s.header)):
		return nil, nil, errors.New("the channel binding in the last SCRAM message is not the one in the first")
	// librdkafka before 2.6.1 writes its own part twice. Kafka refuses that since 4.0, but Debian and Ubuntu still have such
	// releases, and it is safe: the proof is only right if it was made for this exchange.
	case fields[1] != "r="+s.nonce && fields[1] != "r="+s.own+s.nonce:
		return nil, nil, errors.New("the nonce in the last SCRAM message is not the server's")
	}
	text := []byte(s.signed + message[:at])
	key := s.family.HMAC(s.credential.StoredKey, text)
	if len(proof) != len(key) {
		return nil, nil, errors.New("the proof in the last SCRAM message has the wrong length")
	}
	subtle.XORBytes(key, key, proof)
	if same := subtle.ConstantTimeCompare(s.family.Sum(key), s.credential.StoredKey) == 1; !same || s.who == nil {
		return nil, nil, errCredentials
	}
	return []byte("v=" + base64.StdEncoding.EncodeToString(s.family.HMAC(s.credential.ServerKey, text))), s.who, nil
}

// saslName decodes a name, in which =2C is a comma and =3D an equals sign.
func saslName(s string) (string, bool) {
	if strings.Count(s, "=") != strings.Count(s, "=2C")+strings.Count(s, "=3D") {
		return "", false
	}
	return strings.NewReplacer("=2C", ",", "=3D", "=").Replace(s), true
}

// scramClient is the client's side of an exchange.
type scramClient struct {
	family         scram.Mechanism
	name, password string
	nonce          string // the client's part
	signed         string
	signature      []byte // what the server has to answer
}

// first returns the client's first message.
func (c *scramClient) first() []byte {
	c.signed = "n=" + strings.NewReplacer(",", "=2C", "=", "=3D").Replace(c.name) + ",r=" + c.nonce
	return []byte("n,," + c.signed)
}

// next takes a message from the server and returns the next one, or nil once the server has proved that it knows the password.
func (c *scramClient) next(message []byte) ([]byte, error) {
	if c.signature != nil {
		signature, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(string(message), "v="))
		if err != nil || !bytes.HasPrefix(message, []byte("v=")) || subtle.ConstantTimeCompare(signature, c.signature) != 1 {
			return nil, errors.New("the other node does not know the password of this one")
		}
		return nil, nil
	}
	fields := strings.Split(string(message), ",")
	if len(fields) < 3 || !strings.HasPrefix(fields[0], "r="+c.nonce) || !strings.HasPrefix(fields[1], "s=") || !strings.HasPrefix(fields[2], "i=") {
		return nil, errors.New("the first SCRAM message of the other node is malformed")
	}
	salt, err := base64.StdEncoding.DecodeString(fields[1][2:])
	iterations, err2 := strconv.Atoi(fields[2][2:])
	if err = errors.Join(err, err2); err != nil || iterations < scram.LeastIterations || iterations > 100*scram.MostIterations {
		return nil, errors.New("the first SCRAM message of the other node has an invalid salt or number of iterations")
	}
	salted, err := c.family.Salted(c.password, salt, iterations)
	if err != nil {
		return nil, err
	}
	k := c.family.Credential(salted, salt, iterations)
	final := "c=biws," + fields[0]
	text := []byte(c.signed + "," + string(message) + "," + final)
	c.signature = c.family.HMAC(k.ServerKey, text)
	proof := c.family.HMAC(k.StoredKey, text)
	subtle.XORBytes(proof, proof, c.family.ClientKey(salted))
	return []byte(final + ",p=" + base64.StdEncoding.EncodeToString(proof)), nil
}
