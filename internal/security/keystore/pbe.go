package keystore

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"hash"
	"unicode/utf16"
)

// The object identifiers of password-based encryption (RFC 8018, RFC 7292).
const (
	oidPBES2      = "1.2.840.113549.1.5.13"
	oidPBKDF2     = "1.2.840.113549.1.5.12"
	oidMD5DES     = "1.2.840.113549.1.5.3"
	oidSHA13DES   = "1.2.840.113549.1.12.1.3"
	oidSHA1RC2128 = "1.2.840.113549.1.12.1.5"
	oidSHA1RC240  = "1.2.840.113549.1.12.1.6"
)

// What pkcs12KDF derives.
const (
	purposeKey = 1
	purposeIV  = 2
	purposeMAC = 3
)

// maxIterations limits the work to derive all keys of a store. keytool uses 10,000 iterations for each.
const maxIterations = 10_000_000

// encrypted is data with the algorithm that encrypted it. It has the shape of EncryptedPrivateKeyInfo.
type encrypted struct {
	Algorithm pkix.AlgorithmIdentifier
	Data      []byte
}

// schemeParameters are the parameters of PBES2 and PBMAC1.
type schemeParameters struct{ KDF, Scheme pkix.AlgorithmIdentifier }

// budget is the number of iterations that one store may still ask for.
type budget struct{ iterations int }

func newBudget() *budget { return &budget{maxIterations} }

func (b *budget) spend(iterations int) error {
	if iterations < 1 || iterations > b.iterations {
		return fmt.Errorf("its passwords are hashed with %d iterations, but a store may use 1 to %d in all", iterations, maxIterations)
	}
	b.iterations -= iterations
	return nil
}

// decryptPKCS8 decrypts an EncryptedPrivateKeyInfo.
func (b *budget) decryptPKCS8(der []byte, password string) ([]byte, error) {
	var e encrypted
	if err := unmarshal(der, &e); err != nil {
		return nil, fmt.Errorf("the private key is encrypted, but %w", err)
	}
	plain, err := b.decrypt(e, password)
	if errors.Is(err, ErrPassword) {
		err = ErrKeyPassword
	}
	return plain, err
}

// decrypt returns the DER value in e, or ErrPassword.
func (b *budget) decrypt(e encrypted, password string) ([]byte, error) {
	forms := [][]byte{bmpString(password)}
	if password == "" {
		forms = append(forms, nil) // programs disagree on whether an empty password has a terminator
	}
	for _, bmp := range forms {
		block, iv, err := b.cipher(e.Algorithm, password, bmp)
		if err != nil {
			return nil, err
		}
		size := block.BlockSize()
		if len(iv) != size || len(e.Data) == 0 || len(e.Data)%size != 0 {
			return nil, malformedError{}
		}
		plain := make([]byte, len(e.Data))
		cipher.NewCBCDecrypter(block, iv).CryptBlocks(plain, e.Data)
		padding := plain[len(plain)-1:]
		if plain, ok := bytes.CutSuffix(plain, bytes.Repeat(padding, int(padding[0]))); ok && isDER(plain) {
			return plain, nil
		}
	}
	return nil, ErrPassword
}

// cipher returns the cipher and the initialization vector of an algorithm. bmp is the password as PKCS12's own algorithms need it.
func (b *budget) cipher(a pkix.AlgorithmIdentifier, password string, bmp []byte) (block cipher.Block, iv []byte, err error) {
	id := a.Algorithm.String()
	if id == oidPBES2 {
		return b.pbes2(a, password)
	}
	keySize, ok := map[string]int{oidMD5DES: 8, oidSHA13DES: 24, oidSHA1RC2128: 16, oidSHA1RC240: 5}[id]
	if !ok {
		return nil, nil, unsupported(a.Algorithm)
	}
	var p struct {
		Salt       []byte
		Iterations int
	}
	if err := unmarshal(a.Parameters.FullBytes, &p); err != nil {
		return nil, nil, err
	}
	if err := b.spend(p.Iterations); err != nil {
		return nil, nil, err
	}
	if id == oidMD5DES {
		derived := iterate(md5.New(), append([]byte(password), p.Salt...), p.Iterations)
		block, err = des.NewCipher(derived[:keySize])
		return block, derived[keySize:], err
	}
	key := pkcs12KDF(sha1.New, purposeKey, bmp, p.Salt, p.Iterations, keySize)
	iv = pkcs12KDF(sha1.New, purposeIV, bmp, p.Salt, p.Iterations, des.BlockSize)
	if id == oidSHA13DES {
		block, err = des.NewTripleDESCipher(key)
		return block, iv, err
	}
	return newRC2(key), iv, nil
}

