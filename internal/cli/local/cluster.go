package local

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/secure"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/properties"
)

// defaultDir is the directory of the cluster without --dir.
const defaultDir = "klamm-local"

// stateFile is the file in that directory that lists the nodes.
const stateFile = "cluster.json"

// cluster is a cluster on this machine, as the state file describes it.
type cluster struct {
	dir   string      // absolute
	files *secure.Dir // of a secure cluster that starts

	Nodes []member `json:"nodes"` // by id, from 1 on
	// Voters is how many nodes the cluster began with whose addresses are in controller.quorum.bootstrap.servers.
	Voters int `json:"voters"`
	// Secure is set if clients and nodes have to log in.
	Secure bool `json:"secure,omitempty"`
}

// member is a node of the cluster. Its files are beside the state file.
type member struct {
	ID    int32  `json:"node_id"`
	Addr  string `json:"address"`
	Admin string `json:"admin"` // its admin listener
	process
}

// find loads the cluster in dir. Without dir, it is the one in the working directory, otherwise the only one that this user
// runs. It fails if there is none.
func find(a *app.App, dir string) (*cluster, error) {
	c, err := load(cmp.Or(dir, defaultDir))
	if err != nil || len(c.Nodes) > 0 {
		return c, err
	}
	if others := a.LocalClusters(); dir == "" && len(others) == 1 {
		if other, err := load(others[0]); err == nil && len(other.Nodes) > 0 {
			return other, nil
		}
	}
	return nil, &failure.Error{Code: failure.CodeNotFound, What: "no cluster in " + c.dir, Try: "klamm local up -n 3, or --dir if it is elsewhere"}
}

// findToDisrupt is find for commands that stop nodes or cut them off. Without dir, they leave a cluster alone unless the
// working directory is in or below the directory that contains it.
func findToDisrupt(a *app.App, dir string) (*cluster, error) {
	c, err := find(a, dir)
	if err != nil || dir != "" {
		return c, err
	}
	here, _ := os.Getwd()
	if below, err := filepath.Rel(filepath.Dir(c.dir), here); err == nil && filepath.IsLocal(below) {
		return c, nil
	}
	return nil, &failure.Error{
		Code: failure.CodeNotFound,
		What: "no cluster in " + filepath.Join(here, defaultDir),
		Why:  "a cluster runs in " + c.dir + ", which may belong to other work",
		Try:  "--dir " + humanize.Quote(c.dir) + ", if you mean that one",
	}
}

// load reads the state file in dir. Without one, the cluster has no nodes.
func load(dir string) (*cluster, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, failure.Input(err, "could not find the working directory")
	}
	c := &cluster{dir: dir}
	path := filepath.Join(dir, stateFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err == nil {
		err = json.Unmarshal(b, c)
	}
	if err != nil {
		return nil, failure.Input(err, "could not read %s", path)
	}
	return c, nil
}

// save writes the state file, and lets other commands find the nodes that run.
func (c *cluster) save(a *app.App) error {
	b, err := json.MarshalIndent(c, "", "  ")
	if err == nil {
		err = app.WriteFile(filepath.Join(c.dir, stateFile), append(b, '\n'), 0o600)
	}
	if err != nil {
		return failure.Input(err, "could not write the state of the cluster")
	}
	login := ""
	if c.Secure {
		login = secure.ClientFile(c.secrets())
	}
	a.AnnounceCluster(c.dir, c.addrs(nil), c.addrs(func(n member) bool { return n.state() == stateRunning }), login)
	return nil
}

// addrs returns the addresses of the nodes for which want is true, or of all.
func (c *cluster) addrs(want func(member) bool) (addrs []string) {
	for _, n := range c.Nodes {
		if want == nil || want(n) {
			addrs = append(addrs, n.Addr)
		}
	}
	return addrs
}

// file returns the path of a node's file or directory: node-1.properties, node-1.log or node-1, which has its data.
func (c *cluster) file(n member, suffix string) string {
	return filepath.Join(c.dir, fmt.Sprintf("node-%d%s", n.ID, suffix))
}

