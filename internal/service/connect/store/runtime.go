package store

import "encoding/json"

// The names of the runtimes.
const (
	RuntimeKlamm = "klamm"
	RuntimeJava  = "java"
)

// Runtime says which kind of worker runs a connector. It is decided when the configuration is stored, so all workers
// agree, and a later change behind a config provider cannot send a connector to Java without an administrator.
type Runtime struct {
	// Name is RuntimeKlamm or RuntimeJava. It is empty if Java's worker or an earlier release has stored the connector.
	Name string `json:"name"`
	// Reason says why the connector runs in Java.
	Reason string `json:"reason,omitempty"`
	// Type is source or sink, for Java.
	Type string `json:"type,omitempty"`
	// Passwords are the keys that Java's plugins define as passwords.
	Passwords []string `json:"passwords,omitempty"`
	// Moved says that the connector has come from Klamm, and that no user has confirmed that yet.
	Moved bool `json:"moved,omitempty"`
	// Control is zero except for Apache's Iceberg sink.
	Control ControlTopic `json:"control_topic_v1,omitzero"`
}

// ControlTopic identifies the topic whose offsets the tables of Apache's Iceberg sink remember.
type ControlTopic struct {
	// Name is the topic's name, and ID its id, which is empty until it exists.
	Name string `json:"name"`
	ID   string `json:"id,omitempty"`
	// History is what incarnation.Info.History has returned for its cluster.
	History string `json:"history,omitempty"`
	// Problem says why the sink is kept from running, or is empty.
	Problem string `json:"problem,omitempty"`
}

// InJava reports whether Java's worker runs the connector.
func (c Connector) InJava() bool { return c.Runtime.Name == RuntimeJava }

// Record returns the record that sets the connector's configuration and runtime. Other readers ignore the runtime.
func (c Connector) Record() Record {
	return record(prefixConnector+c.Name, map[string]any{"properties": c.Config, "klamm_runtime_v1": c.Runtime})
}

// KeyAuthority is the key of the certificate authority in the config topic of Java's workers.
const KeyAuthority = "klamm-authority-v1"

// AuthorityRecord returns the record that stores the authority.
func AuthorityRecord(pem string) Record { return record(KeyAuthority, map[string]any{"pem": pem}) }

// Authority returns the certificate and the key of the authority as PEM, or "".
func (c *Configs) Authority() string {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.authority
}

// KeyIsolation is the key under which the config topic of Java's workers says which connectors are kept from the JVMs.
const KeyIsolation = "klamm-isolation-v1"

// IsolationRecord returns the record that stores a value under KeyIsolation, as JSON.
func IsolationRecord(value any) Record { return record(KeyIsolation, value) }

// Isolation returns the value of KeyIsolation, or nil. The caller must not change it.
func (c *Configs) Isolation() json.RawMessage {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.isolation
}
