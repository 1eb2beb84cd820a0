package manifest

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/users"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/scram"
)

const (
	strimziGroup = "kafka.strimzi.io"
	// serverKinds are Strimzi's kinds that run something.
	serverKinds = "Kafka KafkaNodePool KafkaConnect KafkaConnectS2I KafkaBridge KafkaMirrorMaker KafkaMirrorMaker2 " +
		"KafkaRebalance"
	// metadataKeys are the fields of Kubernetes' ObjectMeta.
	metadataKeys = "name namespace labels annotations uid resourceVersion generation creationTimestamp finalizers " +
		"managedFields ownerReferences selfLink generateName clusterName deletionTimestamp deletionGracePeriodSeconds"
)

// resource reads a resource of Kubernetes.
func (l *loader) resource(n node) {
	kind := n.get("kind").required().text()
	read := map[string]func(n node, name string){
		"KafkaTopic":     l.kafkaTopic,
		"KafkaUser":      l.kafkaUser,
		"KafkaConnector": l.kafkaConnector,
	}[kind]

	isStrimzi := strings.HasPrefix(n.get("apiVersion").text(), strimziGroup+"/")
	switch {
	case read == nil && isStrimzi && !slices.Contains(strings.Fields(serverKinds), kind):
		n.get("kind").fail("unknown kind %q; write KafkaTopic, KafkaUser or KafkaConnector", kind)
		return
	case read == nil:
		n.warn("this %s is skipped; only KafkaTopic, KafkaUser and KafkaConnector are applied", kind)
		return
	}

	n.allow("apiVersion", "kind", "metadata", "spec", "status")
	n.get("apiVersion").oneOf(
		strimziGroup+"/v1", strimziGroup+"/v1beta2", strimziGroup+"/v1beta1", strimziGroup+"/v1alpha1")
	metadata := n.get("metadata").allow(strings.Fields(metadataKeys)...)

	// A connector's label names its workers instead.
	if label := metadata.get("labels").get("strimzi.io/cluster"); !label.isEmpty() && kind != "KafkaConnector" {
		l.cluster = cmp.Or(l.cluster, label.text())
		if label.text() != l.cluster {
			label.warn("the files name the clusters %s and %s, and all are applied to one", l.cluster, label.text())
		}
	}
	read(n, metadata.get("name").required().text())
}

// manages declares a resource, and reports whether Strimzi's operators would act on it.
func (l *loader) manages(section Section, name string, n node) bool {
	l.Has[section] = true
	l.declare(section, name, n)

	annotations := n.get("metadata").get("annotations")
	managed := annotations.get("strimzi.io/managed")
	if annotations.get("strimzi.io/pause-reconciliation").isTrue() || managed.isPresent() && !managed.isTrue() {
		annotations.warn("%s is left alone, as its annotation asks", name)
		return false
	}
	return true
}

func (l *loader) kafkaTopic(n node, name string) {
	spec := n.get("spec").allow("topicName", "partitions", "replicas", "config")
	name = cmp.Or(spec.get("topicName").text(), name)
	if !l.manages(Topics, name, n) {
		return
	}

	t := l.topicSettings(Topics, name, spec)
	for _, key := range []string{"message.format.version", "message.downconversion.enable"} {
		if _, ok := t.Configs[key]; ok {
			spec.get("config").get(key).warn("%s is skipped, because Kafka 4.0 has removed it", key)
			delete(t.Configs, key)
		}
	}
	l.Topics[name] = t
}

