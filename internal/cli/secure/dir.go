// Package secure makes what a cluster needs to be secure from its first start: an authority for certificates, users with passwords,
// the settings of the nodes, and files with which clients connect.
package secure

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/keystore"
	"github.com/klamm/klamm/internal/security/scram"
)

// DefaultDir is the directory of klamm init --secure and klamm dev --secure, in the working directory.
const DefaultDir = "klamm-secure"

// Protocol is the security protocol of all listeners.
const Protocol = "SASL_SSL"

// Mechanism is the one with which all users log in.
const Mechanism = "SCRAM-SHA-512"

// The files of a directory. Those for clients have a directory of their own, so that it can be given to others.
const (
	authorityKey  = "ca.key"
	clientsDir    = "clients"
	authorityFile = "ca.pem"   // for clients and nodes
	passwordFile  = "password" // for clients
	nodeFile      = "node.pem"
	namesFile     = ".names" // of a node
)

// Dir is a directory with the secrets of a cluster. Open creates what is missing, so it can continue after a crash. It changes
// nothing else, except that the authority's certificate is renewed in time.
type Dir struct {
	// Path is absolute.
	Path string
	// New reports whether the password of Admin has just been made.
	New bool
	// Superseded is set if the authority has just got a new certificate. It is when the old one ends, and clients need the new one.
	Superseded time.Time

	now       time.Time
	machine   func() []string // LocalNames
	ca        []byte          // the authority's certificate in PEM format
	authority authority
	passwords map[string]string // by user
	users     []string          // for klamm.first.users
	roles     []string          // for klamm.first.roles
}

// Open opens a directory.
func Open(path string, now time.Time) (*Dir, error) {
	d := &Dir{now: now, machine: LocalNames, passwords: map[string]string{}}
	var err error
	if d.Path, err = filepath.Abs(path); err == nil {
		err = d.open()
	}
	if err != nil {
		f := failure.Input(err, "could not set up %s", path)
		f.Try = "another directory; or move a damaged one away, which means that clients need new files"
		return nil, f
	}
	return d, nil
}

func (d *Dir) open() error {
	for _, dir := range []string{d.Path, d.clients("")} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}
	if _, _, err := create(filepath.Join(d.Path, ".gitignore"), 0o600, func() ([]byte, error) { return []byte("# These files have passwords and private keys.\n*\n"), nil }); err != nil {
		return err
	}
	_, err := os.Stat(d.clients(authorityFile)) // it is written after the key
	known := err == nil
	text, _, err := create(filepath.Join(d.Path, authorityKey), 0o600, func() ([]byte, error) {
		if known {
			return nil, errors.New("the file is not here, but clients trust its authority; put it back")
		}
		text, _, err := newKey()
		return text, err
	})
	if err == nil {
		d.authority.key, err = parseKey(text)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", authorityKey, err)
	}
	d.ca, _, err = create(d.clients(authorityFile), 0o644, func() ([]byte, error) { return selfSigned(d.authority.key, d.now) })
	if err == nil {
		d.authority.certificate, err = parseCertificate(d.ca)
	}
	if err == nil && !d.authority.key.PublicKey.Equal(d.authority.certificate.PublicKey) {
		err = errors.New("the certificate belongs to another key than " + authorityKey)
	}
	if err == nil {
		err = d.renewAuthority()
	}
	if err != nil {
		return fmt.Errorf("%s: %w", filepath.Join(clientsDir, authorityFile), err)
	}

	if _, err := d.readPassword(Nodes); err != nil {
		return err
	}
	if d.New, err = d.readPassword(Admin); err != nil {
		return err
	}
	return d.addFirstUser(Admin)
}

// renewAuthority renews the authority's certificate as soon as a new node certificate would outlive it. The key stays the same, so clients and
// nodes accept each other until the old certificate ends, whichever of the two they have.
func (d *Dir) renewAuthority() error {
	old := d.authority.certificate
	if d.now.Add(nodeLife).Before(old.NotAfter) {
		return nil
	}
	text, err := selfSigned(d.authority.key, d.now)
	if err == nil {
		err = app.WriteFile(d.clients(authorityFile), text, 0o644)
	}
	if err == nil {
		d.authority.certificate, err = parseCertificate(text)
		d.ca, d.Superseded = text, old.NotAfter
	}
	return err
}

// create returns the content of a file. If it does not exist, it is created as a whole, and made is set. Of several processes that
// do so, one creates it, and the others read it.
func create(path string, mode fs.FileMode, content func() ([]byte, error)) (text []byte, made bool, err error) {
	if text, err = keystore.ReadFile(path); !errors.Is(err, fs.ErrNotExist) {
		return text, false, err
	}
	if text, err = content(); err != nil {
		return nil, false, err
	}
	draft := path + "-" + rand.Text()
	if err := app.WriteFile(draft, text, mode); err != nil {
		return nil, false, err
	}
	defer os.Remove(draft)
	if err := os.Link(draft, path); errors.Is(err, fs.ErrExist) {
		text, err = keystore.ReadFile(path)
		return text, false, err
	} else if err != nil { // a file system without links
		return text, true, os.Rename(draft, path)
	}
	return text, true, nil
}

// clients returns the path of a file for the administrator's clients.
func (d *Dir) clients(name string) string { return filepath.Join(d.Path, clientsDir, name) }

// NodeDir returns the directory with the files of a node.
func (d *Dir) NodeDir(id int32) string { return filepath.Join(d.Path, fmt.Sprintf("node-%d", id)) }

