// Package nodeconfig reads and checks a node's configuration, which has the format of Kafka's server.properties.
package nodeconfig

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/cluster/bootstrap"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/sasl"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// The defaults of a node.
const (
	// DefaultAdminListener is the address of the admin listener.
	DefaultAdminListener = "127.0.0.1:9644"
	// DefaultPort is the port for Kafka clients.
	DefaultPort = 9092
)

// Config is the configuration of a node. Read, Dev and tests create it.
type Config struct {
	// NodeID is the node's id in its cluster, at least 0.
	NodeID int32
	// Broker and Controller are the roles of the node, at least one. A controller can vote on the cluster's metadata.
	Broker, Controller bool
	// Voters are the addresses where the node finds its cluster, or the nodes to create it with: those in
	// controller.quorum.voters, or else in controller.quorum.bootstrap.servers. Empty means that the node begins alone;
	// others can join it later.
	Voters []bootstrap.Address
	// AutoJoin says that the node asks for a vote if it is a controller.
	AutoJoin bool
	// ClusterID is the id for a new cluster, or empty for a random one. If the directories already have a
	// cluster id, this must be the same or empty.
	ClusterID string
	// NewClusterID replaces the random id if this node creates a cluster. Unlike ClusterID, it does not keep the node
	// from a cluster with another id.
	NewClusterID string
	// Listeners are all listeners, including those for controllers, in the file's order.
	Listeners []Listener
	// Advertised holds the addresses that clients are told to connect to, by listener name. For other
	// listeners each client is told the address that it already uses.
	Advertised map[string]Endpoint
	// InterBroker is the name of the listener that brokers use to talk to each other. A node that is only a controller has no such
	// listener.
	InterBroker string
	// SuperUsers may do everything. With TLS, they are also the nodes of the cluster.
	SuperUsers []auth.Principal
	// Logins say who may log in at the listeners with SASL, by their names.
	Logins map[string]sasl.Options
	// Account is this node's user at the others. It has no name if nodes do not use SASL.
	Account sasl.Account
	// ControllerLink is how this node connects to controllers. It is nil if it connects to all nodes in the same way.
	ControllerLink *Link
	// NodeUsers are the accounts of this node that count as nodes although SuperUsers lacks them. See Source.KafkaTrust.
	NodeUsers []auth.Principal
	// OpenListeners are the names of the listeners on which every client may act as a node. See Source.KafkaTrust.
	OpenListeners []string
	// FirstUsers are created with a new cluster.
	FirstUsers []User
	// FirstACLs are created with a new cluster. They have no ids.
	FirstACLs []acl.Entry
	// LogDirs are the log directories, at least one.
	LogDirs []string
	// DirsByDefault says that nobody has named a directory for the node's data, so that LogDirs has Kafka's default in /tmp.
	DirsByDefault bool
	// MetadataDir is the directory of the metadata log, which may be one of LogDirs.
	MetadataDir string
	// WALDirs has the directory of the write-ahead log for each of LogDirs. It is empty if they hold their own.
	WALDirs []string
	// Store describes the store of tiered storage. It is nil if tiered storage is off, or no store is configured.
	Store *objectstore.Options
	// StoreIgnored says why Store is nil although tiered storage is on, with the remedy. It contains no secret.
	StoreIgnored string
	// AdminListener is the address (host:port) of the admin listener, or empty for none.
	AdminListener string
	// AdminProtocol is its security protocol, empty for PLAINTEXT. With a SASL protocol, clients log in with HTTP's own means.
	AdminProtocol string
	// AdminRestricted limits the admin listener to metrics and probes, because other machines reach it without a login.
	AdminRestricted bool
	// AdminFollowsCluster says that the admin listener has no authentication of its own, although the cluster has. Its pages
	// other than metrics and probes then need the login of one of the cluster's users.
	AdminFollowsCluster bool
	// AdminAdmitsAnonymous says that one of the other listeners has no authentication, so the ACLs of User:ANONYMOUS count too.
	AdminAdmitsAnonymous bool
	// AdminOptional makes the node start without its admin listener, with a warning, if the address is in use. That is so if the
	// address is the default one, because another node on the machine may have it.
	AdminOptional bool
	// DrainTimeout is how long a stopping node tries to answer pending requests; 0 means 2 s. Fetches that
	// wait for records and members that wait for their group are answered at once.
	DrainTimeout time.Duration
	// Services holds the properties of each service that runs beside the node, without their prefix.
	Services map[string]map[string]string
	// SharedServiceKeys has the settings for all services, without SharedServicePrefix.
	SharedServiceKeys map[string]string
	// ServiceKeys are the keys that are set for services, including services that do not run.
	ServiceKeys []PlacedKey
	// Static holds the values of broker keys from the file, the environment and flags.
	Static config.Static
	// Origins says where each key in Static was set: "FILE:LINE", "environment NAME" or "flag --override".
	Origins map[string]string
	// Keys are all configuration keys.
	Keys *config.Set
	// NoEffect are the keys in Static that are known but have no effect, sorted.
	NoEffect []string
	// Warnings are messages to log when the node starts.
	Warnings []string
}

// Dirs returns the log directories, after the directory of the metadata log if that is not one of them.
func (c *Config) Dirs() []string {
	if slices.Contains(c.LogDirs, c.MetadataDir) {
		return c.LogDirs
	}
	return append([]string{c.MetadataDir}, c.LogDirs...)
}

// Listener is a named listener.
type Listener struct {
	// Name is the listener's name, in upper case.
	Name string
	// Protocol is the security protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.
	Protocol string
	// Hosts are the addresses to listen on: one, or both loopback addresses. An empty one means all interfaces.
	Hosts []string
	// Port is the port to listen on; 0 means that the system chooses one.
	Port int
	// Controller is set if the listener is only for controllers.
	Controller bool
}

// Endpoint is an address that clients are told to connect to.
type Endpoint struct {
	Host string
	Port int
}
