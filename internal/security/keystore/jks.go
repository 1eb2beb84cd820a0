package keystore

import (
	"bytes"
	"crypto"
	"crypto/sha1"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
)

// parseJKS reads a store in Java's older format. Its keys are in the order of their aliases.
func parseJKS(data []byte, password string) (*store, error) {
	if password == "" {
		data = withoutPassword(data)
	}

	file := jks.New(jks.WithOrderedAliases())
	switch err := file.Load(bytes.NewReader(data), latin1(password)); {
	case err != nil && strings.Contains(err.Error(), "invalid digest"): // the library has no error value for that
		return nil, ErrPassword
	case err != nil:
		return nil, fmt.Errorf("the JKS file is damaged: %w", err)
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

// withoutPassword returns a store with the checksum that an empty password gives. Java ignores the checksum if it has no
// password, but the library always compares it.
func withoutPassword(data []byte) []byte {
	const salt = "Mighty Aphrodite" // the format's

	body := data[:max(len(data)-sha1.Size, 0)]
	sum := sha1.Sum(slices.Concat([]byte(salt), body))
	return slices.Concat(body, sum[:])
}

// latin1 returns a password with one byte for each character, which the library widens to Java's characters.
func latin1(password string) (b []byte) {
	for _, r := range password {
		b = append(b, byte(r))
	}
	return b
}
