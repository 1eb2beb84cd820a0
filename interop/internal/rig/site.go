//go:build unix

// Package rig runs secure clusters of klamm processes, and the commands of the manual on them.
// The suites platform and aged share that. It also has the faults of processes that nemesis and alerts cause.
package rig

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/security/role"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// SecureDir gets the files of klamm init --secure, and is the name of their profile.
const SecureDir = "secure"

// RoleUsers are the users that klamm init gives the role of their name, if it sets up all services.
var RoleUsers = []string{role.Developer, role.Registry, role.Connect, role.SQL, role.Scheduler, role.Mirror}

// Site is a cluster with its files. Its nodes have their addresses for good, so another cluster can replace a lost one.
type Site struct {
	Dir   string
	Port  int    // node N listens at Port+N
	Klamm string // the operator's binary
	Store string // a directory, which all sites share

	// Release is the binary with which a node starts.
	Release string
	// WithServices has klamm init set up all services.
	WithServices bool
	// Users is the line of klamm config users, or "".
	Users string
	// CommandTimeout guards against a command that hangs.
	CommandTimeout time.Duration

	Nodes map[int]*launcher.Process // the members of the cluster, whether they run or not
}

// NewSite returns a site without files or nodes.
func NewSite(dir string, port int, klamm, store string) *Site {
	return &Site{
		Dir:            dir,
		Port:           port,
		Klamm:          klamm,
		Store:          store,
		Release:        klamm,
		CommandTimeout: 4 * time.Minute,
		Nodes:          map[int]*launcher.Process{},
	}
}

// ShareSecrets gives a new site the passwords that klamm init has made for an old one, whose users it is going to take over.
// Call it before WriteFiles.
func (s *Site) ShareSecrets(old *Site) error {
	for _, user := range append([]string{"admin", "node"}, RoleUsers...) {
		if old.Password(user) == "" { // of a service that does not run
			continue
		}

		if err := os.MkdirAll(filepath.Dir(s.passwordFile(user)), 0o700); err != nil {
			return err
		}
		if err := os.Link(old.passwordFile(user), s.passwordFile(user)); err != nil {
			return err
		}
	}

	return nil
}

// Path returns the path of a file in the site's directory.
func (s *Site) Path(names ...string) string {
	return filepath.Join(append([]string{s.Dir}, names...)...)
}

// Address returns where a node serves clients.
func (s *Site) Address(node int) string { return fmt.Sprintf("127.0.0.1:%d", s.Port+node) }

// IDs returns the sorted ids of the nodes.
func (s *Site) IDs() []int { return slices.Sorted(maps.Keys(s.Nodes)) }

// WriteFiles writes the certificates and the configuration of some nodes, and keeps what exists.
func (s *Site) WriteFiles(ctx context.Context, nodes int) error {
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return err
	}

	args := []string{"--secure", "--dir", SecureDir}
	if s.WithServices {
		args = append(args, "--services", "all")
	}
	for id := 1; id <= nodes; id++ {
		args = append(args, "--host", s.Address(id))
	}

	if err := s.Do(ctx, From("secure.md", "init", args...)); err != nil || !s.WithServices {
		return err
	}

	// The services get other ports than those in the profile, and health has to find them by itself.
	brokers := "bootstrap.servers=" + strings.Join([]string{s.Address(1), s.Address(2), s.Address(3)}, ",")
	return s.Do(ctx, From(CommandsPage, "profile create", SecureDir, "--force", "-X", brokers,
		"-X", "security.protocol=SASL_SSL", "-X", "ssl.ca.location="+s.Authority(), "-X", "sasl.mechanism=SCRAM-SHA-512",
		"-X", "sasl.username=admin", "-X", "sasl.password=file:"+s.passwordFile("admin")))
}

// AwaitNodes waits until the next node may stop.
func (s *Site) AwaitNodes(ctx context.Context) error {
	// The command gives up before it is killed, so that it can say why.
	timeout := s.CommandTimeout * 3 / 4
	return s.Do(ctx, From("clusters.md", "cluster health", "--wait", "--timeout", timeout.String()))
}

// ID returns the id of the cluster.
func (s *Site) ID(ctx context.Context) (string, error) {
	return s.Line(ctx, From("backup.md", "cluster id"))
}

// Connect returns a client with the administrator's rights. The caller must close it.
func (s *Site) Connect(ctx context.Context, options ...kgo.Opt) (*client.Client, error) {
	properties, err := client.LoadProperties(s.clientProperties(), nil)
	if err != nil {
		return nil, err
	}
	config, err := client.NewConfig(properties, nil)
	if err != nil {
		return nil, err
	}

	return config.Connect(ctx, options...)
}

// AdminPassword returns the administrator's Password.
func (s *Site) AdminPassword() string { return s.Password("admin") }

// Password returns the one that klamm init has made for a user, or "" if the file is missing. The login then fails.
func (s *Site) Password(user string) string {
	password, _ := os.ReadFile(s.passwordFile(user))
	return strings.TrimSpace(string(password))
}

func (s *Site) passwordFile(user string) string {
	switch user {
	case "admin":
		return s.Path(SecureDir, "clients", "password")
	case role.Developer:
		return s.Path(SecureDir, user, "password")
	}
	return s.Path(SecureDir, user+".password")
}

func (s *Site) clientProperties() string { return s.Path(SecureDir, "clients", "client.properties") }

// Authority returns the file with the certificate that has signed the nodes'.
func (s *Site) Authority() string { return s.Path(SecureDir, "clients", "ca.pem") }

// WriteLines writes a file in the site's directory.
func (s *Site) WriteLines(name string, lines ...string) error {
	return os.WriteFile(s.Path(name), []byte(strings.Join(lines, "\n")+"\n"), 0o600)
}
