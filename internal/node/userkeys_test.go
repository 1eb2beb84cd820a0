package node_test

import (
	"errors"
	"regexp"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/klamm/klamm/internal/protocol/tagged"
)

// readKeys asks for the keys of some users, or else of all, and returns those whose keys it gets.
func readKeys(t *testing.T, n *running, caller string, users ...string) (revealed []string) {
	request := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	request.UnknownTags.Set(tagged.Credential, []byte("no fingerprint of any key"))
	for _, name := range users {
		request.Users = append(request.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: name})
	}

	response, err := request.RequestWith(t.Context(), connectAs(t, n, scram.Auth{User: caller, Pass: caller}))
	if err != nil {
		t.Fatal(err)
	}

	for _, result := range response.Results {
		if len(result.CredentialInfos) > 0 && result.CredentialInfos[0].UnknownTags.Len() > 0 {
			revealed = append(revealed, result.User)
		}
	}
	slices.Sort(revealed)
	return revealed
}

// auditedKeyReads returns the reads in the audit log as CALLER>USER.
func auditedKeyReads(n *running) (reads []string) {
	entry := regexp.MustCompile(`event=audit_access principal=User:(\w+) .* resource=user name=(\w+) detail=read the salted keys`)
	for _, match := range entry.FindAllStringSubmatch(n.said.String(), -1) {
		reads = append(reads, match[1]+">"+match[2])
	}
	slices.Sort(reads)
	return reads
}

func TestWithoutAnAuthorizerOnlySuperUsersGetKeys(t *testing.T) {
	t.Parallel()
	n := bootWithLogins(t)

	if got := readKeys(t, n, "ann"); len(got) > 0 || !n.said.has("event=audit_refused principal=User:ann") {
		t.Errorf("ann gets the keys of %v, and the log has\n%s", got, n.said)
	}
	if got := readKeys(t, n, "admin", "bob", "nobody", "ann", "ann"); !slices.Equal(got, []string{"bob"}) {
		t.Errorf("admin gets the keys of %v", got)
	}
	if got := auditedKeyReads(n); !slices.Equal(got, []string{"admin>bob"}) {
		t.Errorf("the audit log has %v", got)
	}
}

func TestOnlyAUserWhoMayAlterTheClusterGetsKeys(t *testing.T) {
	t.Parallel()
	n := bootWithLogins(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")

	// Ann has more rights than an observer, a developer and the user of a team together.
	for _, grant := range []*kadm.ACLBuilder{
		kadm.NewACLs().Allow("User:ann").Topics("*").Groups("*").TransactionalIDs("*").Operations(kadm.OpAll),
		kadm.NewACLs().Allow("User:ann").Clusters().Operations(kadm.OpDescribe, kadm.OpAlterConfigs, kadm.OpCreate),
		kadm.NewACLs().Allow("User:bob").Clusters().Operations(kadm.OpAlter),
	} {
		results, err := adminAs(t, n, "admin").CreateACLs(t.Context(), grant.ResourcePatternType(kadm.ACLPatternLiteral))
		for _, r := range results {
			err = errors.Join(err, r.Err)
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	if got := slices.Concat(readKeys(t, n, "ann"), readKeys(t, n, "ann", "ann")); len(got) > 0 {
		t.Errorf("ann gets the keys of %v", got)
	}
	if got := readKeys(t, n, "bob"); len(got) != 3 {
		t.Errorf("bob gets the keys of %v", got)
	}
	if got := auditedKeyReads(n); !slices.Equal(got, []string{"bob>admin", "bob>ann", "bob>bob"}) {
		t.Errorf("the audit log has %v", got)
	}
}
