package auth

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"
)

// storePEM returns the keys and certificates in a file in PEM format. What the file is, its first bytes tell: Java's older stores (JKS),
// PKCS12 or PEM. keyPassword may be empty, and then is the same as password.
func storePEM(data []byte, password, keyPassword string) ([]byte, error) {
	switch {
	case bytes.HasPrefix(data, []byte{0xfe, 0xed, 0xfe, 0xed}):
		if keyPassword == "" {
			keyPassword = password
		}
		return jksPEM(data, password, keyPassword)
	case len(data) > 0 && data[0] == 0x30:
		return pkcs12PEM(data, password)
	}
	return data, nil
}

// pkcs12PEM reads a PKCS12 file, which has either a key with its certificates, or trusted certificates.
func pkcs12PEM(data []byte, password string) ([]byte, error) {
	key, leaf, chain, err := pkcs12.DecodeChain(data, password)
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return nil, err
	}
	if err != nil {
		trusted, trustErr := pkcs12.DecodeTrustStore(data, password)
		if trustErr != nil {
			return nil, fmt.Errorf("the PKCS12 file has neither a key (%w) nor trusted certificates (%w)", err, trustErr)
		}
		return certificatesPEM(nil, trusted...), nil
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return certificatesPEM(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), append([]*x509.Certificate{leaf}, chain...)...), nil
}

// certificatesPEM appends certificates to text.
func certificatesPEM(text []byte, list ...*x509.Certificate) []byte {
	for _, c := range list {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

// jksPEM reads one of Java's older key stores. Of several keys it takes the first by name.
func jksPEM(data []byte, password, keyPassword string) (text []byte, err error) {
	store := keystore.New(keystore.WithOrderedAliases())
	if err := store.Load(bytes.NewReader(data), []byte(password)); err != nil {
		return nil, err
	}
	add := func(c keystore.Certificate) {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Content})...)
	}
	found := false
	for _, alias := range store.Aliases() {
		if store.IsTrustedCertificateEntry(alias) {
			e, err := store.GetTrustedCertificateEntry(alias)
			if err != nil {
				return nil, err
			}
			add(e.Certificate)
			continue
		}
		if found || !store.IsPrivateKeyEntry(alias) {
			continue
		}
		found = true
		e, err := store.GetPrivateKeyEntry(alias, []byte(keyPassword))
		if err != nil {
			return nil, fmt.Errorf("the key %s: %w", alias, err)
		}
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: e.PrivateKey})...)
		for _, c := range e.CertificateChain {
			add(c)
		}
	}
	return text, nil
}
