package app

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// localNode is the file by which the commands of the same user find a node.
type localNode struct {
	Addr     string    `json:"addr"`
	Dir      string    `json:"data_dir"`
	PID      int       `json:"pid"`
	Started  time.Time `json:"started"`
	Login    string    `json:"login,omitempty"`    // the file with the client properties that it needs
	Registry string    `json:"registry,omitempty"` // the URL of the schema registry beside it
	Connect  string    `json:"connect,omitempty"`  // the URL of the Connect worker beside it
	SQL      string    `json:"sql,omitempty"`      // the URL of the SQL server beside it
}

// localDir returns the private directory in which a user's nodes announce themselves, or "" if the environment names none.
func (a *App) localDir() string {
	for _, base := range []string{a.Env("XDG_RUNTIME_DIR"), a.Env("XDG_CACHE_HOME")} {
		if base != "" {
			return filepath.Join(base, "klamm")
		}
	}
	if home := a.Env("HOME"); home != "" {
		return filepath.Join(home, ".cache", "klamm")
	}
	return ""
}

// Announce lets the commands of the same user find the node at addr until forget is called. If clients have to log in, login is the
// path of a file with the properties that they need. registry, worker and sql are the URLs of the node's schema registry,
// Connect worker and SQL server, or "". It ignores errors.
func (a *App) Announce(addr, dir, login, registry, worker, sql string) (forget func()) {
	at := a.localDir()
	if at == "" || os.MkdirAll(at, 0o700) != nil {
		return func() {}
	}
	forgetNodes(at, addr)
	pid := os.Getpid()
	path := filepath.Join(at, "node-"+strconv.Itoa(pid)+"-"+strings.NewReplacer(":", "-", "/", "-").Replace(addr)+".json")
	b, err := json.Marshal(localNode{addr, dir, pid, a.Time(), login, registry, worker, sql})
	if err != nil || WriteFile(path, b, 0o600) != nil {
		return func() {}
	}
	return func() { _ = os.Remove(path) }
}

// forgetNodes removes what nodes that were killed have announced in the directory at, if another one has their address now.
func forgetNodes(at, addr string) {
	files, _ := filepath.Glob(filepath.Join(at, "node-*.json"))
	for _, f := range files {
		var n localNode
		if b, err := os.ReadFile(f); err == nil && json.Unmarshal(b, &n) == nil && sameLocal(n.Addr, addr) {
			_ = os.Remove(f)
		}
	}
}

// localNodes returns the nodes that this user runs on this machine and that accept connections, oldest first.
func (a *App) localNodes() (nodes []localNode) {
	at := a.localDir()
	if at == "" {
		return nil
	}
	files, _ := filepath.Glob(filepath.Join(at, "node-*.json"))
	for _, f := range files {
		b, err := os.ReadFile(f)
		var n localNode
		if err != nil || json.Unmarshal(b, &n) != nil {
			continue
		}
		if !a.listens(n.Addr) {
			_ = os.Remove(f) // the node was killed and could not remove it
			continue
		}
		nodes = append(nodes, n)
	}
	slices.SortStableFunc(nodes, func(a, b localNode) int { return a.Started.Compare(b.Started) })
	return nodes
}

// localCluster is the file by which the commands of the same user find a cluster of klamm local.
type localCluster struct {
	Dir     string   `json:"dir"`
	Addrs   []string `json:"addrs"`   // of all nodes
	Running []string `json:"running"` // of those that were neither killed nor paused
	Login   string   `json:"login,omitempty"`
}

// AnnounceCluster lets the commands of the same user find the cluster that klamm local keeps in dir: all has the
// addresses of its nodes, and running those that can answer. login is as for Announce. Without addresses, the cluster is forgotten. It
// ignores errors.
func (a *App) AnnounceCluster(dir string, all, running []string, login string) {
	at := a.localDir()
	if at == "" {
		return
	}
	name := fnv.New64a()
	_, _ = name.Write([]byte(dir))
	path := filepath.Join(at, fmt.Sprintf("cluster-%x.json", name.Sum64()))
	if len(all) == 0 {
		_ = os.Remove(path)
		return
	}
	for _, addr := range running {
		forgetNodes(at, addr)
	}
	b, err := json.Marshal(localCluster{dir, all, running, login})
	if err == nil && os.MkdirAll(at, 0o700) == nil {
		_ = WriteFile(path, b, 0o600)
	}
}

