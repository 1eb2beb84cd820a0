// Package quota decides how long clients have to wait because they use more than their quotas allow. Quotas limit the bytes that
// clients produce and fetch (KIP-13), the time of their requests (KIP-124), the partitions that they create and delete (KIP-599),
// and the connections that they open (KIP-612). The package has no clock, lock or I/O: time is an argument.
package quota

import (
	"fmt"
	"math"
	"net/netip"

	"github.com/klamm/klamm/internal/protocol/metadata"
)

// Kind is what a quota limits.
type Kind int8

// The kinds of quotas, with the names of their keys in Kafka.
const (
	Produced    Kind = iota // producer_byte_rate: bytes of Produce requests per second
	Fetched                 // consumer_byte_rate: bytes of records sent to consumers per second
	RequestTime             // request_percentage: time of requests, in percent of one processor
	Mutations               // controller_mutation_rate: partitions created and deleted per second
	Connections             // connection_creation_rate: connections per second from an address
	kinds
)

// kindInfo describes the key of a kind.
type kindInfo struct {
	key  string
	most float64 // the greatest value; 0 if fractions are allowed
}

var infos = [kinds]kindInfo{
	{"producer_byte_rate", math.MaxInt64}, {"consumer_byte_rate", math.MaxInt64}, {"request_percentage", 0},
	{"controller_mutation_rate", 0}, {"connection_creation_rate", math.MaxInt32},
}

// String returns the kind's key.
func (k Kind) String() string { return infos[k].key }

// KindOf returns the kind with a key.
func KindOf(key string) (k Kind, ok bool) {
	for k, i := range infos {
		if i.key == key {
			return Kind(k), true
		}
	}
	return 0, false
}

// Check returns an error if a quota of this kind cannot have the value.
func (k Kind) Check(value float64) error {
	i := infos[k]
	switch {
	case math.IsNaN(value) || value <= 0:
		return fmt.Errorf("the quota %s is %v, and it must be greater than 0; remove it to lift the limit", i.key, value)
	case i.most > 0 && value > i.most:
		return fmt.Errorf("the quota %s is %v, and at most %v is possible; remove it to lift the limit", i.key, value, i.most)
	case i.most > 0 && math.Abs(math.Remainder(value, 1)) > 1e-6:
		return fmt.Errorf("the quota %s is %v, and it must be a whole number", i.key, value)
	}
	return nil
}

// Types of the entities that have quotas, as in Kafka's protocol.
const (
	User     = "user"
	ClientID = "client-id"
	IP       = "ip"
)

// Client is who sends a request. For Connections, User is the address and ID is empty.
type Client struct{ User, ID string }

// scope is how an entity names a user or a client id.
type scope int8

const (
	absent   scope = iota // not at all
	standard              // the default for all that have no quota of their own
	named
)

// precedence has the levels at which quotas can be set. The first one that has a quota for a client applies.
var precedence = [...]struct{ user, id scope }{
	{named, named}, {named, standard}, {named, absent}, {standard, named}, {standard, standard}, {standard, absent}, {absent, named}, {absent, standard},
}

// Limits are all quotas of one kind. The zero value has none.
type Limits struct {
	levels [len(precedence)]map[Client]float64
}

// Empty reports whether nobody has a quota.
func (l *Limits) Empty() bool {
	for _, of := range l.levels {
		if len(of) > 0 {
			return false
		}
	}
	return true
}

// sharer identifies the clients that share a quota. A user's quota is shared by all of its client ids. A default is not: each
// user or client id has as much.
type sharer struct {
	level int8
	Client
}

// of returns the quota that applies to a client, and who shares it. Unlike in Kafka, a client that sends an empty id does not
// escape the defaults.
func (l *Limits) of(c Client) (limit float64, by sharer, ok bool) {
	for i, of := range l.levels {
		if len(of) == 0 {
			continue
		}
		var key Client
		by = sharer{level: int8(i)}
		switch precedence[i].user {
		case named:
			key.User, by.User = c.User, c.User
		case standard:
			by.User = c.User
		}
		switch precedence[i].id {
		case named:
			key.ID, by.ID = c.ID, c.ID
		case standard:
			by.ID = c.ID
		}
		if limit, ok = of[key]; ok {
			return limit, by, true
		}
	}
	return 0, sharer{}, false
}

// Quotas are all client quotas of a cluster, by kind.
type Quotas [kinds]Limits

// From reads the quotas in the metadata. It leaves out the quotas of host names unless resolve returns their addresses.
func From(image *metadata.Image, resolve func(host string) []string) *Quotas {
	q := new(Quotas)
	for entity, values := range image.Quotas() {
		var c Client
		var user, id scope
		hosts := []string{""}
		for _, e := range entity {
			part, of := &c.User, &user
			if e.EntityType == ClientID {
				part, of = &c.ID, &id
			}
			if *of = standard; e.EntityName != nil {
				*part, *of = *e.EntityName, named
			}
			if e.EntityType == IP && e.EntityName != nil {
				hosts = addresses(*e.EntityName, resolve)
			}
		}
		for key, value := range values {
			k, known := KindOf(key)
			if !known {
				continue
			}
			for _, host := range hosts {
				if host != "" {
					c.User = host
				}
				q[k].set(user, id, c, value)
			}
		}
	}
	return q
}

func (l *Limits) set(user, id scope, c Client, limit float64) {
	for i, p := range precedence {
		if p.user == user && p.id == id {
			if l.levels[i] == nil {
				l.levels[i] = map[Client]float64{}
			}
			l.levels[i][c] = limit
		}
	}
}

// addresses returns the addresses of a host in the form that Address gives them.
func addresses(host string, resolve func(host string) []string) (list []string) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []string{Address(ip)}
	}
	if resolve != nil {
		for _, found := range resolve(host) {
			if ip, err := netip.ParseAddr(found); err == nil {
				list = append(list, Address(ip))
			}
		}
	}
	return list
}

// Address returns the name of an address as the user of Connections.
func Address(ip netip.Addr) string { return ip.Unmap().WithZone("").String() }
