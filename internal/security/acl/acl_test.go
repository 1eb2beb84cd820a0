package acl

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/testing/mutate"
)

// reference is an authorizer written straight from the rules, with nothing of the package's own.
type reference struct {
	entries []*wire.AccessControlEntryRecord
	super   string
	open    bool
	groups  []string // of the principal that is asked about
}

func (r *reference) names(entry, principal string) bool {
	group, isGroup := strings.CutPrefix(entry, "Group:")
	return entry == principal || entry == "User:*" || isGroup && slices.Contains(r.groups, group) ||
		entry == "Group:*" && (len(r.groups) > 0 || strings.HasPrefix(principal, "Group:"))
}

func (r *reference) allowed(principal, host string, op auth.Operation, resource auth.ResourceType, name string) bool {
	if principal == r.super || slices.Contains(r.groups, "root") {
		return true
	}
	found, allowed := false, false
	for _, e := range r.entries {
		if e.ResourceType != int8(resource) {
			continue
		}
		if e.PatternType == 4 && !strings.HasPrefix(name, e.ResourceName) || e.PatternType == 3 && e.ResourceName != name && e.ResourceName != "*" {
			continue
		}
		found = true
		if !r.names(e.Principal, principal) || !r.host(e.Host, host) {
			continue
		}
		does := auth.Operation(e.Operation)
		if does != op && does != auth.All {
			implied := op == auth.Describe && (does == auth.Read || does == auth.Write || does == auth.Delete || does == auth.Alter) ||
				op == auth.DescribeConfigs && does == auth.AlterConfigs
			if !implied || e.PermissionType == 2 {
				continue
			}
		}
		if e.PermissionType == 2 {
			return false
		}
		allowed = true
	}
	return allowed || !found && r.open
}

func (r *reference) host(pattern, host string) bool {
	if _, network, err := net.ParseCIDR(pattern); err == nil {
		return network.Contains(net.ParseIP(host))
	}
	return pattern == "*" || pattern == host
}

