package main

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/wire"
)

func userCases() []kase {
	return []kase{{"scram-credentials", changePasswords}, {"quota-of-bytes", exceedQuotas}}
}

// changePasswords creates, describes and deletes users, also ones that make no sense.
func changePasswords(t *run) {
	const sha256, sha512 = 1, 2
	x, y, mark := t.called("x"), t.called("y"), t.called("mark")
	set := func(name string, mechanism, iterations int) o {
		return o{"Name": name, "Mechanism": mechanism, "Iterations": iterations, "Salt": []byte("salt"), "SaltedPassword": bytes.Repeat([]byte{7}, 32*mechanism)}
	}
	without := func(change o, field string) o { change[field] = []byte{}; return change }
	del := func(name string, mechanism int) o { return o{"Name": name, "Mechanism": mechanism} }
	describe := func(names ...string) {
		var users a
		for _, name := range names {
			users = append(users, o{"Name": name})
		}
		m, show := t.learn(t.conn, 0, "DescribeUserScramCredentials", o{"Users": users})
		d := m.(*wire.DescribeUserScramCredentialsResponse)
		d.Results = slices.DeleteFunc(d.Results, func(r wire.DescribeUserScramCredentialsResponseDescribeUserScramCredentialsResult) bool {
			return r.User == mark
		})
		slices.SortFunc(d.Results, func(a, b wire.DescribeUserScramCredentialsResponseDescribeUserScramCredentialsResult) int {
			return cmp.Compare(a.User, b.User)
		})
		for _, r := range d.Results {
			slices.SortFunc(r.CredentialInfos, func(a, b wire.DescribeUserScramCredentialsResponseCredentialInfo) int {
				return cmp.Compare(a.Mechanism, b.Mechanism)
			})
		}
		show()
	}
	changes := 0
	alter := func(deletions, upsertions a) {
		m, show := t.learn(t.conn, 0, "AlterUserScramCredentials", o{"Deletions": deletions, "Upsertions": upsertions})
		slices.SortFunc(m.(*wire.AlterUserScramCredentialsResponse).Results, func(a, b wire.AlterUserScramCredentialsResponseAlterUserScramCredentialsResult) int {
			return cmp.Compare(a.User, b.User)
		})
		show()
		changes++ // Kafka answers before the broker knows the change
		t.quiet(0, "AlterUserScramCredentials", o{"Upsertions": a{set(mark, sha256, 4096+changes)}})
		t.waitFor(func() bool {
			r := t.quiet(0, "DescribeUserScramCredentials", o{"Users": a{o{"Name": mark}}}).(*wire.DescribeUserScramCredentialsResponse).Results[0]
			return len(r.CredentialInfos) == 1 && r.CredentialInfos[0].Iterations == int32(4096+changes)
		})
		describe()
	}
	describe(x)
	alter(nil, nil)
	alter(nil, a{set(x, sha256, 4096)})
	alter(nil, a{set(x, sha512, 16384), set(y, sha256, 5000)})
	describe(x)
	describe(y, x)
	describe(x, x, "nobody")
	alter(nil, a{set(x, sha256, 8192)})
	for _, bad := range []o{
		set(y, sha256, 4095), set(y, sha256, 16385), set(y, sha512, 0), set(y, sha512, -1), set(y, 0, 4096), set(y, 3, 4096), set("", sha256, 4096),
		without(set(y, sha256, 4096), "Salt"), without(set(y, sha256, 4096), "SaltedPassword"),
	} {
		alter(nil, a{bad})
	}
	alter(nil, a{set(y, sha256, 4096), set(y, sha256, 4097)})
	alter(nil, a{set(y, sha256, 4096), set(y, 3, 4097)})
	alter(nil, a{set(y, sha256, 4098), set("", sha256, 4096)})
	alter(a{del(x, sha256)}, a{set(x, sha256, 4096)})
	alter(a{del(x, sha256)}, a{set(x, sha512, 4096)})
	alter(a{del(x, sha256)}, nil)
	alter(a{del(x, 0)}, nil)
	alter(a{del(x, 3)}, nil)
	alter(a{del("", sha256)}, nil)
	alter(a{del(t.called("nobody"), sha256), del(y, sha256)}, nil)
	alter(a{del(x, sha512), del(x, sha512)}, nil)
	alter(a{del(x, sha512)}, nil)
	t.quiet(0, "AlterUserScramCredentials", o{"Deletions": a{del(mark, sha256)}})
}

