package sasl

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"time"
)

// plain is the mechanism PLAIN (RFC 4616): the client sends its name and password.
type plain struct{ passwords map[string]string }

// next implements mechanism.
func (p plain) next(token []byte, _ time.Time) ([]byte, *Identity, error) {
	parts := bytes.Split(token, []byte{0})
	if len(parts) != 3 {
		return nil, nil, refusal("the token of PLAIN has %d parts instead of 3", len(parts))
	}
	as, name, password := string(parts[0]), string(parts[1]), parts[2]
	switch {
	case name == "":
		return nil, nil, refusal("the user name is empty")
	case len(password) == 0:
		return nil, nil, refusal("the password of user %s is empty", name)
	}
	want, known := p.passwords[name]
	// Hashes have the same length, so that the time tells nothing about the password, nor whether the user exists.
	a, b := sha256.Sum256(password), sha256.Sum256([]byte(want))
	if same := subtle.ConstantTimeCompare(a[:], b[:]) == 1; !same || !known {
		return nil, nil, refusal("user %s is unknown, or the password is wrong", name)
	}
	if as != "" && as != name {
		return nil, nil, refusal("user %s cannot act for %s", name, as)
	}
	return nil, user(name), nil
}
