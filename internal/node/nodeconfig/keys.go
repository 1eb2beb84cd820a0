package nodeconfig

import (
	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/broker/backup"
	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/restorepoint"
	"github.com/klamm/klamm/internal/broker/server"
	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/broker/telemetry"
	"github.com/klamm/klamm/internal/broker/tier"
	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/cluster/balancer"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/sasl"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// Keys returns all configuration keys: those that a package of Klamm obeys, and all others that Apache Kafka
// 4.4.0 has, which have no effect.
func Keys() (*config.Set, error) {
	return config.NewSet(append(declaredKeys(), inertKeys())...)
}

// declaredKeys returns the keys that each package declares.
func declaredKeys() [][]config.Key {
	return [][]config.Key{
		ConfigKeys(),
		acl.ConfigKeys(),
		api.ConfigKeys(),
		auth.ConfigKeys(),
		backup.ConfigKeys(),
		balancer.ConfigKeys(),
		commitlog.BrokerConfigKeys(),
		commitlog.TopicConfigKeys(),
		controller.ConfigKeys(),
		coordinator.ConfigKeys(),
		delivery.ConfigKeys(),
		group.ConfigKeys(),
		objectstore.ConfigKeys(),
		quorum.ConfigKeys(),
		replica.ConfigKeys(),
		restorepoint.ConfigKeys(),
		sasl.ConfigKeys(),
		server.ConfigKeys(),
		sharestate.ConfigKeys(),
		telemetry.ConfigKeys(),
		tier.ConfigKeys(),
		txn.ConfigKeys(),
	}
}

// ConfigKeys returns the keys that the node itself obeys: its identity, listeners and directories.
func ConfigKeys() []config.Key {
	return []config.Key{
		{Name: "admin.listener", Scope: config.Broker, Kind: config.String, Default: DefaultAdminListener,
			Doc: "The address (host:port) that serves /livez, /readyz, /metrics and /debug/pprof; empty for none. With SASL_SSL:// before it, clients use HTTPS and log in."},
		{Name: "advertised.listeners", Scope: config.Broker, Kind: config.List, Null: true,
			Doc: "The addresses that clients are told to connect to, by listener. If not set, clients are told the address that they already use, and for other brokers the one that these listen on."},
		{Name: "authorizer.class.name", Scope: config.Broker, Kind: config.String, Default: "",
			Doc: "What decides on the permissions of clients: " + acl.StandardAuthorizer + " for ACLs, or empty, and everyone may do everything."},
		{Name: "broker.id", Scope: config.Broker, Kind: config.Int, Default: "-1", Check: config.AtLeast(-1),
			Doc: "The old name of node.id."},
		{Name: "broker.rack", Scope: config.Broker, Kind: config.String, Null: true,
			Doc: "The rack of this broker. Replicas are spread over racks, and consumers can read from a replica in their own rack."},
		{Name: properties.KeyProviders, Scope: config.Broker, Kind: config.List, Default: "",
			Doc: "Names of places that have configuration values, such as secrets: ${NAME:PATH:KEY} is a value there. config.providers.NAME.class says whether it is a file, a directory or the environment."},
		{Name: "controller.listener.names", Scope: config.Broker, Kind: config.List, Null: true,
			Doc: "The names of the listeners that controllers use."},
		{Name: KeyCordonedLogDirs, Scope: config.Broker, Kind: config.List, Default: "", Update: config.PerBroker,
			Doc: "Log directories that receive no new replicas (KIP-1066); * means all."},
		{Name: "controller.quorum.auto.join.enable", Scope: config.Broker, Kind: config.Boolean, Default: "true",
			Doc: "Whether a controller that joins a cluster gets a vote by itself, as soon as there is another one: one, three or five controllers vote."},
		{Name: "controller.quorum.bootstrap.servers", Scope: config.Broker, Kind: config.List, Default: "",
			Doc: "The addresses (host:port) of nodes that are controllers. A new node joins their cluster; if there is none yet, all of them create it together. The same list can be on every node. Empty means that the node begins alone."},
		{Name: "controller.quorum.voters", Scope: config.Broker, Kind: config.List, Default: "",
			Doc: "The nodes that vote in a new cluster, as id@host:port. Usually, controller.quorum.bootstrap.servers is enough."},
		{Name: "inter.broker.listener.name", Scope: config.Broker, Kind: config.String, Null: true,
			Doc: "The listener that brokers use to talk to each other."},
		{Name: KeyOpenPages, Scope: config.Broker, Kind: config.List, Default: "/livez,/readyz", Check: pageList,
			Doc: "The pages of the admin listener that need no login, if it has logins."},
		{Name: keyFirstUsers, Scope: config.Broker, Kind: config.Password, Null: true, Check: func(v string) error { _, err := parseFirstUsers(v); return err },
			Doc: "Users that a new cluster has from the beginning, with what a server keeps of their passwords. klamm init --secure writes it. Later, klamm user manages users, and the key has no effect."},
		firstRolesKey(),
		servicesKey(),
		{Name: "listener.security.protocol.map", Scope: config.Broker, Kind: config.String, Default: "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT",
			Doc: "The security protocol of each listener, as NAME:PROTOCOL."},
		{Name: "listeners", Scope: config.Broker, Kind: config.List, Default: "PLAINTEXT://:9092",
			Doc: "The addresses that the broker listens on, as NAME://host:port. Without a host, only clients on the same machine can connect."},
		{Name: "log.dir", Scope: config.Broker, Kind: config.List, Default: "/tmp/kafka-logs",
			Doc: "The old name of log.dirs. Its default applies only to a node that has data there already."},
		{Name: "log.dirs", Scope: config.Broker, Kind: config.List, Null: true,
			Doc: "The directories that hold the data. A new node needs at least one."},
		{Name: KeyWALDirs, Scope: config.Broker, Kind: config.List, Null: true,
			Doc: "Directories on other volumes for the write-ahead log: one for all of log.dirs, or one for each. " +
				"If not set, each log directory holds its own."},
		{Name: KeyWALRepair, Scope: config.Broker, Kind: config.Boolean, Default: "false",
			Doc: "Whether a node that has lost its separate write-ahead log in a crash copies the missing records from other " +
				"replicas. Otherwise it does not start until that log is back."},
		{Name: KeyWALAcceptLoss, Scope: config.Broker, Kind: config.List, Null: true,
			Doc: "The ids of lost write-ahead logs that the node starts without, even if no other replica has their records."},
		{Name: "node.id", Scope: config.Broker, Kind: config.Int, Null: true, Check: config.NotNegative(),
			Doc: "The id of this node, unique in the cluster."},
		{Name: "process.roles", Scope: config.Broker, Kind: config.List, Null: true, Check: config.ListOf("broker", "controller"),
			Doc: "The roles of this process: broker, controller or both."},
		{Name: "request.timeout.ms", Scope: config.Broker, Kind: config.Int, Default: "30000",
			Doc: "How long a broker that coordinates transactions or share groups waits for the response of another one, in milliseconds. It no longer waits once that broker is fenced."},
		{Name: "security.inter.broker.protocol", Scope: config.Broker, Kind: config.String, Default: "PLAINTEXT", Check: config.OneOf("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"),
			Doc: "The security protocol between brokers if inter.broker.listener.name is not set."},
	}
}

// KeyCordonedLogDirs is the config that closes log directories for new replicas (KIP-1066).
const KeyCordonedLogDirs = "cordoned.log.dirs"