// exceedQuotas produces and fetches more than its quota allows. The response says how long to wait, and the next one on the same connection
// comes that much later.
func exceedQuotas(t *run) {
	topic := t.topic("topic", 1)
	large := string(make([]byte, 10_400))
	// 1,000 bytes a second over ten seconds: somewhat more means to wait for about half a second.
	exceed := func(key, api string, v int16, fields o, trim func(m wire.Message)) {
		t.alter(1, false, quota(a{"client-id", "conformance"}, limit(key, 1000)))
		c := t.connect()
		m, _ := t.learn(c, v, api, fields)
		began := time.Now()
		wait := throttleOf(m)
		trim(m)
		t.record(fmt.Sprintf("%s.%d throttled=%t", api, v, wait > 0), m, nil)
		next, _ := t.learn(c, 0, "ApiVersions", o{})
		t.record(fmt.Sprintf("ApiVersions.0 muted=%t", time.Since(began) >= wait/2), &wire.ApiVersionsResponse{ErrorCode: next.(*wire.ApiVersionsResponse).ErrorCode}, nil)
		t.alter(1, false, quota(a{"client-id", "conformance"}, remove(key)))
	}
	exceed("producer_byte_rate", "Produce", 9, o{"Acks": 1, "TimeoutMs": 5000, "TopicData": a{o{"Name": topic, "PartitionData": a{o{"Index": 0, "Records": batch(nil, 0, large)}}}}}, func(wire.Message) {})
	exceed("consumer_byte_rate", "Fetch", 12, o{"MaxWaitMs": 100, "MinBytes": 1, "MaxBytes": 1 << 20, "Topics": a{o{"Topic": topic, "Partitions": a{o{"Partition": 0, "PartitionMaxBytes": 1 << 20}}}}}, func(m wire.Message) {
		m.(*wire.FetchResponse).Responses = nil // Kafka sends the records later
	})
}

// throttleOf returns how long a client has to wait after a response.
func throttleOf(m wire.Message) time.Duration {
	switch m := m.(type) {
	case *wire.ProduceResponse:
		return time.Duration(m.ThrottleTimeMs) * time.Millisecond
	case *wire.FetchResponse:
		return time.Duration(m.ThrottleTimeMs) * time.Millisecond
	}
	return 0
}

// useTokens creates, renews, describes and expires delegation tokens as alice.
func useTokens(t *run) {
	alice := t.connect()
	alice.user = "alice"
	if err := alice.open(); err != nil {
		panic(broken{err.Error()})
	}
	var secret []byte
	create := func(c *connection, v int16, fields o) {
		m, show := t.learn(c, v, "CreateDelegationToken", fields)
		if a := m.(*wire.CreateDelegationTokenResponse); a.ErrorCode == 0 && a.TokenId != "" {
			t.know(a.TokenId, fmt.Sprint("token ", len(t.alias)))
			secret = a.Hmac
		}
		show()
	}
	describe := func(v int16, n int, fields o) {
		t.waitFor(func() bool {
			return len(t.quietOn(alice, v, "DescribeDelegationToken", fields).(*wire.DescribeDelegationTokenResponse).Tokens) == n
		})
		t.on(alice, v, "DescribeDelegationToken", fields)
	}
	create(t.conn, t.newest("CreateDelegationToken"), o{"MaxLifetimeMs": -1}) // nobody has logged in there
	for _, v := range t.versions("CreateDelegationToken", 1) {
		create(alice, v, o{"MaxLifetimeMs": -1, "Renewers": a{o{"PrincipalType": "User", "PrincipalName": "bob"}}})
		own := o{"Owners": a{o{"PrincipalType": "User", "PrincipalName": "alice"}}}
		describe(v, 1, o{"Owners": nil})
		describe(v, 1, own)
		describe(v, 1, o{"Owners": a{o{"PrincipalType": "User", "PrincipalName": "bob"}}})
		describe(v, 0, o{"Owners": a{o{"PrincipalType": "User", "PrincipalName": "carol"}}})
		renew := t.upTo("RenewDelegationToken", v)
		t.on(alice, renew, "RenewDelegationToken", o{"Hmac": secret, "RenewPeriodMs": 3_600_000})
		t.on(alice, renew, "RenewDelegationToken", o{"Hmac": secret, "RenewPeriodMs": -1})
		t.on(alice, renew, "RenewDelegationToken", o{"Hmac": []byte("unknown"), "RenewPeriodMs": -1})
		t.on(t.conn, renew, "RenewDelegationToken", o{"Hmac": secret, "RenewPeriodMs": -1})
		expire := t.upTo("ExpireDelegationToken", v)
		t.on(alice, expire, "ExpireDelegationToken", o{"Hmac": secret, "ExpiryTimePeriodMs": 3_600_000})
		t.on(t.conn, expire, "ExpireDelegationToken", o{"Hmac": secret, "ExpiryTimePeriodMs": -1})
		t.on(alice, expire, "ExpireDelegationToken", o{"Hmac": secret, "ExpiryTimePeriodMs": -1})
		describe(v, 0, own)
		t.on(alice, expire, "ExpireDelegationToken", o{"Hmac": secret, "ExpiryTimePeriodMs": -1})
	}
	v := t.newest("CreateDelegationToken")
	create(alice, v, o{"MaxLifetimeMs": 1000, "Renewers": a{o{"PrincipalType": "Group", "PrincipalName": "bob"}}})
	create(alice, v, o{"MaxLifetimeMs": -1, "OwnerPrincipalType": "User", "OwnerPrincipalName": "bob"})
	create(alice, v, o{"MaxLifetimeMs": -1, "OwnerPrincipalType": "", "OwnerPrincipalName": ""})
}
