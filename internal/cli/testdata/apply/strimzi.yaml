apiVersion: kafka.strimzi.io/v1beta2
kind: Kafka
metadata: {name: main}
---
apiVersion: v1
kind: List
items:
  - apiVersion: kafka.strimzi.io/v1beta2
    kind: KafkaTopic
    metadata:
      name: web-clicks
      labels: {strimzi.io/cluster: main}
      resourceVersion: "17"
    spec:
      topicName: web_Clicks
      partitions: 2
      replicas: 1
      config: {retention.ms: 6.048e+08, message.format.version: 2.8-IV1}
    status: {observedGeneration: 1}
  - apiVersion: kafka.strimzi.io/v1beta1
    kind: KafkaTopic
    metadata: {name: consumer-offsets---1}
    spec: {topicName: __consumer_offsets, partitions: 50}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: web-kept
  annotations: {strimzi.io/managed: "false"}
spec: {partitions: 9}
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaUser
metadata: {name: web-reader}
spec:
  authentication: {type: tls}
  authorization:
    type: simple
    acls:
      - resource: {type: topic, name: web, patternType: prefix}
        operations: [Read, DescribeConfigs]
      - resource: {type: transactionalId, name: "*"}
        operation: Write
        type: deny
  quotas: {consumerByteRate: 2048, controllerMutationRate: 1.5}
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaUser
metadata: {name: web-random}
spec:
  authentication: {type: scram-sha-512}
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaUser
metadata: {name: web-chosen}
spec:
  authentication:
    type: scram-sha-512
    password:
      valueFrom:
        secretKeyRef: {name: logins, key: chosen}
---
apiVersion: v1
kind: Secret
metadata: {name: logins}
data: {chosen: czNjcmV0LWNob3Nlbg==}
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaConnector
metadata: {name: web-views}
spec:
  class: io.confluent.kafka.connect.datagen.DatagenConnector
  tasksMax: 2
  pause: true
  config: {kafka.topic: web_Clicks, quickstart: pageviews, iterations: 1}
