package keystore

import (
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"regexp"
	"strings"

	"github.com/klamm/klamm/internal/foundation/text"
)

// parsePEM reads keys and certificates in any order. Unlike encoding/pem it needs no line breaks, because PEM text loses them on the
// continued lines of a properties file, and has them as \n in environment variables.
func parsePEM(data []byte, b *budget) (*store, error) {
	data, err := text.Transcode(data)
	if err != nil {
		return nil, err
	}
	s := &store{format: "PEM"}
	chain := func(key crypto.Signer) []*x509.Certificate { return leafFirst(key, s.certificates) }
	blocks := regexp.MustCompile(`(?s)(?m:^#[^\n]*)|-----BEGIN ([A-Z0-9 ]+)-----` +
		`(?:\s*Proc-Type: *4,ENCRYPTED\s*DEK-Info: *([A-Z0-9-]+,[0-9A-Fa-f]+))?(.*?)-----END [A-Z0-9 ]+-----`)
	content := strings.NewReplacer(`\n`, "\n", `\r`, "\r").Replace(string(data))
	for _, match := range blocks.FindAllStringSubmatch(content, -1) {
		kind, dekInfo := match[1], match[2]
		isKey := strings.HasSuffix(kind, "PRIVATE KEY")
		if kind != "CERTIFICATE" && !isKey {
			continue
		}
		der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(match[3]), ""))
		switch {
		case err != nil && isKey:
			return nil, fmt.Errorf("the block %s is damaged; copy it again", kind)
		case err != nil:
		case !isKey:
			s.addCertificate(der)
		case kind == "ENCRYPTED PRIVATE KEY":
			s.keys = append(s.keys, keyEntry{func(password string) ([]byte, error) { return b.decryptPKCS8(der, password) }, chain})
		case dekInfo != "":
			s.keys = append(s.keys, keyEntry{func(password string) ([]byte, error) { return decryptLegacy(der, dekInfo, password) }, chain})
		default:
			s.keys = append(s.keys, keyEntry{func(string) ([]byte, error) { return der, nil }, chain})
		}
	}
	return s, nil
}

// decryptLegacy decrypts a key in OpenSSL's traditional format (RFC 1423).
func decryptLegacy(der []byte, dekInfo, password string) ([]byte, error) {
	block := &pem.Block{Headers: map[string]string{"DEK-Info": dekInfo}, Bytes: der}
	//lint:ignore SA1019 the format is weak, but users have such keys, and the file is not an attacker's oracle
	plain, err := x509.DecryptPEMBlock(block, []byte(password))
	if err != nil || !isDER(plain) {
		return nil, ErrKeyPassword
	}
	return plain, nil
}
