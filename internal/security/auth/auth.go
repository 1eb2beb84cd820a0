// Package auth has principals, and authorizers that decide what they may do.
package auth

import (
	"fmt"
	"net"
	"slices"
)

// Principal identifies a client, as in Kafka: a type and a name.
type Principal struct{ Type, Name string }

// Anonymous is the principal of a connection without authentication.
var Anonymous = Principal{Type: "User", Name: "ANONYMOUS"}

// String returns the form that Kafka's ACLs use, such as User:alice.
func (p Principal) String() string { return p.Type + ":" + p.Name }

// Authenticated reports whether the client has authenticated.
func (p Principal) Authenticated() bool { return p != Anonymous && p != Principal{} }

// Nodes tells the connections of other nodes from those of clients.
type Nodes struct {
	// Listeners are the names of the listeners without TLS that nodes use. Whoever connects there is a node, unless it
	// has authenticated as somebody else.
	Listeners []string
	// Super are the principals that are nodes wherever they have authenticated (super.users).
	Super []Principal
	// Open are the names of the listeners on which everybody is a node, as in Kafka without an authorizer.
	Open []string
}

// Include reports whether a connection to a listener belongs to a node.
func (n Nodes) Include(listener string, p Principal) bool {
	if slices.Contains(n.Open, listener) {
		return true
	}
	if p.Authenticated() {
		return slices.Contains(n.Super, p)
	}
	return slices.Contains(n.Listeners, listener)
}

// ResourceType is a type of resource, with the number that Kafka's protocol uses (KIP-11).
type ResourceType int8

// The resource types of Kafka's protocol.
const (
	UnknownResource ResourceType = 0
	AnyResource     ResourceType = 1
	Topic           ResourceType = 2
	Group           ResourceType = 3
	Cluster         ResourceType = 4
	TransactionalID ResourceType = 5
	DelegationToken ResourceType = 6
	UserResource    ResourceType = 7
)

// Operation is an operation on a resource, with the number that Kafka's protocol uses.
type Operation int8

// The operations of Kafka's protocol.
const (
	UnknownOperation Operation = 0
	AnyOperation     Operation = 1
	All              Operation = 2
	Read             Operation = 3
	Write            Operation = 4
	Create           Operation = 5
	Delete           Operation = 6
	Alter            Operation = 7
	Describe         Operation = 8
	ClusterAction    Operation = 9
	DescribeConfigs  Operation = 10
	AlterConfigs     Operation = 11
	IdempotentWrite  Operation = 12
	CreateTokens     Operation = 13
	DescribeTokens   Operation = 14
	TwoPhaseCommit   Operation = 15
)

// String returns the type as klamm acl writes it, such as topic.
func (t ResourceType) String() string {
	if names := []string{"unknown", "any", "topic", "group", "cluster", "txn", "token", "user"}; t >= 0 && int(t) < len(names) {
		return names[t]
	}
	return fmt.Sprintf("type-%d", int8(t))
}

// String returns the operation as klamm acl writes it, such as describe-configs.
func (o Operation) String() string {
	if names := []string{"unknown", "any", "all", "read", "write", "create", "delete", "alter", "describe", "cluster-action", "describe-configs", "alter-configs",
		"idempotent-write", "create-tokens", "describe-tokens", "two-phase-commit"}; o >= 0 && int(o) < len(names) {
		return names[o]
	}
	return fmt.Sprintf("operation-%d", int8(o))
}

// ClusterName is the name of the only resource of type Cluster.
const ClusterName = "kafka-cluster"

// Authorizer decides what principals may do. It is called for every resource of every request, and must not allocate
// or wait.
type Authorizer interface {
	// Allowed reports whether a subject, connected from that address, may do op to the resource.
	Allowed(who Subject, from net.Addr, op Operation, resource ResourceType, name string) bool
	// AllowedSomewhere reports whether a subject may do op to at least one resource of a type (KIP-679).
	AllowedSomewhere(who Subject, from net.Addr, op Operation, resource ResourceType) bool
	// Changes returns a number that is another one after permissions have changed. Who keeps an answer for later requests asks
	// again then.
	Changes() int64
	// Enabled reports whether there are ACLs. If not, requests about them fail with SECURITY_DISABLED.
	Enabled() bool
}

// Open allows everything, like a broker without an authorizer.
type Open struct{}

// Allowed returns true.
func (Open) Allowed(Subject, net.Addr, Operation, ResourceType, string) bool { return true }

// AllowedSomewhere returns true.
func (Open) AllowedSomewhere(Subject, net.Addr, Operation, ResourceType) bool { return true }

// Changes returns 0.
func (Open) Changes() int64 { return 0 }

// Enabled returns false.
func (Open) Enabled() bool { return false }

// operationsOf lists the operations for each resource type, as in Kafka's AclEntry.
var operationsOf = map[ResourceType][]Operation{
	DelegationToken: {Describe},
	UserResource:    {CreateTokens, DescribeTokens},
	Topic:           {Read, Write, Create, Describe, Delete, Alter, DescribeConfigs, AlterConfigs},
	Group:           {Read, Describe, Delete, DescribeConfigs, AlterConfigs},
	Cluster:         {Create, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite, Alter, Describe},
	TransactionalID: {Describe, Write, TwoPhaseCommit},
}

// OperationsOf returns the operations that a resource type has. The slice must not be changed.
func OperationsOf(resource ResourceType) []Operation { return operationsOf[resource] }

// AuthorizedOperations returns the bit field for responses that describe a resource (KIP-430): bit n is set if operation
// n is allowed.
func AuthorizedOperations(a Authorizer, who Subject, from net.Addr, resource ResourceType, name string) int32 {
	var bits int32
	for _, op := range operationsOf[resource] {
		if a.Allowed(who, from, op, resource, name) {
			bits |= 1 << op
		}
	}
	return bits
}