func (l *loader) kafkaUser(n node, name string) {
	spec := n.get("spec").allow("authentication", "authorization", "quotas", "template")
	login := spec.get("authentication").allow("type", "password", "validityDays", "renewalDays")
	if !login.isEmpty() {
		login.get("type").required()
	}

	method := login.get("type").oneOf("scram-sha-512", "tls", "tls-external")
	if strings.HasPrefix(method, "tls") {
		name = "CN=" + name
	}
	if !l.manages(Users, name, n) {
		l.Unmanaged = append(l.Unmanaged, name)
		return
	}

	switch method {
	case "scram-sha-512":
		l.Users[name] = l.scramUser(login.get("password"), name)
	case "tls":
		login.warn("no certificate is issued; the user needs one for %s that the brokers trust", name)
	}

	l.Has[ACLs] = true
	authorization := spec.get("authorization").allow("type", "acls")
	authorization.get("type").oneOf("simple")
	for _, rule := range authorization.get("acls").items() {
		l.strimziRule(rule, name)
	}

	l.Has[Quotas] = true
	limits := []string{"producerByteRate", "consumerByteRate", "requestPercentage", "controllerMutationRate"}
	l.addQuota(spec.get("quotas").allow(limits...), kadm.ClientQuotaEntity{{Type: "user", Name: &name}}, limits)
}

func (l *loader) scramUser(password node, name string) User {
	u := User{User: users.User{Name: name, Mechanisms: []string{scram.SHA512.String()}}}
	if password.isEmpty() {
		u.Password = l.secret(password, name, passwordKey)
		u.SaveTo = l.secretPath(name, passwordKey)
		return u
	}

	source := password.allow("valueFrom").get("valueFrom").allow("secretKeyRef")
	ref := source.get("secretKeyRef").allow("name", "key", "optional")
	u.Password = l.requiredSecret(ref, ref.get("name").required().text(), ref.get("key").required().text())
	return u
}

func (l *loader) strimziRule(n node, user string) {
	n.allow("resource", "type", "host", "operation", "operations")
	resource := n.get("resource").allow("type", "name", "patternType")
	kind := map[string]auth.ResourceType{
		"topic":           auth.Topic,
		"group":           auth.Group,
		"cluster":         auth.Cluster,
		"transactionalId": auth.TransactionalID,
	}[resource.get("type").required().oneOf("topic", "group", "cluster", "transactionalId")]

	e := acl.Entry{
		ResourceType:   int8(kind),
		ResourceName:   auth.ClusterName,
		PatternType:    acl.Literal,
		Principal:      "User:" + user,
		PermissionType: acl.Allow,
	}
	if kind != auth.Cluster {
		e.ResourceName = resource.get("name").required().text()
	}
	if resource.get("patternType").oneOf("literal", "prefix") == "prefix" && kind != auth.Cluster {
		e.PatternType = acl.Prefixed
	}
	if n.get("type").oneOf("allow", "deny") == "deny" {
		e.PermissionType = acl.Deny
	}

	operations := n.get("operations")
	if one := n.get("operation"); one.isPresent() && operations.isPresent() {
		one.fail("a rule has either operation or operations")
	} else if one.isPresent() {
		operations = one
	}
	l.addACLs(e, n, operations.required().items())
}

func (l *loader) kafkaConnector(n node, name string) {
	ofOperator := []string{"autoRestart", "listOffsets", "alterOffsets"}
	spec := n.get("spec").allow(append(ofOperator, "class", "tasksMax", "version", "config", "pause", "state")...)
	if !l.manages(Connectors, name, n) {
		return
	}

	for _, key := range ofOperator {
		if value := spec.get(key); value.isPresent() {
			value.warn("%s has no effect without Strimzi's operator", key)
		}
	}

	c := Connector{State: Running, Config: l.config(Connectors, name, spec.get("config"))}
	if spec.get("pause").isTrue() {
		c.State = Paused
	}
	c.State = cmp.Or(spec.get("state").oneOf(Running, Paused, Stopped), c.State)

	c.Config["name"] = name // the resource wins over its config
	c.Config["connector.class"] = spec.get("class").required().text()
	if tasks := spec.get("tasksMax").number(1, math.MaxInt32); tasks > 0 {
		c.Config["tasks.max"] = strconv.FormatInt(tasks, 10)
	}
	if version := spec.get("version").text(); version != "" {
		c.Config["connector.plugin.version"] = version
	}
	l.addConnector(name, c)
}
