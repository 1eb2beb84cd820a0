//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/testing/launcher"
	"github.com/klamm/klamm/interop/broker/platform/business"
)

const (
	// secureDir gets the files of klamm init --secure, and is the name of their profile.
	secureDir = "secure"
	// firstNodes is how many nodes a new cluster has, and maxNodes how many it may grow to.
	firstNodes, maxNodes = 3, 4
	// sitePorts is how many ports a site takes.
	sitePorts = 40
)

// site is a cluster with its files, and the shop's programs that use it. Its nodes have their addresses for good, so another
// cluster can replace a lost one.
type site struct {
	dir   string
	port  int
	klamm string // the operator's binary
	store string // a directory, which all sites share

	// release is the binary with which a node starts, and services are those that start beside the hosts.
	release  string
	services []service
	// users is the line of klamm config users, or "".
	users string
	// teamPassword is the shop's.
	teamPassword string

	nodes    map[int]*launcher.Process // the members of the cluster, whether they run or not
	programs []*launcher.Process
}

func newSite(dir string, port int, klamm, store string) *site {
	return &site{dir: dir, port: port, klamm: klamm, store: store, release: klamm, nodes: map[int]*launcher.Process{}}
}

func (s *site) path(names ...string) string {
	return filepath.Join(append([]string{s.dir}, names...)...)
}

func (s *site) address(node int) string { return fmt.Sprintf("127.0.0.1:%d", s.port+node) }

// ids returns the sorted ids of the nodes.
func (s *site) ids() []int { return slices.Sorted(maps.Keys(s.nodes)) }

// writeFiles writes the certificates and the configuration of some nodes, and keeps what exists.
func (s *site) writeFiles(ctx context.Context, nodes int) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}

	args := []string{"--secure", "--dir", secureDir}
	for id := 1; id <= nodes; id++ {
		args = append(args, "--host", s.address(id))
	}

	return s.do(ctx, from("secure.md", "init", args...))
}

// startCluster starts the first nodes, and waits for them.
func (s *site) startCluster(ctx context.Context) error {
	for id := 1; id <= firstNodes; id++ {
		if err := s.startNode(id); err != nil {
			return err
		}
	}

	return s.awaitNodes(ctx)
}

// awaitNodes waits until the next node may stop.
func (s *site) awaitNodes(ctx context.Context) error {
	return s.do(ctx, from("clusters.md", "cluster health", "--wait", "--timeout", "3m"))
}

// restartNodes is a rolling restart, with the site's current release and services.
func (s *site) restartNodes(ctx context.Context, ids ...int) error {
	if err := s.awaitNodes(ctx); err != nil {
		return err
	}

	for _, id := range ids {
		s.nodes[id].Stop()
		if err := s.startNode(id); err != nil {
			return err
		}
		if err := s.awaitNodes(ctx); err != nil {
			return err
		}
	}

	return nil
}

// lose kills everything, and deletes the nodes' disks. The local state of the application and of SQL survives.
func (s *site) lose(ctx context.Context) (err error) {
	ids := s.ids()
	s.kill()

	for _, id := range ids {
		err = errors.Join(err, s.replaceDisk(ctx, id))
	}

	return err
}

// kill ends all processes of the site.
func (s *site) kill() {
	for _, n := range s.nodes {
		n.Kill()
	}
	clear(s.nodes)
	s.killPrograms()
}

// id returns the id of the cluster.
func (s *site) id(ctx context.Context) (string, error) {
	return s.line(ctx, from("backup.md", "cluster id"))
}

// connect returns a client with the administrator's rights. The caller must close it.
func (s *site) connect(ctx context.Context) (*client.Client, error) {
	properties, err := client.LoadProperties(s.clientProperties(), nil)
	if err != nil {
		return nil, err
	}
	config, err := client.NewConfig(properties, nil)
	if err != nil {
		return nil, err
	}

	return config.Connect(ctx)
}

// shopAccess returns how the shop's programs reach the site.
func (s *site) shopAccess() business.Access {
	a := business.Access{Registries: s.urls(registry), Authority: s.authority(), User: business.Team, Password: s.teamPassword}
	for id := 1; id <= firstNodes; id++ {
		a.Brokers = append(a.Brokers, s.address(id))
	}

	return a
}

// adminPassword returns "" if the file is missing, and the login then fails.
func (s *site) adminPassword() string {
	password, _ := os.ReadFile(s.path(secureDir, "clients", "password"))
	return strings.TrimSpace(string(password))
}

func (s *site) clientProperties() string { return s.path(secureDir, "clients", "client.properties") }

func (s *site) authority() string { return s.path(secureDir, "clients", "ca.pem") }

// writeLines writes a file in the site's directory.
func (s *site) writeLines(name string, lines ...string) error {
	return os.WriteFile(s.path(name), []byte(strings.Join(lines, "\n")+"\n"), 0o600)
}
