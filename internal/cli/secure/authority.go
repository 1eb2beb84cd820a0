package secure

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/security/keystore"
)

const (
	// authorityLife is how long the authority's certificate is valid. Clients need a new ca.pem before it ends.
	authorityLife = 10 * 365 * 24 * time.Hour
	// nodeLife is how long the certificate of a node is valid. Some systems refuse certificates for more than 825 days.
	nodeLife = 2 * 365 * 24 * time.Hour
	// renewBefore is how long before its end klamm dev and klamm local replace a certificate.
	renewBefore = 30 * 24 * time.Hour
	// backdated allows for clocks that are slow.
	backdated = time.Hour
)

// authority signs the certificates of nodes.
type authority struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// newKey returns a private key in PEM format.
func newKey() ([]byte, *ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), key, err
}

// parseKey reads the private key of an authority.
func parseKey(text []byte) (*ecdsa.PrivateKey, error) {
	key, err := keystore.PrivateKey(text)
	if err != nil {
		return nil, err
	}
	own, ok := key.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("it has a key of type %T, and klamm makes ECDSA keys", key)
	}
	return own, nil
}

// parseCertificate reads the first certificate of a file.
func parseCertificate(text []byte) (*x509.Certificate, error) {
	all, err := keystore.Certificates(text, "")
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// selfSigned returns the certificate of an authority. Its name depends on the key, so that programs that trust several authorities
// can tell them apart.
func selfSigned(key *ecdsa.PrivateKey, now time.Time) ([]byte, error) {
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, err
	}
	id := sha256.Sum256(public)
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Klamm authority " + hex.EncodeToString(id[:4])}, SerialNumber: serial(),
		NotBefore: now.Add(-backdated), NotAfter: now.Add(authorityLife),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), err
}

// sign returns a new private key with a certificate for some names and addresses, in PEM format.
func (a *authority) sign(names []string, now time.Time) ([]byte, error) {
	text, key, err := newKey()
	if err != nil {
		return nil, err
	}
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: names[0]}, SerialNumber: serial(), NotBefore: now.Add(-backdated), NotAfter: now.Add(nodeLife),
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if c.NotAfter.After(a.certificate.NotAfter) {
		c.NotAfter = a.certificate.NotAfter
	}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, name)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, c, a.certificate, key.Public(), a.key)
	return append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...), err
}

// serves reports whether a certificate is of this authority, for all of the names, and valid for a while.
func (a *authority) serves(c *x509.Certificate, names []string, now time.Time) bool {
	return c.CheckSignatureFrom(a.certificate) == nil && now.Add(renewBefore).Before(c.NotAfter) &&
		!slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(namesOf(c), name) })
}

// namesOf returns the names and addresses of a certificate.
func namesOf(c *x509.Certificate) []string {
	names := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

// serial returns a random serial number.
func serial() *big.Int {
	b := make([]byte, 16)
	rand.Read(b)
	b[0] &= 0x7f
	return new(big.Int).SetBytes(b)
}
