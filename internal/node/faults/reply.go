package faults

import (
	"reflect"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// groupType is FindCoordinator's key type for groups.
const groupType = 0

// named holds the topics and groups that a request names.
type named struct{ topics, groups []string }

// read returns the topics and groups that a call names, or none if it cannot be decoded.
func (t *faultyTable) read(c *rpc.Call) *named {
	names := &named{}
	if q, ok := decoded(c); ok {
		names.gather(t.topic, reflect.ValueOf(q).Elem(), false)
		if q, ok := q.(*wire.FindCoordinatorRequest); ok && q.KeyType == groupType {
			names.groups = append(q.CoordinatorKeys, q.KeyField)
		}
	}
	return names
}

// decoded decodes a call's request.
func decoded(c *rpc.Call) (wire.Message, bool) {
	q := wire.NewRequest(c.Header.Key)
	if q == nil {
		return nil, false
	}
	d := wire.NewDecoder(c.Body)
	q.Decode(&d, c.Header.Version)
	return q, d.Err() == nil
}

// gather collects the names in a struct of a request; inTopic means that it is an element of a list of topics.
func (n *named) gather(topic func(wire.UUID) string, v reflect.Value, inTopic bool) {
	for i := range v.NumField() {
		name, field := v.Type().Field(i).Name, v.Field(i)
		switch x := field.Interface().(type) {
		case string:
			n.note(name, x, v, inTopic)
		case *string:
			if x != nil {
				n.note(name, *x, v, inTopic)
			}
		case []string:
			switch name {
			case "TopicNames":
				n.topics = append(n.topics, x...)
			case "Groups", "GroupsNames", "GroupIds":
				n.groups = append(n.groups, x...)
			}
		case wire.UUID:
			if name == "TopicId" && x != (wire.UUID{}) {
				n.topics = append(n.topics, topic(x))
			}
		default:
			if field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.Struct {
				for k := range field.Len() {
					n.gather(topic, field.Index(k), strings.HasPrefix(name, "Topic"))
				}
			}
		}
	}
}

// note collects the string in a field of v.
func (n *named) note(name, x string, v reflect.Value, inTopic bool) {
	switch name {
	case "GroupId":
		n.groups = append(n.groups, x)
	case "Topic", "TopicName":
		n.topics = append(n.topics, x)
	case "Name":
		if inTopic {
			n.topics = append(n.topics, x)
		}
	case "ResourceName":
		if t := v.FieldByName("ResourceType"); t.IsValid() && t.Kind() == reflect.Int8 && int8(t.Int()) == metadata.TopicResource {
			n.topics = append(n.topics, x)
		}
	}
}

// fail responds with the fault's error code, for everything that the request names. It leaves calls that cannot be
// decoded to handle.
func (s *fault) fail(c *rpc.Call, r *rpc.Reply, handle func()) {
	key, version := c.Header.Key, c.Header.Version
	q, ok := decoded(c)
	if !ok {
		handle()
		return
	}
	asked := reflect.ValueOf(q).Elem()
	switch q := q.(type) {
	case *wire.AlterReplicaLogDirsRequest: // the response has no directories
		var topics []wire.AlterReplicaLogDirsRequestAlterReplicaLogDirTopic
		for _, d := range q.Dirs {
			topics = append(topics, d.Topics...)
		}
		asked = reflect.ValueOf(wire.AlterReplicaLogDirsRequestAlterReplicaLogDir{Topics: topics})
	case *wire.ProduceRequest:
		if q.Acks == 0 { // there is no response, and an error closes the connection
			cut(r)
			return
		}
	case *wire.MetadataRequest:
		s.failMetadata(c, r, handle)
		return
	}
	a := wire.NewResponse(key)
	filler{s.code}.fill(reflect.ValueOf(a).Elem(), asked)
	switch a := a.(type) {
	case *wire.FetchResponse:
		// Clients take a code for the whole response as an error of the session, and ignore the partitions.
		if slices.Contains([]code.Error{code.FetchSessionIdNotFound, code.InvalidFetchSessionEpoch, code.FetchSessionTopicIdError}, s.code) {
			a.Responses = nil
		} else {
			a.ErrorCode = 0
		}
	case *wire.ApiVersionsResponse:
		if s.code == code.UnsupportedVersion { // version 0, which every client can read (KIP-511)
			version = 0
		}
	}
	r.Buf = a.Append(r.Buf, version)
}

// failMetadata sets the code for every topic of a normal response, because clients also need its brokers.
func (s *fault) failMetadata(c *rpc.Call, r *rpc.Reply, handle func()) {
	from := len(r.Buf)
	handle()
	if r.Close || r.Parked() != nil {
		return
	}
	a := wire.NewMetadataResponse()
	d := wire.NewDecoder(slices.Clone(r.Buf[from:]))
	if a.Decode(&d, c.Header.Version); d.Done() != nil {
		return
	}
	for i := range a.Topics {
		t := &a.Topics[i]
		t.ErrorCode, t.Partitions = int16(s.code), nil
	}
	if len(a.Topics) == 0 {
		a.ErrorCode = int16(s.code)
	}
	r.Buf = a.Append(r.Buf[:from], c.Header.Version)
}

// filler fills responses with an error code.
type filler struct{ code code.Error }

// identities are the fields that identify an element of a response. Those in a row are equivalent.
var identities = [...][]string{
	{"Name", "Topic", "TopicName", "User"},
	{"TopicId"},
	{"Index", "PartitionIndex", "Partition", "PartitionId"},
	{"GroupId"},
	{"TransactionalId"},
	{"ProducerId"},
	{"KeyField"},
	{"MemberId"},
	{"GroupInstanceId"},
	{"ResourceType"},
	{"ResourceName"},
	{"Entity"},
}

// fill fills in the response a to the request q.
func (f filler) fill(a, q reflect.Value) {
	copyIdentity(a, q)
	for i := range a.NumField() {
		name, field := a.Type().Field(i).Name, a.Field(i)
		switch {
		case name == "ErrorCode" || name == "PartitionErrorCode":
			field.SetInt(int64(f.code))
		case name == "ErrorMessage" && field.Type() == reflect.TypeFor[*string]():
			text := "a fault that was injected"
			field.Set(reflect.ValueOf(&text))
		case unknownHere(name) && field.CanInt():
			field.SetInt(-1)
		case isList(field.Type()) && hasCode(field.Type().Elem()):
			f.list(field, name, q)
		}
	}
}

// unknownHere reports whether Kafka sets a field to -1 if it is unknown, although the schema has another default.
func unknownHere(name string) bool {
	return slices.Contains([]string{"BaseOffset", "HighWatermark", "LowWatermark", "CommittedOffset", "NodeId", "Port"}, name)
}

// list fills a list of results, one for each element of the matching list in q.
func (f filler) list(answers reflect.Value, name string, q reflect.Value) {
	elem := answers.Type().Elem()
	asked := q.FieldByName(name)
	if !asked.IsValid() || !asks(asked, elem) {
		asked = reflect.Value{}
		for i := range q.NumField() {
			if l := q.Field(i); asks(l, elem) && !strings.HasPrefix(q.Type().Field(i).Name, "Forgotten") {
				asked = l
				break
			}
		}
	}
	if !asked.IsValid() {
		return
	}
	answers.Set(reflect.MakeSlice(answers.Type(), asked.Len(), asked.Len()))
	for i := range asked.Len() {
		a, one := answers.Index(i), asked.Index(i)
		if d, ok := a.Addr().Interface().(interface{ Default() }); ok {
			d.Default()
		}
		if one.Kind() == reflect.Struct {
			f.fill(a, one)
			continue
		}
		if to := scalarIdentity(a, one.Kind()); to.IsValid() {
			set(to, one)
		}
		f.fill(a, reflect.ValueOf(struct{}{}))
	}
}

// asks reports whether l is a non-empty list whose elements correspond to the type answer.
func asks(l reflect.Value, answer reflect.Type) bool {
	if l.Kind() != reflect.Slice || l.Len() == 0 {
		return false
	}
	switch e := l.Type().Elem(); e.Kind() {
	case reflect.String, reflect.Int32:
		return scalarIdentity(reflect.New(answer).Elem(), e.Kind()).IsValid()
	case reflect.Struct:
		for _, names := range identities {
			if slices.ContainsFunc(names, has(e)) && slices.ContainsFunc(names, has(answer)) {
				return true
			}
		}
		// Results of ACLs only have an error, and belong to what the request has at the same place.
		return has(answer)("ErrorMessage") && !slices.ContainsFunc(identities[:], func(names []string) bool { return slices.ContainsFunc(names, has(answer)) })
	}
	return false
}

// has reports whether a struct has a field with that name.
func has(t reflect.Type) func(name string) bool {
	return func(name string) bool {
		_, ok := t.FieldByName(name)
		return ok
	}
}

// copyIdentity copies the identifying fields from q to a.
func copyIdentity(a, q reflect.Value) {
	for _, names := range identities {
		to, from := field(a, names), field(q, names)
		if to.IsValid() && from.IsValid() {
			set(to, from)
		}
	}
}

// field returns the first field of v with one of the names.
func field(v reflect.Value, names []string) reflect.Value {
	for _, n := range names {
		if f := v.FieldByName(n); f.IsValid() {
			return f
		}
	}
	return reflect.Value{}
}

// scalarIdentity returns the identifying field of a that is a string or number.
func scalarIdentity(a reflect.Value, kind reflect.Kind) reflect.Value {
	for _, names := range identities {
		f := field(a, names)
		if !f.IsValid() {
			continue
		}
		if t := f.Type(); t.Kind() == kind || kind == reflect.String && t == reflect.TypeFor[*string]() {
			return f
		}
	}
	return reflect.Value{}
}

// set assigns a value, and converts between strings and nullable strings, and between lists of equal structs.
func set(to, from reflect.Value) {
	switch {
	case to.Type() == from.Type():
		to.Set(from)
	case to.Kind() == reflect.Pointer && from.Kind() == reflect.String:
		s := from.String()
		to.Set(reflect.ValueOf(&s))
	case to.Kind() == reflect.String && from.Kind() == reflect.Pointer && !from.IsNil():
		to.SetString(from.Elem().String())
	case isList(to.Type()) && isList(from.Type()):
		to.Set(reflect.MakeSlice(to.Type(), from.Len(), from.Len()))
		for i := range from.Len() {
			to.Index(i).Set(from.Index(i).Convert(to.Type().Elem()))
		}
	}
}

// isList reports whether a type is a list of structs.
func isList(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Struct
}

// hasCode reports whether a type has an error code, or contains one that has.
func hasCode(t reflect.Type) bool {
	for i := range t.NumField() {
		f := t.Field(i)
		if f.Name == "ErrorCode" || f.Name == "PartitionErrorCode" || isList(f.Type) && hasCode(f.Type.Elem()) {
			return true
		}
	}
	return false
}
