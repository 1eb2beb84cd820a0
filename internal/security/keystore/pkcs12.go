package keystore

import (
	"bytes"
	"crypto"
	"crypto/hmac"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
)

// The object identifiers of PKCS12 (RFC 7292, RFC 9579).
const (
	oidData          = "1.2.840.113549.1.7.1"
	oidEncryptedData = "1.2.840.113549.1.7.6"
	oidKeyBag        = "1.2.840.113549.1.12.10.1.1"
	oidShroudedBag   = "1.2.840.113549.1.12.10.1.2"
	oidCertBag       = "1.2.840.113549.1.12.10.1.3"
	oidLocalKeyID    = "1.2.840.113549.1.9.21"
	oidPBMAC1        = "1.2.840.113549.1.5.14"
)

// maxChain is the maximum number of certificates in a chain.
const maxChain = 16

type contentInfo struct {
	Type    asn1.ObjectIdentifier
	Content asn1.RawValue `asn1:"tag:0,explicit"`
}

type macData struct {
	Digest     encrypted // the same shape: an algorithm and bytes
	Salt       []byte
	Iterations int `asn1:"optional,default:1"`
}

type safeBag struct {
	Type       asn1.ObjectIdentifier
	Value      asn1.RawValue `asn1:"tag:0,explicit"`
	Attributes []struct {
		Type   asn1.ObjectIdentifier
		Values asn1.RawValue
	} `asn1:"set,optional"`
}

// parsePKCS12 reads a PKCS12 file with any number of keys and certificates. The libraries for Go accept only one key with its chain, or
// only certificates with Java's mark of trust, and so refuse much of what keytool and openssl write.
func parsePKCS12(data []byte, password string, b *budget) (*store, error) {
	bags, err := readBags(data, password, b)
	if _, malformed := errors.AsType[malformedError](err); malformed {
		return nil, fmt.Errorf("%w; if keytool can read it as PKCS12, write it again with keytool -importkeystore", err)
	} else if err != nil {
		return nil, err
	}
	s := &store{format: "PKCS12"}
	byKeyID := map[string][]*x509.Certificate{}
	for _, bag := range bags {
		// A renewed certificate can have the same key as another one. The id says which belongs to the entry.
		chain := func(key crypto.Signer) []*x509.Certificate {
			return issuerChain(leafFirst(key, slices.Concat(byKeyID[bag.keyID()], s.certificates)))
		}
		switch der := bag.Value.Bytes; bag.Type.String() {
		case oidKeyBag:
			s.keys = append(s.keys, keyEntry{func(string) ([]byte, error) { return der, nil }, chain})
		case oidShroudedBag:
			s.keys = append(s.keys, keyEntry{func(password string) ([]byte, error) { return b.decryptPKCS8(der, password) }, chain})
		case oidCertBag:
			var content struct {
				Type asn1.ObjectIdentifier
				DER  []byte `asn1:"tag:0,explicit"`
			}
			if unmarshal(der, &content) != nil {
				continue
			}
			if c := s.addCertificate(content.DER); c != nil {
				byKeyID[bag.keyID()] = append(byKeyID[bag.keyID()], c)
			}
		}
	}
	return s, nil
}

// readBags checks the file's MAC if there is a password, and returns the bags of all its safes.
func readBags(data []byte, password string, b *budget) (bags []safeBag, err error) {
	var pfx struct {
		Version  int
		AuthSafe contentInfo
		MAC      macData `asn1:"optional"`
	}
	var content []byte
	var safes []contentInfo
	if err := unmarshal(data, &pfx); err != nil {
		return nil, err
	}
	if err := unmarshal(pfx.AuthSafe.Content.Bytes, &content); err != nil {
		return nil, err
	}
	if password != "" && pfx.MAC.Digest.Data != nil {
		if err := pfx.MAC.verify(content, password, b); err != nil {
			return nil, err
		}
	}
	if err := unmarshal(content, &safes); err != nil {
		return nil, err
	}
	for _, safe := range safes {
		plain, err := safe.open(password, b)
		if err != nil {
			return nil, err
		}
		var more []safeBag
		if err := unmarshal(plain, &more); err != nil {
			return nil, err
		}
		bags = append(bags, more...)
	}
	return bags, nil
}

// open returns the content of a safe.
func (c contentInfo) open(password string, b *budget) (plain []byte, err error) {
	switch c.Type.String() {
	case oidData:
		err = unmarshal(c.Content.Bytes, &plain)
		return plain, err
	case oidEncryptedData:
		var safe struct {
			Version int
			Info    struct {
				Type      asn1.ObjectIdentifier
				Algorithm pkix.AlgorithmIdentifier
				Data      []byte `asn1:"tag:0"`
			}
		}
		if err := unmarshal(c.Content.Bytes, &safe); err != nil {
			return nil, err
		}
		return b.decrypt(encrypted{safe.Info.Algorithm, safe.Info.Data}, password)
	}
	return nil, unsupported(c.Type)
}

// verify returns ErrPassword unless the MAC is right for content.
func (m macData) verify(content []byte, password string, b *budget) (err error) {
	algorithm := m.Digest.Algorithm
	var scheme schemeParameters
	if algorithm.Algorithm.String() == oidPBMAC1 {
		if err := unmarshal(algorithm.Parameters.FullBytes, &scheme); err != nil {
			return err
		}
		algorithm = scheme.Scheme
	}
	newHash, err := hashOf(algorithm.Algorithm)
	if err != nil {
		return err
	}
	var key []byte
	if scheme.KDF.Algorithm != nil {
		key, err = b.pbkdf2(scheme.KDF, password, 0)
	} else if err = b.spend(m.Iterations); err == nil {
		key = pkcs12KDF(newHash, purposeMAC, bmpString(password), m.Salt, m.Iterations, newHash().Size())
	}
	if err != nil {
		return err
	}
	mac := hmac.New(newHash, key)
	mac.Write(content)
	if !hmac.Equal(mac.Sum(nil), m.Digest.Data) {
		return ErrPassword
	}
	return nil
}

// keyID returns the id that a key shares with its certificate, or "".
func (bag safeBag) keyID() string {
	for _, a := range bag.Attributes {
		if a.Type.String() == oidLocalKeyID {
			return string(a.Values.Bytes)
		}
	}
	return ""
}

// issuerChain returns the first certificate, followed by its issuers among the others.
func issuerChain(certificates []*x509.Certificate) []*x509.Certificate {
	if certificates == nil {
		return nil
	}
	chain := []*x509.Certificate{certificates[0]}
	for len(chain) < maxChain {
		last := chain[len(chain)-1]
		i := slices.IndexFunc(certificates, func(c *x509.Certificate) bool {
			sameKey := last.AuthorityKeyId == nil || c.SubjectKeyId == nil || bytes.Equal(last.AuthorityKeyId, c.SubjectKeyId)
			return sameKey && bytes.Equal(last.RawIssuer, c.RawSubject) && !slices.ContainsFunc(chain, c.Equal)
		})
		if i < 0 {
			break
		}
		chain = append(chain, certificates[i])
	}
	return chain
}
