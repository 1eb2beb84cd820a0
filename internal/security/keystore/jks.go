package keystore

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"fmt"
	"strings"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
)

// parseJKS reads a store in Java's older format. Its keys are in the order of their aliases.
func parseJKS(data []byte, password string) (*store, error) {
	file := jks.New(jks.WithOrderedAliases())
	// The library has all entries when it compares the checksum, and has no error value for a mismatch.
	switch err := file.Load(bytes.NewReader(data), latin1(password)); {
	case err == nil:
	case !strings.Contains(err.Error(), "invalid digest"):
		return nil, fmt.Errorf("the JKS file is damaged: %w", err)
	case password != "":
		return nil, ErrPassword
	}
	s := &store{format: "JKS"}
	for _, alias := range file.Aliases() {
		if entry, err := file.GetTrustedCertificateEntry(alias); err == nil {
			s.addCertificate(entry.Certificate.Content)
			continue
		}
		list, err := file.GetPrivateKeyEntryCertificateChain(alias)
		if err != nil {
			continue
		}
		var chain []*x509.Certificate
		for _, raw := range list {
			if c := s.addCertificate(raw.Content); c != nil {
				chain = append(chain, c)
			}
		}
		s.keys = append(s.keys, keyEntry{
			open: func(password string) ([]byte, error) {
				entry, err := file.GetPrivateKeyEntry(alias, latin1(password))
				if err != nil {
					return nil, ErrKeyPassword
				}
				return entry.PrivateKey, nil
			},
			chain: func(key crypto.Signer) []*x509.Certificate { return leafFirst(key, chain) },
		})
	}
	return s, nil
}

// latin1 returns a password with one byte for each character, which the library widens to Java's characters.
func latin1(password string) (b []byte) {
	for _, r := range password {
		b = append(b, byte(r))
	}
	return b
}
