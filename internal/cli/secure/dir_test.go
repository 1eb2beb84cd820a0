package secure

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// state is what has to stay the same for nodes and clients.
type state struct{ admin, nodes, ca string }

func stateOf(t *testing.T, d *Dir) state {
	t.Helper()
	if _, _, err := d.Certify(1, Names{}, false); err != nil {
		t.Fatal(err)
	}
	if kept, err := d.WriteClients([]string{"localhost:9092"}, false); err != nil || len(kept) > 0 {
		t.Fatal(kept, err)
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(d.NodeDir(1), nodeFile), filepath.Join(d.NodeDir(1), nodeFile))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(d.ca) {
		t.Fatal("the authority has no certificate")
	}
	for _, name := range []string{"localhost", "127.0.0.1"} {
		if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: name}); err != nil {
			t.Errorf("clients refuse the node as %s: %v", name, err)
		}
	}
	return state{d.Password(Admin), d.Password(Nodes), string(d.ca)}
}

func open(t *testing.T, path string) *Dir {
	t.Helper()
	d, err := Open(path, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// Whichever file is missing, because the program was killed before it wrote it or somebody has removed it, the next run makes it again,
// and keeps the others.
func TestAMissingFileIsMadeAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secure")
	want := stateOf(t, open(t, path))
	var files []string
	err := filepath.WalkDir(path, func(name string, e os.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files = append(files, name)
			if i, err := e.Info(); err != nil || i.Mode().Perm()&0o077 != 0 && filepath.Base(name) != authorityFile {
				t.Errorf("others can read %s (%v, %v)", name, i.Mode(), err)
			}
		}
		return err
	})
	if err != nil || len(files) < 10 {
		t.Fatal(files, err)
	}
	for _, name := range files {
		if filepath.Base(name) == authorityKey {
			continue // without it, the authority cannot go on
		}
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
		got := stateOf(t, open(t, path))
		if _, err := os.Stat(name); err != nil {
			t.Errorf("%s is not made again: %v", name, err)
		}
		switch filepath.Base(name) {
		case passwordFile:
			want.admin = got.admin
		case "node.password":
			want.nodes = got.nodes
		case authorityFile:
			if got.ca != want.ca && filepath.Base(filepath.Dir(name)) != clientsDir {
				t.Errorf("without %s there is another authority", name)
			}
			want.ca = got.ca
		}
		if got != want {
			t.Errorf("without %s, something else changes", name)
		}
	}
	if err := os.Remove(filepath.Join(path, authorityKey)); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(path, time.Now()); err == nil {
		t.Error("clients would trust an authority whose key is lost")
	}
	if _, err := os.Stat(filepath.Join(path, authorityKey)); err == nil {
		t.Error("another key is where the one belongs that somebody keeps elsewhere")
	}
}

func TestFilesForClientsFollowTheirPassword(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secure")
	stateOf(t, open(t, path))
	if err := os.WriteFile(filepath.Join(path, clientsDir, passwordFile), []byte("changed"), 0o600); err != nil {
		t.Fatal(err)
	}
	stateOf(t, open(t, path))
	if text, err := os.ReadFile(ClientFile(path)); err != nil || !strings.Contains(string(text), "sasl.password=changed\n") {
		t.Errorf("%s, %v", text, err)
	}
}

func TestProcessesThatStartTogetherAgree(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secure")
	var got [8]*Dir
	var all sync.WaitGroup
	for i := range got {
		all.Go(func() { got[i], _ = Open(path, time.Now()) })
	}
	all.Wait()
	made := 0
	for _, d := range got {
		if d == nil {
			t.Fatal("one has failed")
		}
		if d.New {
			made++
		}
		if d.Password(Admin) != got[0].Password(Admin) || d.Password(Nodes) != got[0].Password(Nodes) || !slices.Equal(d.ca, got[0].ca) {
			t.Error("two processes have different secrets")
		}
	}
	if made != 1 {
		t.Errorf("%d processes show the password as new", made)
	}
}

