package mirror

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/mirrors"
)

// moveFrom mirrors a topic and a group through a mock, and promotes them. It returns the notes, none of which may be a problem.
func (f *fixture) moveFrom(mock *vendorMock, internal string, file ...string) (notes string) {
	f.t.Helper()
	f.vendor = mock
	f.old.CreateTopic(f.t, internal, 1, 1)
	f.old.CreateTopic(f.t, "orders", 2, 1)
	f.old.mustWrite("orders", 0, numbered("a", 9)...)
	f.old.commit("billing", "orders", 2)

	f.start()
	f.create(file...)
	f.awaitGroup("billing", mirrors.GroupReady)
	f.old.mustWrite("orders", 1, "b=1")
	time.Sleep(time.Minute)

	for _, note := range f.caughtUp().Notes {
		notes += note.What + "\n"
		if note.Problem {
			f.t.Errorf("a healthy mirror has the problem %v", note)
		}
	}

	f.take(mirrors.Promote)
	if f.same("orders", 2) != 10 || f.new.offset("billing", "orders") != 2 || f.new.has(internal) {
		f.t.Errorf("records or offsets are missing, or topic %s was copied", internal)
	}
	return notes
}

func (c *cluster) expectConfigs(topic string, pairs ...string) {
	c.f.t.Helper()
	described, err := c.cl.Admin.DescribeTopicConfigs(c.f.ctx, topic)
	c.f.check(err)

	values := map[string]string{}
	for _, config := range described[0].Configs {
		values[config.Key] = config.MaybeValue()
	}

	for _, pair := range pairs {
		if key, want, _ := strings.Cut(pair, "="); values[key] != want {
			c.f.t.Errorf("topic %s has %s=%s, want %s", topic, key, values[key], want)
		}
	}
}

func expectNotes(t *testing.T, notes string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if unwanted, isUnwanted := strings.CutPrefix(part, "!"); strings.Contains(notes, unwanted) == isUnwanted {
			t.Errorf("want %q in the notes:\n%s", part, notes)
		}
	}
}

// acceptLogin answers the requests of a login. isValid gets the client's message.
func acceptLogin(request kmsg.Request, mechanism string, isValid func(message []byte) bool) kmsg.Response {
	switch q := request.(type) {
	case *kmsg.SASLHandshakeRequest:
		if q.Mechanism != mechanism {
			return &kmsg.SASLHandshakeResponse{ErrorCode: kerr.UnsupportedSaslMechanism.Code}
		}
		return &kmsg.SASLHandshakeResponse{SupportedMechanisms: []string{mechanism}}
	case *kmsg.SASLAuthenticateRequest:
		if !isValid(q.SASLAuthBytes) {
			return &kmsg.SASLAuthenticateResponse{ErrorCode: kerr.SaslAuthenticationFailed.Code}
		}
		return &kmsg.SASLAuthenticateResponse{SASLAuthBytes: []byte(`{"version":"2020_10_22"}`)}
	}
	return nil
}

func TestATeamCanMoveFromRedpanda(t *testing.T) {
	role := kmsg.DescribeACLsResponseResource{
		ResourceType:        kmsg.ACLResourceTypeTopic,
		ResourceName:        "orders",
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		ACLs: []kmsg.DescribeACLsResponseResourceACL{
			{Principal: "RedpandaRole:analysts", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow},
		},
	}
	mock := &vendorMock{
		cluster:  "redpanda.5c1d0c0e",
		defaults: map[string]string{"delete.retention.ms": "-1", "max.compaction.lag.ms": "9223372036854"},
		own: map[string]string{
			"cleanup.policy":        "none",
			"compression.type":      "none",
			"redpanda.remote.write": "true",
			"redpanda.iceberg.mode": "key_value",
		},
		answer: func(request kmsg.Request) kmsg.Response {
			if request.Key() == kmsg.DescribeACLs.Int16() {
				return &kmsg.DescribeACLsResponse{Resources: []kmsg.DescribeACLsResponseResource{role}}
			}
			return nil
		},
	}

	inBubble(t, 1, func(t *testing.T, f *fixture) {
		notes := f.moveFrom(mock, "_redpanda.audit_log", "klamm.topic.config.max.message.bytes@orders=5000000")
		expectNotes(t, notes, "RedpandaRole:analysts apply to nobody", "redpanda.iceberg.mode", "!redpanda.remote.write")
		f.new.expectConfigs("orders", "delete.retention.ms=9223372036854", "retention.ms=-1", "compression.type=uncompressed",
			"max.message.bytes=5000000")
	}, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
}

func TestATeamCanMoveFromMSKWithIAM(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "mirror")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_REGION", "eu-west-1")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")

	mock := &vendorMock{cluster: "msk", answer: func(request kmsg.Request) kmsg.Response {
		if request.Key() == kmsg.DescribeACLs.Int16() {
			return &kmsg.DescribeACLsResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}
		}

		return acceptLogin(request, "AWS_MSK_IAM", func(message []byte) bool {
			var fields map[string]string
			return json.Unmarshal(message, &fields) == nil && strings.HasPrefix(fields["x-amz-credential"], "mirror/")
		})
	}}

	aloneInBubble(t, 1, func(t *testing.T, f *fixture) {
		notes := f.moveFrom(mock, "__amazon_msk_canary", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=AWS_MSK_IAM",
			"sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required;",
			"sasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMClientCallbackHandler")
		expectNotes(t, notes, "IAM policies, which are not copied")
	})
}

