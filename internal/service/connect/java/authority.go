package java

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"time"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
)

// newAuthority returns the certificate and the key of a new certificate authority, as PEM.
func newAuthority() (string, error) {
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "Klamm Connect"},
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign,
	}
	pair, key, err := issue(template, nil)
	if err != nil {
		return "", err
	}

	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	return string(text), nil
}

// identity is the certificate of one JVM. The worker that has started the JVM uses it too, as a client.
type identity struct {
	tls      *tls.Config
	store    []byte // the key pair and the authority, as JKS
	password string // of store
}

// newIdentity issues a certificate for a host.
func newIdentity(authority, host string) (*identity, error) {
	issuer, err := tls.X509KeyPair([]byte(authority), []byte(authority))
	if err != nil {
		return nil, fmt.Errorf("the stored certificate authority is invalid: %w", err)
	}

	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: "worker"},
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if ip := net.ParseIP(host); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{host}
	}

	pair, key, err := issue(template, &issuer)
	if err != nil {
		return nil, err
	}

	roots := x509.NewCertPool()
	roots.AddCert(issuer.Leaf)
	id := &identity{
		tls:      &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, MinVersion: tls.VersionTLS13},
		password: rand.Text(),
	}

	id.store, err = encodeStore(key, pair.Certificate[0], issuer.Certificate[0], id.password)
	return id, err
}

// issue returns a new key pair, and its key as PKCS #8. Without an issuer, it signs itself. The certificate never
// expires, because that would stop a pipeline at a time that nobody has chosen.
func issue(template *x509.Certificate, issuer *tls.Certificate) (pair tls.Certificate, encodedKey []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return pair, nil, err
	}
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: template, PrivateKey: key}
	}

	template.NotBefore = time.Unix(0, 0)
	template.NotAfter = time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC)
	certificate, err := x509.CreateCertificate(rand.Reader, template, issuer.Leaf, key.Public(), issuer.PrivateKey)
	if err != nil {
		return pair, nil, err
	}

	encodedKey, err = x509.MarshalPKCS8PrivateKey(key)
	return tls.Certificate{Certificate: [][]byte{certificate}, PrivateKey: key}, encodedKey, err
}

func encodeStore(key, certificate, authority []byte, password string) ([]byte, error) {
	trusted := jks.Certificate{Type: "X.509", Content: authority}
	own := jks.PrivateKeyEntry{
		PrivateKey:       key,
		CertificateChain: []jks.Certificate{{Type: "X.509", Content: certificate}, trusted},
	}

	var encoded bytes.Buffer
	store := jks.New()
	err := errors.Join(
		store.SetPrivateKeyEntry("worker", own, []byte(password)),
		store.SetTrustedCertificateEntry("authority", jks.TrustedCertificateEntry{Certificate: trusted}),
		store.Store(&encoded, []byte(password)),
	)
	return encoded.Bytes(), err
}