// Names are the names and addresses in a node's certificate. All certificates are also for localhost.
type Names struct {
	// Given has the names that the user chose. The first one is the subject.
	Given []string `json:"given"`
	// Here says that the node runs on this machine. Its certificate then also has the machine's current names and addresses.
	Here bool `json:"here"`
}

// all returns all names and addresses as they are now.
func (d *Dir) all(n Names) []string {
	list, more := slices.Clone(n.Given), []string{"localhost", "127.0.0.1", "::1"}
	if n.Here {
		more = append(more, d.machine()...)
	}
	for _, name := range more {
		if !slices.Contains(list, name) {
			list = append(list, name)
		}
	}
	return list
}

// Certify makes sure that a node has a certificate for at least these names, which is valid for a while. With renew, it makes a new one
// in any case. A new certificate is also for the names that were given earlier. It returns when the certificate ends, and whether it is new.
func (d *Dir) Certify(id int32, names Names, renew bool) (ends time.Time, made bool, err error) {
	path := filepath.Join(d.NodeDir(id), nodeFile)
	old, err := readCertificate(path)
	if err != nil {
		return ends, false, failure.Input(err, "could not read the certificate of node %d", id)
	}
	if err := os.MkdirAll(d.NodeDir(id), 0o700); err != nil {
		return ends, false, failure.Input(err, "could not create %s", d.NodeDir(id))
	}
	if names, err = d.remember(id, names, old); err == nil {
		err = update(filepath.Join(d.NodeDir(id), authorityFile), d.ca, 0o644)
	}
	if err != nil {
		return ends, false, failure.Input(err, "could not write to %s", d.NodeDir(id))
	}
	all := d.all(names)
	if old != nil && !renew && d.authority.serves(old, all, d.now) {
		return old.NotAfter, false, nil
	}
	if old != nil { // the subject stays, because it may be a principal
		all = append([]string{old.Subject.CommonName}, slices.DeleteFunc(all, func(name string) bool { return name == old.Subject.CommonName })...)
	}
	text, err := d.authority.sign(all, d.now)
	if err == nil {
		err = app.WriteFile(path, text, 0o600)
	}
	if err != nil {
		return ends, false, failure.Input(err, "could not write the certificate of node %d", id)
	}
	c, err := parseCertificate(text)
	return c.NotAfter, true, err
}

// remember adds the names that were given for the node earlier, and stores all of them. If the file is missing, it takes the names in the old
// certificate.
func (d *Dir) remember(id int32, names Names, old *x509.Certificate) (Names, error) {
	path := filepath.Join(d.NodeDir(id), namesFile)
	text, err := keystore.ReadFile(path)
	var known Names
	switch {
	case err == nil:
		err = json.Unmarshal(text, &known)
	case errors.Is(err, fs.ErrNotExist):
		if err = nil; old != nil {
			known.Given = namesOf(old)
		}
	}
	if err != nil {
		return names, fmt.Errorf("%s: %w", path, err)
	}
	for _, name := range names.Given {
		if !slices.Contains(known.Given, name) {
			known.Given = append(known.Given, name)
		}
	}
	known.Here = known.Here || names.Here
	now, err := json.Marshal(known)
	if err == nil {
		err = update(path, now, 0o600)
	}
	return known, err
}

// update writes a file unless it has this content already.
func update(path string, text []byte, mode fs.FileMode) error {
	if now, err := keystore.ReadFile(path); err == nil && bytes.Equal(now, text) {
		return nil
	}
	return app.WriteFile(path, text, mode)
}

// readCertificate returns the certificate in a file, or nil if the file does not exist.
func readCertificate(path string) (*x509.Certificate, error) {
	text, err := keystore.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	c, err := parseCertificate(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; remove the file to get a new one", path, err)
	}
	return c, nil
}

// LocalNames returns the names and addresses of this machine.
func LocalNames() []string {
	names := []string{"localhost"}
	if host, err := os.Hostname(); err == nil && host != "" {
		names = append(names, host)
	}
	names = append(names, "127.0.0.1", "::1")
	addrs, _ := net.InterfaceAddrs()
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() {
			names = append(names, n.IP.String())
		}
	}
	return names
}

// Settings returns the lines of server.properties that make a node secure, as key=value, except for its listeners. account is the user
// as which it logs in to other nodes. It finds its certificates in the directory at, or where they are if at is empty.
func (d *Dir) Settings(id int32, account, at string) []string {
	at = cmp.Or(at, d.NodeDir(id))
	settings := []string{
		"security.inter.broker.protocol=" + Protocol,
		"ssl.keystore.location=" + filepath.Join(at, nodeFile),
		"ssl.truststore.location=" + filepath.Join(at, authorityFile),
		fmt.Sprintf("sasl.enabled.mechanisms=%s,%s", scram.SHA512, scram.SHA256),
		fmt.Sprintf("sasl.mechanism.inter.broker.protocol=%s", scram.SHA512),
		fmt.Sprintf("listener.name.%s.%s.sasl.jaas.config=%s", strings.ToLower(Protocol), strings.ToLower(scram.SHA512.String()), d.jaas(account)),
		"authorizer.class.name=" + acl.StandardAuthorizer,
		fmt.Sprintf("super.users=User:%s;User:%s", Admin, Nodes),
		"klamm.first.users=" + strings.Join(d.users, ";"),
	}
	if len(d.roles) > 0 {
		settings = append(settings, "klamm.first.roles="+strings.Join(d.roles, ";"))
	}
	return settings
}

// jaas returns the line of JAAS configuration with which a user logs in.
func (d *Dir) jaas(user string) string {
	return jaas(user, d.passwords[user])
}