// secrets returns the directory with the certificates and passwords of a secure cluster, and the files for its clients.
func (c *cluster) secrets() string { return filepath.Join(c.dir, "secure") }

// grow adds nodes until there are count. The first one listens on port, the next one on the port after it.
func (c *cluster) grow(count, port int, free func(addr string) bool) {
	if len(c.Nodes) == 0 {
		c.Voters = min((count-1)|1, 5) // 1, 3 or 5
	}
	for len(c.Nodes) < count {
		id := len(c.Nodes) + 1
		// The usual ports are 9092 and 9644. At the same distance, clusters with different ports do not meet.
		own := port + id - 1
		admin := (own + 9644 - 9092) % 65536
		for admin < 1024 || !free(adminAddr(admin)) {
			admin = (admin + 100) % 65536
		}
		c.Nodes = append(c.Nodes, member{ID: int32(id), Addr: net.JoinHostPort("localhost", strconv.Itoa(own)), Admin: adminAddr(admin)})
	}
}

// adminAddr returns the address of an admin listener.
func adminAddr(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// adminListener returns where a node serves its metrics. Its file decides, because overrides and edits end up there. addr is "" if
// the listener is turned off.
func (c *cluster) adminListener(n member) (scheme, addr string) {
	value := n.Admin
	if file, err := properties.ReadFile(c.file(n, ".properties")); err == nil {
		if set, ok := file.Map()["admin.listener"]; ok {
			value = strings.TrimSpace(set)
		}
	}

	protocol, addr, ok := strings.Cut(value, "://")
	switch {
	case !ok:
		return "http", value
	case strings.HasSuffix(strings.ToUpper(protocol), "SSL"):
		return "https", addr
	}
	return "http", addr
}

// properties returns the file with which a node starts. settings and extra are further lines.
func (c *cluster) properties(n member, settings, extra []string) []byte {
	protocol := "PLAINTEXT"
	if c.Secure {
		protocol = secure.Protocol
	}
	lines := []string{
		fmt.Sprintf("# Node %d of a cluster on this machine, written by klamm local up. Your changes stay, and take effect when the node", n.ID),
		"# starts again.",
		fmt.Sprintf("node.id=%d", n.ID),
		"process.roles=broker,controller",
		"listeners=" + protocol + "://" + n.Addr,
		"controller.quorum.bootstrap.servers=" + strings.Join(c.addrs(nil)[:min(c.Voters, len(c.Nodes))], ","),
		"log.dirs=" + c.file(n, ""),
		"admin.listener=" + protocol + "://" + n.Admin,
		"group.initial.rebalance.delay.ms=0",
		"group.streams.initial.rebalance.delay.ms=0",
	}
	return []byte(strings.Join(slices.Concat(lines, settings, extra), "\n") + "\n")
}

// pick returns the nodes with the ids of args.
func (c *cluster) pick(cmd *cobra.Command, args []string) (nodes []*member, err error) {
	for _, arg := range args {
		id, err := strconv.Atoi(arg)
		if err != nil {
			return nil, app.Usage(cmd, "%s is not a node id; klamm local list shows them", arg)
		}
		i := slices.IndexFunc(c.Nodes, func(n member) bool { return int(n.ID) == id })
		if i < 0 {
			return nil, failure.NotFound("node", arg, "klamm local list")
		}
		nodes = append(nodes, &c.Nodes[i])
	}
	return nodes, nil
}

// completeNodes completes the ids of the nodes.
func completeNodes(a *app.App, dir *string) app.Completion {
	return func(_ *cobra.Command, args []string, begun string) (words []string, _ cobra.ShellCompDirective) {
		c, err := find(a, *dir)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		for _, n := range c.Nodes {
			if id := strconv.Itoa(int(n.ID)); strings.HasPrefix(id, begun) && !slices.Contains(args, id) {
				words = append(words, id)
			}
		}
		return words, cobra.ShellCompDirectiveNoFileComp
	}
}
