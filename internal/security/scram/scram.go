// Package scram has the arithmetic of SCRAM (RFC 5802): what a server keeps of a password.
package scram

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"slices"
	"strconv"
	"strings"
)

// Mechanism is a mechanism of the family, with the number that Kafka's protocol and metadata have for it (KIP-554).
type Mechanism int8

// The mechanisms.
const (
	SHA256 Mechanism = 1
	SHA512 Mechanism = 2
)

const (
	// LeastIterations is how much work a password is at least, as in Kafka.
	LeastIterations = 4096
	// MostIterations is how much work it may be.
	MostIterations = 16384
	// SaltBytes is the length of the salts that this package makes.
	SaltBytes = 25
	// FingerprintBytes is the length of a Fingerprint, which is shorter than any encoded credential.
	FingerprintBytes = 16
)

// String returns the mechanism's name.
func (m Mechanism) String() string {
	switch m {
	case SHA256:
		return "SCRAM-SHA-256"
	case SHA512:
		return "SCRAM-SHA-512"
	}
	return fmt.Sprintf("UNKNOWN(%d)", int8(m))
}

// Parse returns the mechanism with that name.
func Parse(name string) (Mechanism, bool) {
	for _, m := range []Mechanism{SHA256, SHA512} {
		if m.String() == name {
			return m, true
		}
	}
	return 0, false
}

func (m Mechanism) hash() hash.Hash {
	if m == SHA512 {
		return sha512.New()
	}
	return sha256.New()
}

// HMAC returns the code of a text, with the mechanism's hash function.
func (m Mechanism) HMAC(key, text []byte) []byte {
	h := hmac.New(m.hash, key)
	h.Write(text)
	return h.Sum(nil)
}

// Sum returns the hash of b.
func (m Mechanism) Sum(b []byte) []byte {
	h := m.hash()
	h.Write(b)
	return h.Sum(nil)
}

// Credential is what a server keeps of a password. It is enough to check the password, but not to log in with.
type Credential struct {
	Salt, StoredKey, ServerKey []byte
	Iterations                 int
}

// Encode returns the two keys, followed by the salt.
func (c Credential) Encode() []byte { return slices.Concat(c.StoredKey, c.ServerKey, c.Salt) }

// Fingerprint identifies a credential. It lets its holder test guesses of the password, so it is as secret as the keys.
type Fingerprint [FingerprintBytes]byte

// Fingerprint returns the start of the SHA-256 hash of the iterations, as four bytes, and of what Encode returns.
func (c Credential) Fingerprint() Fingerprint {
	sum := sha256.Sum256(append(binary.BigEndian.AppendUint32(nil, uint32(c.Iterations)), c.Encode()...))
	return Fingerprint(sum[:FingerprintBytes])
}

// DecodeCredential is the inverse of Credential.Encode. It reports false for an unknown mechanism, or too few bytes.
func (m Mechanism) DecodeCredential(encoded []byte, iterations int) (c Credential, ok bool) {
	if m != SHA256 && m != SHA512 {
		return c, false
	}

	size := m.hash().Size()
	if len(encoded) < 2*size {
		return c, false
	}

	own := slices.Clone(encoded)
	return Credential{StoredKey: own[:size], ServerKey: own[size : 2*size], Salt: own[2*size:], Iterations: iterations}, true
}

// Salted returns the salted password, which takes a while by design: about a millisecond for the fewest iterations.
func (m Mechanism) Salted(password string, salt []byte, iterations int) ([]byte, error) {
	return pbkdf2.Key(m.hash, password, salt, iterations, m.hash().Size())
}

// ClientKey returns the key with which a client proves that it knows a salted password.
func (m Mechanism) ClientKey(salted []byte) []byte { return m.HMAC(salted, []byte("Client Key")) }

// Credential returns the credential of a salted password.
func (m Mechanism) Credential(salted, salt []byte, iterations int) Credential {
	return Credential{Salt: salt, StoredKey: m.Sum(m.ClientKey(salted)), ServerKey: m.HMAC(salted, []byte("Server Key")), Iterations: iterations}
}

// NewSalt returns a random salt.
func NewSalt() []byte {
	b := make([]byte, SaltBytes)
	rand.Read(b)
	return SaltText(b)
}

// SaltText turns random bytes into a salt of letters and digits, like those that Kafka's tools make. So nobody can tell the
// salt of a user from that of a name that does not exist.
func SaltText(random []byte) []byte {
	const alphabet = "0123456789abcdefghijklmnopqrstuvwxyz"
	salt := make([]byte, len(random))
	for i, b := range random {
		salt[i] = alphabet[int(b)%len(alphabet)]
	}
	return salt
}

// Text returns the credential in the form of RFC 5803: MECHANISM$ITERATIONS:SALT$STORED-KEY:SERVER-KEY.
func (m Mechanism) Text(c Credential) string {
	code := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("%s$%d:%s$%s:%s", m, c.Iterations, code(c.Salt), code(c.StoredKey), code(c.ServerKey))
}

// ParseCredential reads what Text returns. The error does not quote it.
func ParseCredential(text string) (m Mechanism, c Credential, err error) {
	parts := strings.FieldsFunc(text, func(r rune) bool { return r == '$' || r == ':' })
	if len(parts) != 5 || strings.Count(text, "$") != 2 || strings.Count(text, ":") != 2 {
		return 0, c, errors.New("a credential is written as MECHANISM$ITERATIONS:SALT$STORED-KEY:SERVER-KEY")
	}
	m, known := Parse(parts[0])
	if !known {
		return 0, c, fmt.Errorf("%.20q is not %s or %s", parts[0], SHA512, SHA256)
	}
	if c.Iterations, err = strconv.Atoi(parts[1]); err != nil || c.Iterations < LeastIterations || c.Iterations > MostIterations {
		return 0, c, fmt.Errorf("the number of iterations is not from %d to %d", LeastIterations, MostIterations)
	}
	for i, field := range []*[]byte{&c.Salt, &c.StoredKey, &c.ServerKey} {
		if *field, err = base64.StdEncoding.DecodeString(parts[2+i]); err != nil {
			return 0, c, errors.New("the salt or a key is not in base64")
		}
	}
	if size := m.hash().Size(); len(c.StoredKey) != size || len(c.ServerKey) != size {
		return 0, c, fmt.Errorf("a key of %s has %d bytes", m, size)
	}
	return m, c, nil
}