func TestAMirrorRunsNoCommandOfItsService(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	profile := `[profile admin]
credential_process = echo '{"Version":1,"AccessKeyId":"admin","SecretAccessKey":"s"}'`
	if err := os.WriteFile(file, []byte(profile), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_CONFIG_FILE", file)
	t.Setenv("HOME", t.TempDir())
	t.Setenv("AWS_REGION", "eu-west-1")

	aloneInBubble(t, 1, func(t *testing.T, f *fixture) {
		f.vendor = &vendorMock{cluster: "msk", answer: func(request kmsg.Request) kmsg.Response {
			return acceptLogin(request, "AWS_MSK_IAM", func([]byte) bool { return true })
		}}

		f.start()
		d := f.definition("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=AWS_MSK_IAM",
			`sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required awsProfileName="admin";`)
		if _, err := f.store.Create(f.ctx, d); err == nil || !strings.Contains(err.Error(), "connectors and mirrors may not use") {
			t.Errorf("got %v", err)
		}
	})
}

func TestATeamCanMoveFromConfluentCloud(t *testing.T) {
	mock := &vendorMock{
		cluster:  "lkc-a1b2c3",
		defaults: map[string]string{"max.message.bytes": "2097164", "message.format.version": "3.0-IV1"},
		own:      map[string]string{"confluent.placement.constraints": "{}", "retention.ms": "-1"},
		answer: func(request kmsg.Request) kmsg.Response {
			if request.Key() == kmsg.DescribeClientQuotas.Int16() {
				return &kmsg.DescribeClientQuotasResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}
			}
			return nil
		},
	}

	inBubble(t, 1, func(t *testing.T, f *fixture) {
		expectNotes(t, f.moveFrom(mock, "_confluent-command"), "API keys and role bindings", "!placement")
		f.new.expectConfigs("orders", "retention.ms=-1", "max.message.bytes=2097164")
	})
}

func TestATeamCanMoveFromEventHubs(t *testing.T) {
	mock := &vendorMock{cluster: "shop.servicebus.windows.net", versions: map[kmsg.Key]int16{
		kmsg.Produce: 7, kmsg.Fetch: 6, kmsg.ListOffsets: 2, kmsg.Metadata: 5, kmsg.OffsetCommit: 3, kmsg.OffsetFetch: 3,
		kmsg.FindCoordinator: 1, kmsg.DescribeGroups: 1, kmsg.ListGroups: 1, kmsg.ApiVersions: 4,
	}}

	inBubble(t, 1, func(t *testing.T, f *fixture) {
		expectNotes(t, f.moveFrom(mock, "__internal"), "shared access policies", "does not reveal the settings of topics")
		f.new.expectConfigs("orders", "retention.ms=-1", "cleanup.policy=delete")
	})
}

func TestAnOverrideStaysInTheMirrorsOwnCluster(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1, "retention.ms=7000000", "segment.ms=600000")
		f.old.CreateTopic(t, "_confluent-command", 1, 1)
		f.start()
		f.create("klamm.topic.config.retention.ms=9000000", "klamm.topic.config.segment.ms=", "topics.include=.*")
		f.caughtUp()
		f.new.expectConfigs("orders", "retention.ms=9000000", "segment.ms=604800000")
		f.new.expectConfigs("_confluent-command", "retention.ms=9000000")

		f.take(mirrors.Promote)
		f.take(mirrors.Reverse)
		time.Sleep(time.Minute)
		f.old.expectConfigs("orders", "retention.ms=7000000", "segment.ms=600000")
	})
}

func TestAnOverrideThatTheClusterRefusesIsNotDropped(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		f.start()

		plan, err := f.store.Create(f.ctx, f.definition("klamm.topic.config.segment.mss=1"))
		if err == nil {
			t.Logf("the plan is %v", plan)
			f.awaitProblem("segment.mss")
		} else if !strings.Contains(err.Error(), "segment.mss") {
			t.Error(err)
		}
	})
}