// pbes2 is cipher for PBES2.
func (b *budget) pbes2(a pkix.AlgorithmIdentifier, password string) (block cipher.Block, iv []byte, err error) {
	var p schemeParameters
	if err := unmarshal(a.Parameters.FullBytes, &p); err != nil {
		return nil, nil, err
	}
	newCipher, keySize := aes.NewCipher, 0
	switch p.Scheme.Algorithm.String() {
	case "2.16.840.1.101.3.4.1.2":
		keySize = 16
	case "2.16.840.1.101.3.4.1.22":
		keySize = 24
	case "2.16.840.1.101.3.4.1.42":
		keySize = 32
	case "1.2.840.113549.3.7":
		newCipher, keySize = des.NewTripleDESCipher, 24
	default:
		return nil, nil, unsupported(p.Scheme.Algorithm)
	}
	if err := unmarshal(p.Scheme.Parameters.FullBytes, &iv); err != nil {
		return nil, nil, err
	}
	key, err := b.pbkdf2(p.KDF, password, keySize)
	if err != nil {
		return nil, nil, err
	}
	block, err = newCipher(key)
	return block, iv, err
}

// pbkdf2 derives a key of a size, or of the size in the parameters if that is 0.
func (b *budget) pbkdf2(a pkix.AlgorithmIdentifier, password string, size int) (key []byte, err error) {
	if a.Algorithm.String() != oidPBKDF2 {
		return nil, unsupported(a.Algorithm)
	}
	var p struct {
		Salt       []byte
		Iterations int
		KeySize    int                      `asn1:"optional"`
		PRF        pkix.AlgorithmIdentifier `asn1:"optional"`
	}
	if err := unmarshal(a.Parameters.FullBytes, &p); err != nil {
		return nil, err
	}
	if size == 0 {
		if size = p.KeySize; size < sha1.Size || size > sha512.Size {
			return nil, malformedError{}
		}
	}
	newHash := sha1.New
	if p.PRF.Algorithm != nil {
		if newHash, err = hashOf(p.PRF.Algorithm); err != nil {
			return nil, err
		}
	}
	if err := b.spend(p.Iterations); err != nil {
		return nil, err
	}
	return pbkdf2.Key(newHash, password, p.Salt, p.Iterations, size)
}

// hashOf returns the hash function that the identifier of a digest or an HMAC names.
func hashOf(id asn1.ObjectIdentifier) (func() hash.Hash, error) {
	switch id.String() {
	case "1.3.14.3.2.26", "1.2.840.113549.2.7":
		return sha1.New, nil
	case "2.16.840.1.101.3.4.2.4", "1.2.840.113549.2.8":
		return sha256.New224, nil
	case "2.16.840.1.101.3.4.2.1", "1.2.840.113549.2.9":
		return sha256.New, nil
	case "2.16.840.1.101.3.4.2.2", "1.2.840.113549.2.10":
		return sha512.New384, nil
	case "2.16.840.1.101.3.4.2.3", "1.2.840.113549.2.11":
		return sha512.New, nil
	}
	return nil, unsupported(id)
}

// pkcs12KDF derives size bytes as RFC 7292, appendix B.2, describes.
func pkcs12KDF(newHash func() hash.Hash, purpose byte, password, salt []byte, iterations, size int) (out []byte) {
	h := newHash()
	v := h.BlockSize()
	fill := func(pattern []byte) []byte { // repeats it to a whole number of blocks
		filled := make([]byte, (len(pattern)+v-1)/v*v)
		for i := range filled {
			filled[i] = pattern[i%len(pattern)]
		}
		return filled
	}
	input := append(append(fill([]byte{purpose}), fill(salt)...), fill(password)...)
	for {
		sum := iterate(h, input, iterations)
		if out = append(out, sum...); len(out) >= size {
			return out[:size]
		}
		addend := fill(sum)
		for start := v; start < len(input); start += v {
			carry := 1
			for i := v - 1; i >= 0; i-- {
				carry += int(input[start+i]) + int(addend[i])
				input[start+i] = byte(carry)
				carry >>= 8
			}
		}
	}
}

// iterate hashes data, and then its hash, n times in all.
func iterate(h hash.Hash, data []byte, n int) (sum []byte) {
	for range n {
		h.Reset()
		h.Write(data)
		sum = h.Sum(sum[:0])
		data = sum
	}
	return sum
}

// bmpString returns a password in UTF-16 with a terminator.
func bmpString(password string) (b []byte) {
	for _, unit := range utf16.Encode([]rune(password + "\x00")) {
		b = append(b, byte(unit>>8), byte(unit))
	}
	return b
}

// malformedError means that bytes do not have the ASN.1 structure that they should have.
type malformedError struct{}

func (malformedError) Error() string { return "it is damaged or in an unknown format" }

// unmarshal parses DER. The errors of encoding/asn1 mean nothing to users.
func unmarshal(der []byte, into any) error {
	if _, err := asn1.Unmarshal(der, into); err != nil {
		return malformedError{}
	}
	return nil
}

// isDER reports whether b is one ASN.1 sequence, which bytes that were decrypted with a wrong key almost never are.
func isDER(b []byte) bool {
	var v asn1.RawValue
	rest, err := asn1.Unmarshal(b, &v)
	return err == nil && len(rest) == 0 && v.Tag == asn1.TagSequence
}

func unsupported(id asn1.ObjectIdentifier) error {
	return fmt.Errorf("it uses the algorithm %s, which is not supported; encrypt it again with AES-256-CBC and PBKDF2", id)
}
