package cli

import (
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/kafka/errclass"
)

// Besides those that describe or list something, these requests need no right that an observer lacks.
var openRequests = strings.Fields(`Metadata ApiVersions FindCoordinator OffsetFetch OffsetForLeaderEpoch
	GetTelemetrySubscriptions PushTelemetry`)

// tryRequests sends each of Kafka's requests as the observer. All that could read a record or change something must be refused
// for a missing right, which also shows that they were complete enough to be carried out.
func (o *observed) tryRequests() {
	config, err := client.NewConfig(map[string]string{
		"bootstrap.servers": o.addr,
		"security.protocol": "SASL_SSL",
		"sasl.mechanism":    "SCRAM-SHA-512",
		"sasl.username":     "olga",
		"sasl.password":     "watching",
		"ssl.ca.location":   filepath.Join(o.dir, "shop", "clients", "ca.pem"),
	}, nil)
	if err != nil {
		o.t.Fatal(err)
	}
	cl, err := config.Connect(o.t.Context())
	if err != nil {
		o.t.Fatal(err)
	}
	defer cl.Close()

	topics, err := cl.Admin.ListTopics(o.t.Context(), "orders")
	if err != nil {
		o.t.Fatal(err)
	}

	for _, served := range api.Services() {
		request := kmsg.RequestForKey(served.Key)
		if strings.HasPrefix(served.Name, "Sasl") { // the connection has logged in with them
			continue
		}
		if request == nil {
			o.t.Errorf("the client library lacks %s", served.Name)
			continue
		}

		fillRequest(reflect.ValueOf(request).Elem(), "", topics["orders"].ID)
		completeRequest(request)
		response, err := cl.Broker(1).Request(o.t.Context(), request)
		if err != nil {
			o.t.Errorf("%s: %v", served.Name, err)
			continue
		}
		o.checkHidden(served.Name, string(response.AppendTo(nil)))

		isOpen := slices.Contains(openRequests, served.Name) || strings.Contains(served.Name, "Describe") ||
			strings.HasPrefix(served.Name, "List")
		if !isOpen && !isDenied(reflect.ValueOf(response).Elem()) {
			o.t.Errorf("%s is not refused for a missing right: %+v", served.Name, response)
		}
	}
}

// fillRequest gives each list one element, and names the topic orders and the group billing wherever it can.
func fillRequest(v reflect.Value, field string, topicID [16]byte) {
	switch v.Kind() {
	case reflect.Struct:
		if defaults, ok := v.Addr().Interface().(interface{ Default() }); ok {
			defaults.Default()
		}
		for f, value := range v.Fields() {
			if f.IsExported() && f.Name != "UnknownTags" {
				fillRequest(value, f.Name, topicID)
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() != reflect.Uint8 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			fillRequest(v.Index(0), field, topicID)
		}
	case reflect.Pointer:
		if v.Type().Elem().Kind() == reflect.String && field != "ClusterID" {
			v.Set(reflect.New(v.Type().Elem()))
			fillRequest(v.Elem(), field, topicID)
		}
	case reflect.String:
		v.SetString("orders")
		if strings.HasPrefix(field, "Group") {
			v.SetString("billing")
		}
	case reflect.Array:
		if field == "TopicID" {
			v.Set(reflect.ValueOf(topicID))
		}
	case reflect.Int8:
		if field == "ResourceType" {
			v.SetInt(int64(kmsg.ConfigResourceTypeTopic))
		}
	}
}

// completeRequest corrects the requests that a broker would refuse as malformed before it looks at rights.
func completeRequest(request kmsg.Request) {
	switch r := request.(type) {
	case *kmsg.CreateACLsRequest:
		r.Creations[0].ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral
		r.Creations[0].Operation = kmsg.ACLOperationRead
		r.Creations[0].PermissionType = kmsg.ACLPermissionTypeAllow
	case *kmsg.DeleteACLsRequest:
		r.Filters[0] = acls.Any()
	case *kmsg.DescribeACLsRequest:
		r.ResourcePatternType = kmsg.ACLResourcePatternTypeAny
		r.Operation = kmsg.ACLOperationAny
		r.PermissionType = kmsg.ACLPermissionTypeAny
	case *kmsg.DeleteTopicsRequest:
		r.Topics[0].TopicID = [16]byte{}
	case *kmsg.FetchRequest:
		r.ForgottenTopics = nil
		r.Topics[0].Partitions[0].PartitionMaxBytes = 1 << 20
	case *kmsg.ShareFetchRequest:
		r.ForgottenTopicsData = nil
	}
}

// isDenied reports whether any error code in a response says that a right is missing, or that tokens are turned off.
func isDenied(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Struct:
		for f, value := range v.Fields() {
			if f.Name == "ErrorCode" {
				err := kerr.ErrorForCode(int16(value.Int()))
				if errclass.IsDenial(err) ||
					err == kerr.DelegationTokenAuthorizationFailed || err == kerr.DelegationTokenAuthDisabled {
					return true
				}
			}
			if f.IsExported() && isDenied(value) {
				return true
			}
		}
	case reflect.Slice:
		for _, element := range v.Seq2() {
			if isDenied(element) {
				return true
			}
		}
	}
	return false
}
