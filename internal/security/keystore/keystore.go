// Package keystore reads private keys and certificates in the formats that Kafka's users have: PEM, PKCS12 and JKS. It recognizes the
// format by the content. It also turns Kafka's ssl.* settings into TLS configurations, for nodes and clients alike.
package keystore

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/foundation/text"
)

// MaxBytes is the maximum size of a store. All public certificate authorities together have 250 kB.
const MaxBytes = 16 << 20

var (
	// ErrPassword means that the store's password is wrong or missing.
	ErrPassword = errors.New("the password is wrong or missing, or the file is damaged")
	// ErrKeyPassword means that the private key's password is wrong or missing.
	ErrKeyPassword = errors.New("the private key is encrypted, and its password is wrong or missing")
)

// store is the content of a file.
type store struct {
	format       string
	keys         []keyEntry
	certificates []*x509.Certificate // all of them
}

// keyEntry is a private key that is not decrypted yet, because a trust store does not need it.
type keyEntry struct {
	// open returns the key in DER, or ErrKeyPassword.
	open func(password string) ([]byte, error)
	// chain returns the certificates to present with the key, its own first, or nil if it has none.
	chain func(key crypto.Signer) []*x509.Certificate
}

// ReadFile returns the bytes of a store. It stops reading at MaxBytes.
func ReadFile(path string) ([]byte, error) { return text.ReadFileBytes(path, MaxBytes) }

// KeyPairs returns the private keys in a store, each with its certificate chain. keyPassword decrypts the keys; if it is empty,
// password does. Keys that cannot be used are left out if another one remains.
func KeyPairs(data []byte, password, keyPassword string) ([]tls.Certificate, error) {
	s, err := parse(data, password, newBudget())
	if err != nil {
		return nil, err
	}
	return s.keyPairs(password, keyPassword)
}

// PrivateKey returns the first private key in a store that has no password.
func PrivateKey(data []byte) (crypto.Signer, error) {
	s, err := parse(data, "", newBudget())
	if err != nil {
		return nil, err
	}
	if len(s.keys) == 0 {
		return nil, fmt.Errorf("it has no private key in %s format", s.format)
	}
	return s.keys[0].decrypt("")
}

// Certificates returns all certificates in a store, at least one. Without a password, the store's checksum is not checked, as in Java.
func Certificates(data []byte, password string) ([]*x509.Certificate, error) {
	s, err := parse(data, password, newBudget())
	if err != nil {
		return nil, err
	}
	if len(s.certificates) == 0 {
		return nil, fmt.Errorf("there is no certificate in %s format", s.format)
	}
	return s.certificates, nil
}

// parse reads a store of any format.
func parse(data []byte, password string, b *budget) (*store, error) {
	switch {
	case len(data) > MaxBytes:
		return nil, fmt.Errorf("it is larger than the limit of %d MiB", MaxBytes>>20)
	case bytes.HasPrefix(data, []byte{0xfe, 0xed, 0xfe, 0xed}):
		return parseJKS(data, password)
	case bytes.HasPrefix(data, []byte{0xce, 0xce, 0xce, 0xce}):
		return nil, errors.New("JCEKS stores are not supported; convert it with keytool -importkeystore -deststoretype PKCS12")
	case len(data) > 1 && data[0] == 0x30 && data[1] >= 0x80: // a long ASN.1 sequence, and no text
		if certificates, err := x509.ParseCertificates(data); err == nil {
			return &store{format: "DER", certificates: certificates}, nil
		}
		return parsePKCS12(data, password, b)
	}
	return parsePEM(data, b)
}

func (s *store) keyPairs(password, keyPassword string) (pairs []tls.Certificate, err error) {
	if len(s.keys) == 0 {
		return nil, fmt.Errorf("there is no private key in %s format; put the key and the certificate into one file", s.format)
	}
	if len(s.certificates) == 0 {
		return nil, fmt.Errorf("there is no certificate in %s format; put the key and the certificate into one file", s.format)
	}
	for _, entry := range s.keys {
		key, keyErr := entry.decrypt(cmp.Or(keyPassword, password))
		if errors.Is(keyErr, ErrKeyPassword) && keyPassword != "" {
			key, keyErr = entry.decrypt(password) // keytool ignores -keypass for PKCS12
		}
		if keyErr != nil {
			err = cmp.Or(err, keyErr)
			continue
		}
		chain := entry.chain(key)
		if chain == nil {
			err = cmp.Or(err, errors.New("the private key does not match any of the certificates"))
			continue
		}
		pair := tls.Certificate{PrivateKey: key, Leaf: chain[0]}
		for _, c := range chain {
			pair.Certificate = append(pair.Certificate, c.Raw)
		}
		pairs = append(pairs, pair)
	}
	if len(pairs) == 0 {
		return nil, err
	}
	return pairs, nil
}

// addCertificate adds a certificate and returns it. It skips those that Go cannot read, which large trust stores have, and returns nil.
func (s *store) addCertificate(der []byte) *x509.Certificate {
	c, err := x509.ParseCertificate(der)
	if err != nil {
		return nil
	}
	s.certificates = append(s.certificates, c)
	return c
}

// decrypt returns the key, which is in PKCS8, PKCS1 or SEC 1 form.
func (e keyEntry) decrypt(password string) (crypto.Signer, error) {
	der, err := e.open(password)
	if err != nil {
		return nil, err
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	key, _ := x509.ParsePKCS8PrivateKey(der)
	if signer, ok := key.(crypto.Signer); ok {
		return signer, nil
	}
	return nil, errors.New("the private key is damaged, or its algorithm is not RSA, ECDSA or Ed25519; keytool needs -keyalg RSA")
}

// leafFirst returns the certificates with the key's own at the front, or nil if that is not among them.
func leafFirst(key crypto.Signer, certificates []*x509.Certificate) []*x509.Certificate {
	public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	i := slices.IndexFunc(certificates, func(c *x509.Certificate) bool { return ok && public.Equal(c.PublicKey) })
	if i < 0 {
		return nil
	}
	return slices.Concat(certificates[i:i+1], certificates[:i], certificates[i+1:])
}