// somewhere follows the description of KIP-679: some names must be allowed that no entry denies as a whole.
func (r *reference) somewhere(principal, host string, op auth.Operation, resource auth.ResourceType) bool {
	if r.allowed(principal, host, op, resource, "hardcode") {
		return true
	}
	var allow, deny []*wire.AccessControlEntryRecord
	for _, e := range r.entries {
		if e.ResourceType == int8(resource) && r.names(e.Principal, principal) && r.host(e.Host, host) &&
			(e.Operation == int8(op) || e.Operation == int8(auth.All)) {
			if e.PermissionType == 3 {
				allow = append(allow, e)
			} else {
				deny = append(deny, e)
			}
		}
	}
	return slices.ContainsFunc(allow, func(a *wire.AccessControlEntryRecord) bool {
		return !slices.ContainsFunc(deny, func(d *wire.AccessControlEntryRecord) bool {
			return d.PatternType == 3 && d.ResourceName == "*" || d.PatternType == 4 && strings.HasPrefix(a.ResourceName, d.ResourceName) && (a.PatternType == 4 || a.ResourceName != "*") ||
				a.PatternType == 3 && d.PatternType == 3 && a.ResourceName == d.ResourceName
		})
	})
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func TestAMillionRandomRequestsAreAnsweredAsTheRulesSay(t *testing.T) {
	const seed, requests = 1, 250
	sets := 4000
	if testing.Short() {
		sets = 200
	}
	r := rand.New(rand.NewPCG(seed, 0))
	hosts := []string{"10.1.2.3", "10.1.9.9", "10.2.0.1", "192.168.0.1", "2001:db8::1", "2001:db9::1"}
	principals := []string{"User:alice", "User:bob", "User:carol", "Group:alice", "User:*", "Group:ops", "Group:*"}
	name := func() string {
		b := make([]byte, 1+r.IntN(4))
		for i := range b {
			b[i] = pick(r, byte('a'), 'a', 'b', '*')
		}
		return pick(r, string(b), string(b), string(b), "*", "hardcode")
	}
	denied, somewhere := 0, 0
	for set := range sets {
		ref := &reference{super: "User:carol", open: r.IntN(3) == 0}
		var recs []metadata.Record
		for n := range r.IntN(14) {
			e := &wire.AccessControlEntryRecord{Id: wire.UUID{byte(n)}, ResourceType: int8(pick(r, auth.Topic, auth.Topic, auth.Group)), ResourceName: name(), PatternType: int8(3 + r.IntN(2)),
				Principal: pick(r, principals...), Host: pick(r, "*", "*", "*", pick(r, hosts...), "10.1.0.0/16", "10.0.0.0/8", "2001:db8::/32", "0.0.0.0/0"),
				Operation: int8(2 + r.IntN(14)), PermissionType: pick[int8](r, 2, 3, 3)}
			if r.IntN(3) == 0 {
				e.Operation = int8(pick(r, auth.All, auth.Read, auth.Write, auth.AlterConfigs))
			}
			ref.entries, recs = append(ref.entries, e), append(recs, e)
		}
		o := Options{Super: []auth.Principal{{Type: "User", Name: "carol"}, auth.GroupPrincipal("root")}, Open: ref.open}
		a, image := New(o), metadata.New("c")
		// The entries come one by one and among others that are deleted again, or from a snapshot.
		for n, rec := range recs {
			e := *rec.(*wire.AccessControlEntryRecord)
			e.Id, e.Principal = wire.UUID{15: byte(n + 1)}, pick(r, principals...)
			for _, step := range [][]metadata.Record{{&e}, {rec, &wire.RemoveAccessControlEntryRecord{Id: e.Id}}} {
				next, delta, err := image.Apply(step, int64(n), 1)
				if err != nil {
					t.Fatal(err)
				}
				if image = next; set%2 == 0 {
					a.Observe(delta, image)
				}
			}
		}
		if set%2 == 1 {
			a.Observe(image.Whole(), image)
		}
		for n := range requests {
			who, host, op, resource, name := pick(r, principals[:4]...), pick(r, hosts...), auth.Operation(3+r.IntN(13)), pick(r, auth.Topic, auth.Topic, auth.Group), name()
			ref.groups = strings.Fields(pick(r, "", "", "", "ops", "alice ops", "bob carol", "alice", "ops root"))
			p, from := auth.ParseSubject(who, ref.groups...), &net.TCPAddr{IP: net.ParseIP(host), Port: 1}
			want := ref.allowed(who, host, op, resource, name)
			if got := a.Allowed(p, from, op, resource, name); got != want {
				t.Fatalf("seed %d, set %d: %s from %s, operation %d on %d %q: %v, want %v\n%s", seed, set, who, host, op, resource, name, got, want, show(ref.entries))
			}
			if !want {
				denied++
			}
			if n%10 > 0 {
				continue
			}
			if v := Explain(image.ACLs(), o, Action{p, netip.MustParseAddr(host), op, resource, name}); v.Allowed != want || (v.Entry != nil) != (v.Reason == ByEntry) {
				t.Fatalf("seed %d, set %d: %s from %s, operation %d on %d %q: explained as %+v, want %v\n%s", seed, set, who, host, op, resource, name, v, want, show(ref.entries))
			}
			want = ref.somewhere(who, host, auth.Write, resource)
			if got := a.AllowedSomewhere(p, from, auth.Write, resource); got != want {
				t.Fatalf("seed %d, set %d: %s from %s may write to some resource of type %d: %v, want %v\n%s", seed, set, who, host, resource, got, want, show(ref.entries))
			}
			if want {
				somewhere++
			}
		}
	}
	t.Logf("%d requests, %d denied; %d may write somewhere", sets*requests, denied, somewhere)
}

// FuzzEntries has names, principals and hosts as administrators may write them. The index, the explanation and the rules agree about all.
func FuzzEntries(f *testing.F) {
	mutate.Add(f, 50, "orders", "User:alice", "10.0.0.0/8", uint8(0b0110), "orders-eu", "10.1.2.3")
	mutate.Add(f, 50, "*", "User:*", "*", uint8(0b0011), "*", "::1")
	mutate.Add(f, 50, "a\x00", "User:alice", "2001:db8::/32", uint8(0b1101), "a", "2001:db8::1")
	f.Fuzz(func(t *testing.T, name, principal, host string, how uint8, asked, from string) {
		name, asked = strings.ToValidUTF8(name, "\uFFFD"), strings.ToValidUTF8(asked, "\uFFFD") // the wire decoder does this to every name
		addr, err := netip.ParseAddr(from)
		r, noRange := netip.ParsePrefix(host)
		if err != nil || addr.Zone() != "" || addr.Is4In6() || r.Addr().Is4In6() || noRange != nil && host != "*" && host != addr.String() || name == "" {
			return // the controller refuses others, or they are written in a way that only we understand
		}
		e := &wire.AccessControlEntryRecord{Id: wire.UUID{1}, ResourceType: int8(auth.Topic), ResourceName: name, PatternType: 3 + int8(how&1), Principal: principal, Host: host,
			Operation: int8(auth.All) + int8(how>>2&3), PermissionType: 2 + int8(how>>1&1)}
		image, _, err := metadata.New("c").Apply([]metadata.Record{e}, 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		o := Options{Open: how&16 > 0}
		a, ref := New(o), &reference{entries: []*wire.AccessControlEntryRecord{e}, open: o.Open}
		alice := auth.ParseSubject("User:alice")
		a.Observe(image.Whole(), image)
		for _, op := range []auth.Operation{auth.Read, auth.Describe, auth.Alter} {
			want := ref.allowed("User:alice", addr.String(), op, auth.Topic, asked)
			got, explained := a.Allowed(alice, net.TCPAddrFromAddrPort(netip.AddrPortFrom(addr, 1)), op, auth.Topic, asked), Explain(image.ACLs(), o, Action{alice, addr, op, auth.Topic, asked})
			if got != want || explained.Allowed != want {
				t.Errorf("%v on %q from %s: %v and %+v, want %v with %+v", op, asked, addr, got, explained, want, *e)
			}
		}
	})
}

func show(entries []*wire.AccessControlEntryRecord) string {
	var b strings.Builder
	for _, e := range entries {
		fmt.Fprintf(&b, "%+v\n", *e)
	}
	return b.String()
}

// imageOfMany has ten thousand entries, as a large company has them: a few for each application, and some for everybody.
func imageOfMany(t testing.TB) *metadata.Image {
	t.Helper()
	var recs []metadata.Record
	for n := range 10_000 {
		e := &wire.AccessControlEntryRecord{Id: wire.UUID{byte(n >> 8), byte(n)}, ResourceType: int8(auth.Topic), ResourceName: fmt.Sprintf("team-%d.app-%d.", n%100, n/10), PatternType: metadata.PrefixedPattern,
			Principal: fmt.Sprintf("User:app-%d", n/10), Host: "*", Operation: int8(3 + n%10), PermissionType: metadata.Allow}
		switch {
		case n%10 == 0:
			e.Host = "10.0.0.0/8"
		case n%100 == 1:
			e.Principal = "User:*"
		case n%10 == 2:
			e.ResourceName, e.PatternType = fmt.Sprintf("topic-%d", n), metadata.LiteralPattern
		}
		recs = append(recs, e)
	}
	image, _, err := metadata.New("c").Apply(recs, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	return image
}

func many(t testing.TB) *Authorizer {
	t.Helper()
	a, image := New(Options{Super: []auth.Principal{{Type: "User", Name: "admin"}, {Type: "User", Name: "broker"}}}), imageOfMany(t)
	a.Observe(image.Whole(), image)
	return a
}

func TestAnAnswerDoesNotAllocate(t *testing.T) {
	a, from := many(t), &net.TCPAddr{IP: net.IP{10, 1, 2, 3}}
	who := auth.ParseSubject("User:app-500", "dev", "ops")
	if n := testing.AllocsPerRun(100, func() {
		if !a.Allowed(who, from, auth.Read, auth.Topic, "team-0.app-500.orders") || a.Allowed(who, from, auth.Read, auth.Topic, "other") {
			t.Error("the answer is wrong")
		}
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkAllowedWith10000Entries(b *testing.B) {
	a, from := many(b), &net.TCPAddr{IP: net.ParseIP("10.1.2.3")}
	names := make([]string, 100)
	people := make([]auth.Subject, len(names))
	for i := range names {
		names[i], people[i] = fmt.Sprintf("team-0.app-%d.orders", i*10), auth.ParseSubject(fmt.Sprintf("User:app-%d", i*10))
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if !a.Allowed(people[i%100], from, auth.Read, auth.Topic, names[i%100]) {
			b.Fatal(people[i%100], names[i%100])
		}
	}
}

func BenchmarkOneMoreOf10000Entries(b *testing.B) {
	a, before := many(b), imageOfMany(b)
	image, delta, err := before.Apply([]metadata.Record{&wire.AccessControlEntryRecord{Id: wire.UUID{255}, ResourceType: 2, ResourceName: "t", PatternType: 3, Principal: "User:app-7", Host: "*", Operation: 3, PermissionType: 3}}, 2, 1)
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		a.index.Load().change(delta.ACLs, image)
	}
}