// localClusters returns the clusters of klamm local that this user runs, with the running nodes that accept connections.
func (a *App) localClusters() (clusters []localCluster) {
	at := a.localDir()
	if at == "" {
		return nil
	}
	files, _ := filepath.Glob(filepath.Join(at, "cluster-*.json"))
	for _, f := range files {
		b, err := os.ReadFile(f)
		var c localCluster
		if err != nil || json.Unmarshal(b, &c) != nil {
			continue
		}
		if _, err := os.Stat(c.Dir); errors.Is(err, fs.ErrNotExist) {
			_ = os.Remove(f) // the user has deleted the cluster's files, and something else may listen there
			continue
		}
		c.Running = slices.DeleteFunc(c.Running, func(addr string) bool { return !a.listens(addr) })
		if len(c.Running) > 0 {
			clusters = append(clusters, c)
		}
	}
	return clusters
}

// LocalClusters returns the directories of the clusters of klamm local that this user runs.
func (a *App) LocalClusters() []string {
	return client.Map(a.localClusters(), func(c localCluster) string { return c.Dir })
}

// localLogin returns the client properties with which to log in at addrs, if a node or cluster that this user runs has one of these
// addresses and says where they are.
func (a *App) localLogin(addrs []string) map[string]string {
	at := a.localDir()
	if at == "" {
		return nil
	}
	login := ""
	files, _ := filepath.Glob(filepath.Join(at, "*.json")) // clusters, and then nodes, which have taken the port if both name it
	for _, f := range files {
		var n struct {
			Addr, Login string
			Running     []string
		}
		b, err := os.ReadFile(f)
		if err != nil || json.Unmarshal(b, &n) != nil {
			continue
		}
		if slices.ContainsFunc(append(n.Running, n.Addr), func(own string) bool {
			return slices.ContainsFunc(addrs, func(addr string) bool { return sameLocal(own, addr) })
		}) {
			login = n.Login
		}
	}
	if login == "" {
		return nil
	}
	properties, err := client.LoadProperties(login, a.Environ)
	if err != nil {
		return nil
	}
	delete(properties, "bootstrap.servers")
	return properties
}

// sameLocal reports whether two addresses are the same port of this machine.
func sameLocal(a, b string) bool {
	host := func(addr string) (port string, ok bool) {
		host, port, err := net.SplitHostPort(addr)
		return port, err == nil && client.Loopback(host)
	}
	p, ok := host(a)
	q, ok2 := host(b)
	return ok && ok2 && p == q
}

// localBrokers chooses what to connect to when nothing names it: the cluster of klamm local to which the default address
// belongs, so that commands work while that node is down; the default address if a broker listens there; otherwise the
// only node or cluster that this user runs. It fails if there are several.
func (a *App) localBrokers() (addrs []string, from string, err error) {
	clusters := a.localClusters()
	for _, c := range clusters {
		if slices.Contains(c.Addrs, DefaultBroker) {
			return c.Running, "the cluster in " + c.Dir, nil
		}
	}
	if a.listens(DefaultBroker) {
		return []string{DefaultBroker}, "the default", nil
	}
	nodes := a.localNodes()
	switch {
	case len(nodes)+len(clusters) == 0:
		return []string{DefaultBroker}, "the default", nil
	case len(nodes) == 0 && len(clusters) == 1:
		return clusters[0].Running, "the cluster in " + clusters[0].Dir, nil
	case len(nodes) == 1 && len(clusters) == 0:
		return []string{nodes[0].Addr}, "the only node on this machine", nil
	}
	var running []string
	last := ""
	for _, c := range clusters {
		last = strings.Join(c.Running, ",")
		running = append(running, fmt.Sprintf("%s (klamm local in %s)", last, c.Dir))
	}
	for _, n := range nodes {
		last = n.Addr
		running = append(running, fmt.Sprintf("%s (data in %s)", n.Addr, n.Dir))
	}
	return nil, "", &failure.Error{Code: failure.CodeUsage, What: "several nodes run on this machine, none of them on " + DefaultBroker,
		Why: strings.Join(running, "\n"), Try: "-b " + last + ", or export KLAMM_BROKERS=" + last}
}

// listens reports whether something accepts connections at addr.
func (a *App) listens(addr string) bool {
	if a.Listens != nil {
		return a.Listens(addr)
	}
	// A port of this machine on which nobody listens refuses the connection at once. Only a busy machine takes longer.
	return client.Listens(addr, 5*time.Second)
}
