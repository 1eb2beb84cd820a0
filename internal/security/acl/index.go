package acl

import (
	"iter"
	"maps"
	"net/netip"
	"slices"
	"sort"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// everybody is the principal of entries that apply to all principals.
var everybody = auth.Principal{Type: "User", Name: "*"}

// anyGroup is the principal of entries that apply to the members of all groups.
var anyGroup = auth.Principal{Type: auth.GroupType, Name: "*"}

// index has the entries of an image, arranged so that a request only touches those that could decide it. It never
// changes.
type index struct {
	changes  int64 // how many indexes came before this one
	image    *metadata.Image
	people   map[auth.Principal]*person
	everyone *person
	// all returns all entries, whomever they name. Only requests that no entry decides need them, so the first one
	// arranges them.
	all func() *resources
}

// person has the entries for one principal.
type person struct {
	entries []*wire.AccessControlEntryRecord
	resources
}

// resources has entries by resource type.
type resources [auth.UserResource + 1]patterns

// patterns has the entries for one type of resource by name.
type patterns struct {
	any      grant // for all names
	literal  map[string]*grant
	prefixed map[string]*grant
	sorted   []prefix // the keys of prefixed
}

// prefix has the entries for names that begin with name.
type prefix struct {
	name string
	*grant
	// parent is the index of the longest other prefix that name begins with, or -1. So all prefixes of a name are a chain.
	parent int
}

// grant says what the entries for the same principal and names allow and deny, by the hosts to which they apply.
type grant struct {
	used  bool
	hosts mask                  // all
	few   map[netip.Prefix]mask // ranges; a single address is one, too
	bits  [2][]int              // the lengths of these ranges, without duplicates: of IPv4, and of IPv6
}

// mask has a bit for each operation.
type mask struct{ allow, deny uint32 }

func (m *mask) add(o mask) { m.allow, m.deny = m.allow|o.allow, m.deny|o.deny }

// newIndex returns an index without entries.
func newIndex() *index {
	return &index{image: metadata.New(""), people: map[auth.Principal]*person{}, everyone: new(person), all: func() *resources { return new(resources) }}
}

// change returns the index of the next image, in which the entries with some ids were created or deleted. It arranges
// the entries of the principals that these name, and shares the others.
func (x *index) change(ids []wire.UUID, image *metadata.Image) *index {
	next := &index{changes: x.changes + 1, image: image, people: maps.Clone(x.people)}
	named := map[auth.Principal]bool{}
	created := map[auth.Principal][]*wire.AccessControlEntryRecord{}
	changed := map[wire.UUID]bool{}
	for _, id := range ids {
		changed[id] = true
		if old := x.image.ACL(id); old != nil {
			named[principalOf(old)] = true
		}
		if e := image.ACL(id); e != nil {
			who := principalOf(e)
			named[who], created[who] = true, append(created[who], e)
		}
	}
	for who := range named {
		entries := created[who]
		if old := x.people[who]; old != nil {
			for _, e := range old.entries {
				if !changed[e.Id] {
					entries = append(entries, e)
				}
			}
		}
		if len(entries) == 0 {
			delete(next.people, who)
			continue
		}
		next.people[who] = &person{entries, arrange(slices.Values(entries))}
	}
	if next.everyone = next.people[everybody]; next.everyone == nil {
		next.everyone = new(person)
	}
	next.all = sync.OnceValue(func() *resources {
		r := arrange(image.ACLs())
		return &r
	})
	return next
}

// arrange returns entries by their resources.
func arrange(entries iter.Seq[*wire.AccessControlEntryRecord]) (r resources) {
	for e := range entries {
		if e.ResourceType >= 0 && int(e.ResourceType) < len(r) { // others are of a newer release, and only asked about there
			r[e.ResourceType].grant(e).add(e)
		}
	}
	for i := range r {
		r[i].sort()
	}
	return r
}

// principalOf returns the principal that an entry names.
func principalOf(e *wire.AccessControlEntryRecord) auth.Principal {
	kind, name, _ := strings.Cut(e.Principal, ":")
	return auth.Principal{Type: kind, Name: name}
}

// grant returns what belongs to the names of an entry.
func (p *patterns) grant(e *wire.AccessControlEntryRecord) *grant {
	names := &p.literal
	switch {
	case e.PatternType == metadata.PrefixedPattern:
		names = &p.prefixed
	case e.ResourceName == metadata.AnyName:
		return &p.any
	}
	if *names == nil {
		*names = map[string]*grant{}
	}
	g := (*names)[e.ResourceName]
	if g == nil {
		g = new(grant)
		(*names)[e.ResourceName] = g
	}
	return g
}

// sort arranges the prefixes once all of them are known.
func (p *patterns) sort() {
	for _, name := range slices.Sorted(maps.Keys(p.prefixed)) {
		parent := len(p.sorted) - 1
		for parent >= 0 && !strings.HasPrefix(name, p.sorted[parent].name) {
			parent = p.sorted[parent].parent
		}
		p.sorted = append(p.sorted, prefix{name, p.prefixed[name], parent})
	}
}

// add adds what an entry says.
func (g *grant) add(e *wire.AccessControlEntryRecord) {
	g.used = true
	m := maskOf(auth.Operation(e.Operation), e.PermissionType)
	if e.Host == anyHost {
		g.hosts.add(m)
		return
	}
	r, ok := rangeOf(e.Host)
	if !ok {
		return // a name of a host, which never matches, as addresses are not resolved
	}
	if g.few == nil {
		g.few = map[netip.Prefix]mask{}
	}
	m.add(g.few[r])
	g.few[r] = m
	bits := &g.bits[family(r.Addr())]
	if !slices.Contains(*bits, r.Bits()) {
		*bits = append(*bits, r.Bits())
	}
}

// anyHost is the host of entries that apply to all hosts.
const anyHost = "*"

// rangeOf returns the addresses that the host of an entry stands for: one address, or a range such as 10.1.0.0/16. Unlike
// Kafka, which compares an address as text, it accepts IPv6 addresses in every notation.
func rangeOf(host string) (netip.Prefix, bool) {
	if r, err := netip.ParsePrefix(host); err == nil {
		return r.Masked(), true
	}
	a, err := netip.ParseAddr(host)
	if err != nil {
		return netip.Prefix{}, false
	}
	a = a.Unmap().WithZone("")
	return netip.PrefixFrom(a, a.BitLen()), true
}

func family(a netip.Addr) int {
	if a.Is4() {
		return 0
	}
	return 1
}

// maskOf returns what an entry with an operation and a permission type says. Allowing an operation also allows to describe what
// it works on. Denying it denies nothing else.
func maskOf(op auth.Operation, permission int8) mask {
	bits := uint32(1) << op
	if op == auth.All {
		bits = ^uint32(0)
	}
	if permission != metadata.Allow {
		return mask{deny: bits}
	}
	switch op {
	case auth.Read, auth.Write, auth.Delete, auth.Alter:
		bits |= 1 << auth.Describe
	case auth.AlterConfigs:
		bits |= 1 << auth.DescribeConfigs
	}
	return mask{allow: bits}
}

// allowed reports whether who, connected from an address, may do op to a resource.
func (x *index) allowed(who auth.Subject, from netip.Addr, op auth.Operation, resource auth.ResourceType,
	name string, open bool) bool {
	var m mask
	x.visit(who, func(p *person) { p.resources[resource].collect(&m, from, name, true) })

	switch bit := uint32(1) << op; {
	case m.deny&bit != 0:
		return false
	case m.allow&bit != 0:
		return true
	}
	return open && !x.all()[resource].apply(name)
}

// visit calls f with the entries of each principal that applies to a subject.
func (x *index) visit(who auth.Subject, f func(*person)) {
	f(x.everyone)
	if own := x.people[who.Principal]; own != nil {
		f(own)
	}
	if !who.HasGroup() {
		return
	}

	if all := x.people[anyGroup]; all != nil {
		f(all)
	}
	for _, name := range who.Groups {
		if group := x.people[auth.GroupPrincipal(name)]; group != nil {
			f(group)
		}
	}
}

// collect adds what entries say about an address: those for a resource of that name, or if exact is false, those for all
// resources whose names begin with it.
func (p *patterns) collect(m *mask, from netip.Addr, name string, exact bool) {
	p.any.collect(m, from)
	if g := p.literal[name]; exact && g != nil {
		g.collect(m, from)
	}
	for i := p.longest(name); i >= 0; i = p.sorted[i].parent {
		p.sorted[i].collect(m, from)
	}
}

func (g *grant) collect(m *mask, from netip.Addr) {
	m.add(g.hosts)
	if g.few == nil || !from.IsValid() {
		return
	}
	for _, bits := range g.bits[family(from)] {
		if r, err := from.Prefix(bits); err == nil {
			m.add(g.few[r])
		}
	}
}

// longest returns the index of the longest prefix that a name begins with, or -1. Every prefix of the name is that one, or
// one that it begins with: the last prefix in order that is not behind the name begins with all of them.
func (p *patterns) longest(name string) int {
	i := sort.Search(len(p.sorted), func(i int) bool { return p.sorted[i].name > name }) - 1
	for i >= 0 && !strings.HasPrefix(name, p.sorted[i].name) {
		i = p.sorted[i].parent
	}
	return i
}

// apply reports whether any entry applies to a resource of that name.
func (p *patterns) apply(name string) bool {
	return p.any.used || p.literal[name] != nil || p.longest(name) >= 0
}

// allowedSomewhere reports whether who may do op to some resource of a type: one that has no entries, or one whose names an
// entry allows and no entry for at least the same names denies (KIP-679).
func (x *index) allowedSomewhere(who auth.Subject, from netip.Addr, op auth.Operation, resource auth.ResourceType,
	open bool) bool {
	const unused = "hardcode" // the name with which Kafka asks this
	if x.allowed(who, from, op, resource, unused, open) {
		return true
	}

	relevant := make([]*patterns, 0, 8) // on the stack
	x.visit(who, func(p *person) { relevant = append(relevant, &p.resources[resource]) })

	bit := uint32(1) << op
	permits := func(name string, exact bool, g *grant) bool {
		var by, all mask
		if g.collect(&by, from); by.allow&bit == 0 {
			return false
		}
		for _, p := range relevant {
			p.collect(&all, from, name, exact)
		}
		return all.deny&bit == 0
	}
	for _, p := range relevant {
		if permits("", false, &p.any) {
			return true
		}
		for name, g := range p.literal {
			if permits(name, true, g) {
				return true
			}
		}
		for name, g := range p.prefixed {
			if permits(name, false, g) {
				return true
			}
		}
	}
	return false
}