func TestCertificatesAreRenewedBeforeTheyEnd(t *testing.T) {
	now := time.Now()
	d, err := Open(filepath.Join(t.TempDir(), "secure"), now)
	if err != nil {
		t.Fatal(err)
	}
	given := func(names ...string) Names { return Names{Given: names} }
	if _, _, err := d.Certify(2, given("kafka-2", "10.0.0.2"), false); err != nil {
		t.Fatal(err)
	}
	if _, _, err := d.Certify(2, Names{}, true); err != nil {
		t.Fatal(err)
	}
	if c, err := readCertificate(filepath.Join(d.NodeDir(2), nodeFile)); err != nil || c.Subject.CommonName != "kafka-2" || !slices.Equal(namesOf(c), []string{"kafka-2", "localhost", "10.0.0.2", "127.0.0.1", "::1"}) {
		t.Errorf("a renewed certificate is for %s with the names %v, %v", c.Subject, namesOf(c), err)
	}
	for _, step := range []struct {
		after time.Duration
		names Names
		made  bool
	}{
		{0, Names{}, true},
		{time.Hour, Names{}, false},
		{time.Hour, given("10.0.0.1"), true},
		{time.Hour, given("10.0.0.1"), false},
		{nodeLife - renewBefore - time.Hour, Names{}, false},
		{nodeLife - renewBefore + 2*time.Hour, Names{}, true},
	} {
		d.now = now.Add(step.after)
		ends, made, err := d.Certify(1, step.names, false)
		if err != nil || made != step.made || ends.Before(d.now.Add(renewBefore)) {
			t.Errorf("after %s for %v: new %t, until %s, %v", step.after, step.names, made, ends, err)
		}
	}
}

// A machine whose address has changed gets a certificate for the new one, and not for the old one, which may belong to another machine now.
func TestACertificateFollowsTheAddressOfItsMachine(t *testing.T) {
	d := open(t, filepath.Join(t.TempDir(), "secure"))
	for _, step := range []struct {
		address string
		names   Names
		renew   bool
		want    []string
	}{
		{"192.168.0.7", Names{Here: true, Given: []string{"laptop"}}, false, []string{"laptop", "localhost", "127.0.0.1", "::1", "192.168.0.7"}},
		{"10.0.0.9", Names{}, true, []string{"laptop", "localhost", "127.0.0.1", "::1", "10.0.0.9"}},
		{"10.0.0.10", Names{Here: true}, false, []string{"laptop", "localhost", "127.0.0.1", "::1", "10.0.0.10"}},
	} {
		d.machine = func() []string { return []string{step.address} }
		if _, _, err := d.Certify(1, step.names, step.renew); err != nil {
			t.Fatal(err)
		}
		if c, err := readCertificate(filepath.Join(d.NodeDir(1), nodeFile)); err != nil || !slices.Equal(namesOf(c), step.want) {
			t.Errorf("at %s the certificate is for %v, %v; want %v", step.address, namesOf(c), err, step.want)
		}
	}
}

// Nodes and clients with the old and the new certificate of the authority understand each other until the old one ends.
func TestTheAuthorityIsRenewedBeforeItEnds(t *testing.T) {
	path, began := filepath.Join(t.TempDir(), "secure"), time.Now()
	at := func(after time.Duration) (d *Dir, roots *x509.CertPool, node *x509.Certificate) {
		t.Helper()
		d, err := Open(path, began.Add(after))
		if err == nil {
			_, _, err = d.Certify(1, Names{}, true)
		}
		if err == nil {
			node, err = readCertificate(filepath.Join(d.NodeDir(1), nodeFile))
		}
		if err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(filepath.Join(d.NodeDir(1), authorityFile))
		if roots = x509.NewCertPool(); err != nil || !roots.AppendCertsFromPEM(text) {
			t.Fatal("the node has no authority", err)
		}
		return d, roots, node
	}
	const day = 24 * time.Hour
	at(0)
	before, oldRoots, oldNode := at(authorityLife - nodeLife - day)
	after, newRoots, newNode := at(authorityLife - nodeLife + day)
	if !before.Superseded.IsZero() || !after.Superseded.Equal(before.authority.certificate.NotAfter) || !after.authority.certificate.NotAfter.After(began.Add(authorityLife+nodeLife)) {
		t.Errorf("the old certificate ends %s, and the new one %s", after.Superseded, after.authority.certificate.NotAfter)
	}
	for _, roots := range []*x509.CertPool{oldRoots, newRoots} {
		for _, node := range []*x509.Certificate{oldNode, newNode} {
			if _, err := node.Verify(x509.VerifyOptions{Roots: roots, DNSName: "localhost", CurrentTime: after.Superseded.Add(-3 * day)}); err != nil {
				t.Error(err)
			}
		}
	}
	if d := open(t, path); !d.Superseded.IsZero() {
		t.Error("the authority is renewed twice")
	}
}
