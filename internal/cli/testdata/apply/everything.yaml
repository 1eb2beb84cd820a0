version: 1
defaults:
  compatibility: full
  config: {log.retention.ms: 14d}
teams:
  shop: {produce: 20MB, max-retention: 3d, allow-compaction: yes, groups: [sales, dev ops]}
users:
  shop:
  ann: {mechanisms: scram-sha-512, iterations: 8192}
topics:
  shop.orders: {partitions: 3}
  shop.orders.later:
    config: {klamm.delay.target: shop.orders}
  "007":
    config:
      cleanup.policy: [delete, compact]
      min.cleanable.dirty.ratio: 0.00010
      preallocate: False
      segment.bytes: 64MiB
  product-changelog:
  dlq.letters:
    config: {retention.ms: 90d}
  dlq.readers:
    config: {errors.deadletterqueue.group.enable: true}
queues:
  emails:
  letters:
    partitions: 2
    attempts: 7
    ordered: true
    keep-finished: 1h
    owner: User:ann
    config: {max.message.bytes: 2MB}
groups:
  readers:
    config: {errors.deadletterqueue.topic.name: dlq.readers}
acls:
  - {principal: ann, operations: [read, describe-configs], resources: ["topic:shop.*"]}
  - {principal: "Group:audit", operations: read, resources: "group:odd*", literal: true, deny: true, host: 10.0.0.1}
  - {principal: shop, operations: write, resources: "topic:emails"}
quotas:
  - {user: shop, request-time: 50.5%}
  - {user: <default>, client-id: batch, produce: 1MB}
  - {ip: 10.0.0.1, connections: 5}
schemas:
  a-value:
    references: {name: Money, subject: money, version: 2}
    schema: '{"type": "record", "name": "A", "fields": [{"name": "price", "type": "Money"}]}'
  money:
    compatibility: backward
    versions:
      - schema: '{"type": "record", "name": "Money", "fields": []}'
      - schema: '{"type": "record", "name": "Money", "fields": [{"name": "n", "type": "int", "default": 0}]}'
      - schema: '{"type": "record", "name": "Money", "fields": [{"name": "n", "type": "string"}]}'
        unchecked: true
  b-value:
    schema: 'syntax = "proto3"; import "common/id.proto"; message B { ID id = 1; }'
  common/id.proto:
    schema: 'syntax = "proto3"; message ID { int64 n = 1; }'
  :.test:c-value:
    schema: '{"type": "object", "properties": {"n": {"type": "number"}}}'
connectors:
  totals:
    state: stopped
    config:
      connector.class: JdbcSink
      topics: shop.orders
      connection.url: jdbc:postgresql://127.0.0.1:1/shop
      connection.password: ${secrets:totals:connection.password}
